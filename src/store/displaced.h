/* displaced.h - keeps the entries that dlock-redis pushes out of the log. Internal to store/.
 *
 * With dlock-redis, each Redis key is a lock. The entries for these keys can fill the log within minutes, and must not
 * push out the history of other locks (ADD-ONS.md O3). So while the log has such entries, all other entries are copied
 * to the table "displaced" when they are trimmed. That table is cut back when it has more rows than the log.
 *
 * The table "last_key" has one row, with the index of the newest entry for a Redis key up to the base snapshot.
 *
 * All functions run inside the writer's transaction, and return an SQLite result code. internal.h declares
 * history_keep_displaced, which makes the copies. Only this module uses writer->displaced_count. */
#pragma once

#include "store/internal.h"

int displaced_open(struct writer *writer);
/* Updates the table last_key, after the base snapshot has moved forward from former_base. */
int displaced_note_last_key(struct writer *writer, uint64_t former_base);
/* Reads the index of the oldest copy. If there is none, *index stays as it is. */
int displaced_read_first(struct writer *writer, uint64_t *index);
int displaced_clear(struct writer *writer);
