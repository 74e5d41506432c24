/* checksum.h - the checksum of a backup. Internal to store/.
 *
 * It is a line of text behind the last page, where SQLite and older versions of dlockd do not look:
 *
 *     dlock backup CHANGE-COUNTER sha256 DIGEST-OF-ALL-PAGES */
#pragma once

#include "store/backup.h"

/* Appends it to a complete backup. 0 or -errno. */
int checksum_append(int fd);

/* Compares a copy of a backup with its checksum, and cuts that off. A file that is no backup stays as it is.
 * 0; -EBADMSG: it is damaged; or -errno. */
int checksum_take(int fd, enum store_checksum *ret_checksum);
/* Reads only the header and the size of a file. 0: it may be a backup. -EMEDIUMTYPE: it is no SQLite database.
 * -ENOMSG: it is another database. -EBADMSG: it is a backup with a wrong size. Else -errno. */
int checksum_look(int fd);
