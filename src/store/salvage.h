/* salvage.h - a new database from the sound parts of a damaged one (U7). Internal to store/.
 *
 * Most of a database is the log before the base snapshot, which only the history needs. SQLite cannot delete rows from
 * a damaged page, so all other rows move to a new file. */
#pragma once

#include "store/database.h"
#include "store/store.h"

struct salvage {
        struct database source; /* the caller opens and closes it */
        const char *source_path;
        store_describe describe;
        bool rescues; /* go on although entries after the base snapshot are lost */
        /* The result. */
        bool is_end_lost; /* only if it rescues */
        uint64_t log_last;
};

/* Creates the file at path, without a WAL, and does not sync it. The caller must still load it, because only the sum
 * tells whether the map is whole. 0, or -errno and words. -EBADMSG: a part that a node needs is damaged. */
int salvage_copy(struct salvage *salvage, const char *path, char error[512]);
