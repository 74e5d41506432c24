/* job_wait.h - lets a reboot wait for the jobs that run on this host, but at most for the setting "patience".
 *
 * That time starts again only after an equally long time without jobs, or frequent jobs could prevent all reboots. */
#pragma once

#include "this_host.h"

/* It begins as all zero, and only job_wait.c uses its fields. */
struct job_wait {
        bool has_begun;                  /* a running job has kept this host from rebooting */
        uint64_t began_ms, last_seen_ms; /* when one did so first and last */
};

/* Looks for a running job, and notes the time. Returns why the reboot must wait as a phrase, or NULL if it need not. */
const char *job_wait_check(struct job_wait *wait, const struct this_host *self);
