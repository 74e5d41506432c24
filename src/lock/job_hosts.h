/* job_hosts.h - the list of the hosts that start a job with a schedule (L12).
 *
 * Each host that sets up the job records itself here, with its schedule and its time zone. Clients show the list, and
 * warn if the hosts disagree. The leader does not use the list to decide who may run the job.
 *
 * These functions change only the struct. job.c stores it in the record of the job. */
#pragma once

#include "base/fields.h"

struct lock_job_host {
        uint64_t id;       /* the index of the entry that recorded this host */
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

/* Returns the id of the host that the holder names, or 0 if that host is not in the list. */
uint64_t lock_job_hosts_find(const struct lock_job_hosts *hosts, struct holder_view holder);
/* Records the host that sent a SET_HOST request, and replaces its earlier record. If the list is full, the oldest host
 * is dropped. Returns false if nothing changes. */
bool lock_job_hosts_set(struct lock_job_hosts *hosts, const struct lock_fields *asked, uint64_t index, uint64_t now_ms);
/* Removes the host with this id. Returns false if the list has no such host. */
bool lock_job_hosts_forget(struct lock_job_hosts *hosts, uint64_t id);
