/* serves_on.h - the file by which a node tells dlock-shutdown that a shutdown may wait for the host's programs.
 *
 * The file is empty, and exists while the node can serve on without harm to other hosts (SAFETY.md M11). A node of a
 * version before 1.9.0 cannot, and never has the file. systemd removes its directory when the node stops. */
#pragma once

/* The unit of a node sets this variable to the path of the file. */
#define SERVES_ON_VARIABLE "DLOCK_SERVES_ON_FILE"
/* That path, for the name of the unit. */
#define SERVES_ON_PATH "/run/%s/serves-on"
