/* internal.h - the state of a replica. For the files of replica/ only. */
#pragma once

#include "base/spares.h"
#include "lock/events.h"
#include "lock/flight.h"
#include "lock/rules.h"
#include "replica/acked_row.h"
#include "replica/born_row.h"
#include "replica/chores.h"
#include "replica/clock.h"
#include "replica/compare.h"
#include "replica/damage.h"
#include "replica/entry.h"
#include "replica/evict.h"
#include "replica/guests.h"
#include "replica/lease_hints.h"
#include "replica/process.h"
#include "replica/question.h"
#include "replica/question_flow.h"
#include "replica/reach.h"
#include "replica/renewal.h"
#include "replica/roster.h"

/* How often a member says again what the leader must hear. */
#define REPLICA_REPEAT_MS 500

/* A member that said that it stops. */
struct bye {
        uint64_t node;
        uint64_t known;                      /* the index of the newest address of it that was known then */
};

/* A leader's: when a session's time is over, if it is not renewed. */
struct session_timer {
        RB_ENTRY(session_timer) by_id, by_due;
        uint64_t id, due;
        uint64_t heard;                      /* when this leader saw the client open or renew it; 0: never */
        uint32_t ttl_ms;                     /* 0: of a fixed lease, which nothing restarts */
};

/* A request that this node has forwarded under this number. */
struct forwarded {
        uint64_t node, number;
};

/* A refusal decided not long ago: every copy of the request gets the same answer, as of the same index. */
struct refusal {
        RB_ENTRY(refusal) node;
        struct id128 handle;
        uint64_t seq, decided_ms;
        struct lock_answer told;
        struct forwarded from;               /* the last copy. node 0: it was asked here */
        bool used;
        bool said;                           /* it was proved, and a client was told */
};

RB_HEAD(refusal_tree, refusal);
RB_HEAD(timer_tree, session_timer);
RB_HEAD(due_tree, session_timer);

struct replica {
        struct replica_settings settings;
        struct raft *raft;
        struct lock_table *table;
        struct lock_events *events;          /* of the table, since the start or the last snapshot */
        struct lock_flight *flight;
        struct directory directory;
        struct directory heard;                      /* addresses of entries that may not be committed: good enough to dial */
        uint64_t now;
        uint64_t applied, applied_term, applied_cluster_ms;
        struct age age;
        struct born_row born_row;
        uint64_t term;                       /* as last seen, to notice changes of leadership */
        uint64_t leader;
        bool leader_linked;
        struct member_process processes[LIMIT_MEMBERS];
        uint64_t heard_commit;               /* the highest index that a leader has called committed */
        struct reach reach;
        struct comparison comparison;
        enum damage damage;
        bool must_spoil_sum;                 /* the disk does not show the damage yet */
        uint64_t repair_count;
        struct acked_row acked_row;
        bool settled;                        /* has applied an entry of a leader's term since the start */

        struct origin_tree by_origin;
        struct number_tree waiting[FOR_END];         /* questions, by what they wait for */
        uint64_t number_next;
        struct spares spare_questions;
        struct laps laps;
        uint64_t read_batch;                 /* the number under which reads were forwarded in this turn; 0: none were */
        uint64_t read_cluster_ms;            /* the latest cluster time that a leader gave to a consistent read (X4) */
        uint64_t changed;                    /* an entry was applied after questions below this number were decided */
        uint64_t next_sweep;
        uint64_t held_up_next;               /* when queues that are held up are looked at again */
        struct lock_name held_up_after;      /* where that look begins; size 0: at the first */

        struct timer_tree timers;
        struct due_tree timers_due;
        uint64_t return_next;                /* when a leader that is due to hand back looks at the leases again (T19) */
        uint64_t timed_term;                 /* the term of this node's leadership in which all sessions have a timer; 0: none */
        size_t unheard_count;                /* of the timers that this leader has inherited, those that no renewal has restarted */
        struct roll_call roll_call;
        struct lease_hints lease_hints;
        struct chores chores;
        uint64_t freed_last;                 /* the ended session that had its turn last; 0: the first one is next */
        uint64_t expiry_round, expiry_asked; /* the proof of leadership that is waited for, and when it was asked for; ROUND 0: none */
        struct bytes join_configuration;     /* of the replies to joins in this turn */
        struct roster roster;
        uint64_t key_next;
        struct guests guests;
        struct refusal *refusals;            /* a ring */
        size_t refusal_next;
        struct forwarded forgotten[LIMIT_MEMBERS];   /* of each node, the newest refusal that has left the ring */
        size_t forgotten_count;
        struct refusal_tree refusal_tree;

        /* the base */
        uint64_t base_index, log_first, last_flush_ms;
        uint64_t backlog_bytes;              /* of the entries from there up to applied (backlog.h) */
        struct bytes base_configuration;
        struct raft_base base;               /* as it was loaded, or last taken */
        struct stored_rows stored;
        struct bytes sum_body;
        struct lock_image *images;
        size_t image_capacity;
        struct raft_record *records;
        struct bytes address_text;           /* keys and bodies of address records */
        struct bytes change_body;            /* of the change that is appended: memory that is used again */

