/* install.h - the steps by which "job add" and "job apply" install the units of jobs on this host.
 *
 * The cluster must have a job's schedule before these steps, because a new timer fires at once, and must find that
 * nothing is due. A failure ends dlockctl, and nothing is undone. Instead, each step can be repeated. */
#pragma once

#include "setup.h"

/* Writes the job's command, service and timer. systemd goes on with the old ones until install_start_jobs(). */
void install_write_units(const struct job_setup *setup, const char *service_text, const char *timer_text);

/* Enables the timers, reloads systemd once, and starts the timers. Pass unchanged jobs too, because an interrupted
 * command may have left this undone. */
void install_start_jobs(const struct job_setup *const jobs[], size_t count);
