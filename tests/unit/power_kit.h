/* power_kit.h - power cuts for the directory of store_kit.h.
 *
 * A disk promises only what was synced: the content of a file by a sync of that file, and its name by a sync of the
 * directory. This kit keeps a copy of both at each sync.
 *
 * To cut the power at some moment, let the disk fail from then on (break_disk), close the store, and call cut_power. */
#pragma once

#include <stdbool.h>

/* A fixture: as make_directory and remove_directory, but the syncs are recorded. */
void make_directory_with_power(void);
void remove_directory_with_power(void);

/* The bits of "kept" say which of the changes that were not synced have reached the disk all the same. */
enum {
        KEEPS_NOTHING = 0,
        KEEPS_NAMES = 1,
        KEEPS_WAL = 2,
        KEEPS_OTHER_FILES = 4,
        POWER_CUT_KINDS = 8,
};

/* Leaves in the directory what the next boot finds. No store may be open. */
void cut_power(unsigned kept);