        /* a snapshot being received */
        struct lock_table *staged_table;
        struct directory staged_directory;
        struct stored_rows staged_rows;
        const struct raft_base *staged_base; /* complete with the last chunk */

#ifdef RAFT_NEXT_LEVEL
        uint64_t next_term;                  /* the last term in which this leader made use of the next level */
#endif
        bool leaving, returns;
        bool steps_aside;                    /* see replica_step_aside */
        uint64_t announce_next, leave_next, leaderless_since, led_since;
        struct leaver {
                uint64_t node, heard;
        } leavers[LIMIT_MEMBERS];            /* who asked this leader to be let go, and when last */
        size_t leaver_count;

        struct bye byes[LIMIT_MEMBERS];      /* who stopped cleanly while this process runs, and was not linked since */
        size_t bye_count;
        bool is_start_committed;             /* this process has caught up, and the log says that it runs */

        /* effects */
        struct replica_effects effects;
        struct replica_answer *answers;
        size_t answer_capacity;
        struct replica_send *sends;
        size_t send_capacity;
        struct bytes *send_bytes;
};

/* replica.c */
struct replica_answer *replica_add_answer(struct replica *replica);
void replica_send(struct replica *replica, uint64_t node, const struct node_message *message);
bool replica_may_decide(const struct replica *replica);

/* request.c */
/* Something was applied since requests were put off. They are decided again, some in each turn. */
bool replica_may_decide_again(const struct replica *replica);
void replica_decide_again(struct replica *replica);
/* This node leads no longer. */
void replica_forget_refusals(struct replica *replica);
void replica_forwarded(struct replica *replica, uint64_t node, const struct node_message *message);
void replica_forward_reply(struct replica *replica, const struct node_message *message);

/* Proposes the change, and returns its index. On a leader that may decide. */
uint64_t replica_append(struct replica *replica, const struct lock_change *change);

/* session.c */
void replica_sessions_init(struct replica *replica);
void replica_sessions_done(struct replica *replica);
/* The entry at id was applied, and made a session. */
void replica_session_opened(struct replica *replica, uint64_t id, uint32_t ttl_ms);
/* An entry was applied that made this fixed lease, or gave it a new time. */
void replica_session_fixed(struct replica *replica, uint64_t id);
/* It has ended. */
void replica_session_over(struct replica *replica, uint64_t id);
/* It has its whole time again. */
void replica_session_renewed(struct replica *replica, uint64_t id);
/* Nothing was done for so long. */
void replica_sessions_stalled(struct replica *replica, uint64_t gap_ms);
void replica_sessions_turn(struct replica *replica);
/* There is something to free that was not there, or was under way, in the last turn. */
bool replica_sessions_have_more(const struct replica *replica);
void replica_sessions_leader_changed(struct replica *replica);

/* await.c */
/* Something happened to these waiters or sessions. broken: an operator did it. */
void replica_look_at_awaits(struct replica *replica, uint64_t first, uint64_t last, bool broken);

/* read.c */
void replica_index_read(struct replica *replica, uint64_t node, const struct node_message *message);
void replica_index_reply(struct replica *replica, const struct node_message *message);

/* admin.c */
/* An eviction goes on without waiting for anything. */
bool replica_admins_have_more(const struct replica *replica);
void replica_admin_forwarded(struct replica *replica, uint64_t node, const struct node_message *message);
void replica_admin_reply(struct replica *replica, const struct node_message *message);

/* rules.c */
/* Completes the asker of a request that this node has forwarded. node 0: it was asked here. */
void replica_find_host(const struct replica *replica, uint64_t node, struct lock_request *request);
/* The leader's part of ADMIN_RULE. *index: of its entry, or 0. Returns 0 while it goes on. */
enum admin_outcome replica_set_rule(struct replica *replica, uint64_t node, const struct admin_request *request,
                                    uint64_t *index);

/* needs.c: the leader's part of ADMIN_NEEDS, with the same contract. */
enum admin_outcome replica_set_needs(struct replica *replica, const struct admin_request *request, uint64_t *index);

/* admission.c */
void replica_tell_key(struct replica *replica);
void replica_key_message(struct replica *replica, uint64_t node, const struct digest *key);

/* guest.c */
/* Whether this node does what the message says. A request that it refuses is answered. */
bool replica_takes_raft(const struct replica *replica, const struct raft_message *message);
bool replica_takes(struct replica *replica, uint64_t node, const struct node_message *message);

/* members.c */
/* away false: the node is reached there; true: it was, and has stopped. */
void replica_propose_address(struct replica *replica, uint64_t node, const char *address, const char *host_name, bool away);
void replica_propose_own_address(struct replica *replica);
void replica_forget_bye(struct replica *replica, uint64_t node);
void replica_hear_address(struct replica *replica, const struct raft_entry *entry);
void replica_members_tick(struct replica *replica);
void replica_members_message(struct replica *replica, uint64_t node, const struct node_message *message);

/* state.c */
/* The configuration of this index is in force for the table. */
void replica_follow_level(struct replica *replica, uint64_t index);
void replica_apply_committed(struct replica *replica);
void replica_trim_log(struct replica *replica);
void replica_flush_base(struct replica *replica);
void replica_take_stages(struct replica *replica);

/* rollback_guard.c */
/* The link to a member is new, or has ended. */
void replica_remind(struct replica *replica, uint64_t node);
/* False: the database has it already. */
bool replica_write_acked(struct replica *replica, struct raft_record *ret_record);
