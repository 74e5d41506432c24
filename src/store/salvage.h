/* salvage.h - copies the sound parts of a damaged database into a new file (SAFETY.md U7). Internal to store/.
 *
 * Most of a database is old log entries from before the base snapshot, so that is where a bad disk usually hits. The
 * node can run without those entries. But SQLite cannot delete rows from a damaged page. So the rows that are still
 * needed are copied to a new file, and the damaged ones are left behind. */
#pragma once

#include "store/database.h"
#include "store/store.h"

struct salvage {
        struct database source; /* the damaged database; the caller opens and closes it */
        const char *source_path;
        /* Decodes an entry of the log. An entry that cannot be decoded counts as damaged. */
        const struct store_kinds *kinds;
        bool rescues; /* set for a recovery of the cluster: accept the loss of entries after the base snapshot */
        /* salvage_copy sets these: */
        bool is_end_lost; /* entries after the base snapshot may be lost; possible only if the field rescues is set */
        /* The index of the newest copied entry, or of the base snapshot if that is higher. Not valid if is_end_lost is
         * set. */
        uint64_t log_last;
};

/* Creates the new database at path. The file has no WAL, and is not synced. The copy may lack rows of the lock table
 * even if this function succeeds. The caller finds that out when it loads the new database and checks the sum.
 *
 * Returns 0, or -errno with a message in error. -EBADMSG means that the damage is in a part that a node needs. */
int salvage_copy(struct salvage *salvage, const char *path, char error[ERROR_BYTES]);
