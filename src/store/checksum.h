/* checksum.h - the checksum that shows whether a backup file is intact. Internal to store/.
 *
 * A backup is an SQLite database. Its checksum is one line of text after the last page. SQLite and older versions of
 * dlockd do not look there, so they can still read the file. The line is:
 *
 *     dlock backup CHANGE-COUNTER sha256 DIGEST-OF-ALL-PAGES
 *
 * A wrong digest can mean damage, or a deliberate edit with SQLite. CHANGE-COUNTER tells these apart. It is a copy of a
 * counter in the file's header, which SQLite raises whenever it changes the file. If the header now has a higher value
 * than the line, the backup was edited. Otherwise it is damaged. */
#pragma once

#include "store/backup.h"

/* Appends the checksum to a complete backup. Returns 0 or -errno. */
int checksum_append(int fd);

/* Checks a backup against its checksum, and cuts the checksum off the file. So pass a copy, and not the user's file. A
 * file without a checksum stays as it is. *ret_checksum says whether the checksum was right, was missing, or showed an
 * edit with SQLite. Returns 0, -EBADMSG if the backup is damaged, or another error as checksum_look does. */
int checksum_take(int fd, enum store_checksum *ret_checksum);
/* A quick check that reads only the header and the size of a file. It returns:
 * - 0 if the file may be a backup;
 * - -EMEDIUMTYPE if it is not an SQLite database;
 * - -ENOMSG if it is a database, but not a backup;
 * - -EBADMSG if it is a backup with the wrong size;
 * - another -errno if it cannot be read. */
int checksum_look(int fd);
