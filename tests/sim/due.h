/* due.h - hosts that start one job with a schedule.
 *
 *   due_host.c      each host does what "dlockctl run --at" does, and asks the shipped due_judge
 *   due_watch.c     judges the committed entries in true time (L7 to L9, L12, L13, L24 to L26)
 *   sentences/sentence_due.c  lets scenarios drive the hosts
 *
 * The job is due every few seconds, and its interval divides an hour. A wrong clock is off by whole hours (wall.c).
 * So each due time tells which true due time it stands for. */
#pragma once

#include "lock/job.h"
#include "sim.h"

#define DUE_CONNECTION UINT64_C(2000000000)
/* The last host is another user, who only tries to remove, pause or amend the job. */
#define DUE_STRANGER (SIM_CLIENTS - 1)

enum due_step { STEP_IDLE, STEP_ACQUIRES, STEP_BEGINS, STEP_WORKS, STEP_ASKS, STEP_LOCKS_TABLE };

struct due_host {
        unsigned number;
        enum due_step step;
        struct lock_request request;
        uint8_t holder[48];
        struct sim_node *node; /* that it asks */
        uint64_t attempt, tries_left;
        uint64_t token;
        uint64_t table_token;      /* of its last hold of the table's lock, which it lets expire */
        enum lock_outcome outcome; /* of its last PREEMPT, DUE or REMOVE_JOB; 0: it waits */
};

/* What the runs have done. A run that is taken back restores it. */
struct due_model {
        unsigned time;     /* the true due time of the last first run, or of the declaration, plus 1 */
        int64_t lag_ms;    /* of the age behind true time, as the record has it */
        uint64_t clock_ms; /* how far the clock in the record is off */
        uint64_t index;    /* of the entry that moved the record */
        unsigned runs;     /* for that time, since the last repeat */
        bool has_succeeded, may_repeat;
};

struct due_world {
        uint64_t interval_ms, grace_ms;
        bool until_success;
        bool uses_table; /* in a seed: the hosts deploy the job, and do not add it */
        bool is_in_table, is_deleted;
        struct due_host hosts[SIM_CLIENTS];
        struct due_model model, before;
        uint64_t token;                 /* of the last run */
        uint64_t alarm_ms, next_ms;     /* of the record, after the last entry */
        uint64_t succeeded_at;          /* virtual time of the last success */
        bool is_open;                   /* the last run has no end */
        uint64_t next_age_ms;           /* of the record, after the last entry */
        uint64_t pause_id;              /* the entry that paused the job; 0: it is not paused */
        uint64_t host_ids[SIM_CLIENTS]; /* the entry that recorded each host; 0: none */
        int16_t host_zones[SIM_CLIENTS];
};

extern const struct lock_name due_name, due_table_lock;

/* due_host.c */
void due_begin(struct sim *sim, uint64_t interval_ms);
void due_start(struct sim *sim, struct due_host *host, struct sim_node *node);
void due_end_run(struct sim *sim, struct due_host *host, uint16_t end);
void due_declare(struct sim *sim, struct due_host *host, struct sim_node *node, enum lock_due_kind kind);
void due_lock_table(struct sim *sim, struct due_host *host, struct sim_node *node);
void due_remove(struct sim *sim, struct due_host *host, struct sim_node *node);
void due_allow_repeat(struct sim *sim, const struct due_host *host, struct sim_node *node);
void due_event(struct sim *sim, const struct sim_event *event);
void due_answer(struct sim *sim, const struct replica_answer *answer);

/* due_watch.c. The truth has applied the entry. */
void due_commit(struct sim *sim, const struct raft_entry *entry);
/* NULL: the job has succeeded since the faults stopped, and is not late. */
const char *due_what_is_wrong(const struct sim *sim);
