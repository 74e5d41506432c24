/* job_hosts.h - the hosts that start a job with a schedule (L12).
 *
 * The table decides no run by this list. It only keeps it, so that clients can show and compare the hosts.
 * These functions change only the struct. job.c keeps it in the record of the job. */
#pragma once

#include "base/fields.h"

struct lock_job_host {
        uint64_t id;       /* the index of the entry that recorded it */
        uint64_t since_ms; /* the age of the cluster at that entry */
        struct due_zone zone;
        bool has_timer;
        char name[LIMIT_HOST_BYTES + 1];
        char schedule[LIMIT_NOTE_BYTES + 1];
};

struct lock_job_hosts {
        uint64_t count;
        struct lock_job_host all[LIMIT_JOB_HOSTS]; /* oldest first */
};

/* The id of this holder's host; 0: it is not recorded. */
uint64_t lock_job_hosts_find(const struct lock_job_hosts *hosts, struct holder_view holder);
/* Records the host of a SET_HOST. A full list drops its oldest host. These two return false if nothing changes. */
bool lock_job_hosts_set(struct lock_job_hosts *hosts, const struct lock_fields *asked, uint64_t index, uint64_t now_ms);
bool lock_job_hosts_forget(struct lock_job_hosts *hosts, uint64_t id);
