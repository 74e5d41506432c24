/* obstacle.h - tells people why dlock-disk cannot free a disk of a service, and which command may help. */
#pragma once

#include "bus/systemd.h"
#include "file_system.h"

/* What an attempt to free a disk has found. */
struct obstacle {
        int probe_error; /* from disk_probe(): 0 if the disk is free, -EBUSY if it is in use, or another -errno */
        struct file_system disk; /* only its device is set, unless the attempt has looked for its users */
        const char *foreign;     /* a mount unit of the same disk that does not belong to the service; NULL: none */
        pid_t user;              /* a process with a file on the disk; 0: none was found */
};

/* Reports a trouble of this host, which lasts until this process ends. It also logs the text if that has changed. */
void obstacle_report(struct systemd *systemd, const char *service, const struct obstacle *obstacle);
