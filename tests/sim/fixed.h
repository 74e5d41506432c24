/* fixed.h - workers that use leases with a fixed end, as gateways for Redis do.
 *
 *   fixed_worker.c    each worker acquires, extends, releases and reads, also the leases of the others
 *   fixed_watch.c     a second model judges entries, timers and answers (X1 to X5)
 *   sentences/sentence_fixed.c  lets scenarios drive the workers
 *
 * A worker has the id and the user of the client with its number. */
#pragma once

#include "history.h"
#include "sim.h"

/* Plus the number of the worker. */
#define FIXED_CONNECTION UINT64_C(3000000000)
#define FIXED_COPIES 3

struct fixed_worker {
        unsigned number;
        bool is_busy, reads;
        struct lock_request request;
        uint8_t further[8];
        uint64_t attempt, asked_at;
        uint64_t handle_until;      /* it uses its handle again before this time */
        uint64_t tokens[SIM_LOCKS]; /* the last that it has used */
        /* of the leader when a read began; 0: there was none */
        uint64_t leader_term, leader_cluster_ms;
        enum lock_outcome outcome; /* of its last request; 0: it waits */
        int64_t left_ms;           /* of its last read */
};

/* When a request was sent first, and through which members. */
struct fixed_asked {
        struct id128 handle;
        uint64_t seq, at;
        unsigned copies;
        char hosts[FIXED_COPIES][LIMIT_NODE_NAME_BYTES + 1];
};

struct fixed_lease {
        uint64_t end_cluster_ms; /* UINT64_MAX: never; 0: this entry made no fixed lease */
        uint64_t promised_until; /* virtual time until which a client may rely on it */
        uint64_t expired_at;     /* virtual time; 0: it has not expired */
        uint64_t broken_at;      /* index; 0: it is not broken */
};

struct fixed_world {
        struct fixed_worker workers[SIM_CLIENTS];
        struct fixed_asked *asked; /* oldest first */
        size_t asked_count, asked_capacity;
        struct fixed_lease leases[SIM_ENTRIES]; /* by token */
};

/* fixed_worker.c */
void fixed_begin(struct sim *sim);
void fixed_end(struct sim *sim);
/* Makes the worker's request. The caller may change it before fixed_send. */
struct lock_request *fixed_prepare(struct sim *sim, struct fixed_worker *worker, enum lock_change_kind kind,
                                   unsigned lock);
struct fixed_asked *fixed_find_asked(const struct sim *sim, const struct lock_fields *request);
void fixed_add_lock(struct fixed_worker *worker, unsigned lock);
void fixed_send(struct sim *sim, struct fixed_worker *worker, struct sim_node *node);
void fixed_read(struct sim *sim, struct fixed_worker *worker, struct sim_node *node, unsigned lock);
void fixed_event(struct sim *sim, const struct sim_event *event);
void fixed_answer(struct sim *sim, struct sim_node *node, const struct replica_answer *answer);

/* fixed_watch.c. The first comes before the other models have the entry, and the second afterwards. */
void fixed_commit(struct sim *sim, const struct raft_entry *entry);
void fixed_compare(struct sim *sim);
void fixed_check_timers(struct sim *sim, const struct sim_node *node);
void fixed_check_answer(struct sim *sim, const struct fixed_worker *worker, const struct replica_answer *answer);
void fixed_check_read(struct sim *sim, struct fixed_worker *worker, const struct sim_node *node);
/* 0: this token is of no fixed lease. */
uint64_t fixed_end_of(const struct sim *sim, uint64_t token);
/* The lease lasts longer than a run. */
bool fixed_is_long(const struct sim *sim, uint64_t token);
