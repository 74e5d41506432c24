/* early_stop.h - lets systemd stop a unit for which a script of the shutdown waits, while dlock runs on.
 *
 * "systemctl stop shop.socket" joins the stop that the shutdown has queued. systemd orders that behind every ordinary
 * service, and so behind dlock, which waits for the script. If dlock stopped, the script would lose its lock. But dlock
 * has no use for that socket, so its stop can leave the queue (ADD-ONS.md L91). */
#pragma once

#include "bus/systemd.h"

/* Adds those of the queued jobs to "awaited" that this command line of systemctl names for a stop. */
void early_stop_add_awaited(struct systemd_jobs *awaited, const char *command_line, const struct systemd_jobs *queued);

/* Begins the stop of this job, or of the units that must stop before it. The caller then waits until no unit is
 * stopping, and calls it again. Returns false, and stops nothing, if dlock itself must stop first. */
bool early_stop_begin(struct systemd *systemd, const struct systemd_job *job);
