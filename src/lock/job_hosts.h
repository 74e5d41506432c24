/* job_hosts.h - the list of the hosts that start a job with a schedule (ADD-ONS.md L12).
 *
 * Each host that sets up the job adds itself to this list with a SET_HOST request, which has the host's schedule and
 * time zone. Clients show the list, and warn if the hosts disagree. The leader does not use the list to decide who may
 * run the job.
 *
 * These functions change only the struct. lock/job.c stores the struct in the record of the job. */
#pragma once

#include "base/fields.h"

struct lock_job_host {
        uint64_t id;       /* the index of the entry that recorded this host */
        uint64_t since_ms; /* the age of the cluster at that entry */
        struct due_zone zone;
        bool has_timer; /* a timer of "dlockctl job" starts the job; false: cron or a person does */
        char name[LIMIT_HOST_BYTES + 1];
        char schedule[LIMIT_NOTE_BYTES + 1];
        uint32_t command_hash; /* from SET_COMMAND; 0: none */
};

struct lock_job_hosts {
        uint64_t count;
        struct lock_job_host all[LIMIT_JOB_HOSTS]; /* oldest first */
};

/* The parameter "holder" describes a client, and includes the name of the client's host. Returns the id of that host,
 * or 0 if the host is not in the list. */
uint64_t lock_job_hosts_find(const struct lock_job_hosts *hosts, struct holder_view holder);
/* Records the host that sent a SET_HOST or SET_COMMAND request, and replaces that host's earlier record. The parameters
 * "index" and "now_ms" become the fields id and since_ms of the new record. If the list is full, the oldest host is
 * dropped.
 * Returns false and changes nothing if the host has no name, or if its earlier record has the same settings. */
bool lock_job_hosts_set(struct lock_job_hosts *hosts, const struct lock_fields *asked, uint64_t index, uint64_t now_ms);
/* Removes the host with this id. Returns false if the list has no such host. */
bool lock_job_hosts_forget(struct lock_job_hosts *hosts, uint64_t id);
