/* scripts.h - decides how long dlock runs on for the scripts of a shutdown, after all other programs have stopped.
 *
 * A script may wait for dlock in turn. "systemctl stop docker.socket" is enough, because systemd stops sockets, mounts
 * and the firewall only after dlock. So a script gets a few seconds in which it can take a lock. After that, dlock runs
 * on only while this host has a new lock (ADD-ONS.md M22), and lets such a stop go first (early_stop.h). */
#pragma once

#include "bus/systemd.h"

/* It begins as zero. */
struct scripts_wait {
        bool is_needless; /* at the last look, no script had a use for dlock */
        uint64_t needless_since_ms;
};

/* "scripts" has the start job of each script that has not ended, and at least one. "queued" has all jobs, of
 * which none may be stopping a unit right now. waited_ms is the time since this program began.
 *
 * Returns true if dlock must run on, and also if systemd->error is set. */
bool scripts_need_dlock(struct scripts_wait *wait, struct systemd *systemd, const struct systemd_jobs *scripts,
                        const struct systemd_jobs *queued, uint64_t waited_ms);
