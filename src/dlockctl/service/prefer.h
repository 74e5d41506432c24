/* prefer.h - brings a service back to a host that has --prefer (ADD-ONS.md V18).
 *
 * A service runs on the "holder" of its lock. Its other hosts are "waiters", in the list "next". On a preferred host,
 * the supervisor of the service keeps "dlockctl service move --when-due" running. That polls the cluster, and moves the
 * service here once this host has been a healthy waiter for a minute.
 *
 * Ten minutes of probation follow. If the service fails here in that time, or this host is cut off or crashes, the move
 * has failed. Each failure doubles the wait before the next move.
 *
 * A drained host is in no queue, and a stopped service has no holder, so neither needs a rule here. */
#pragma once

#include "view.h"

enum probation {
        PROBATION_NONE,
        PROBATION_RUNS,    /* this host has asked for the service, which may still fail here */
        PROBATION_CUT_OFF, /* the same, but its node has lost the majority, and the service has not run here since */
};

/* Further failures do not count, so the longest wait is about 17 hours. */
#define PREFERENCE_FAILURES_MAX 10

/* The memory of a preferred host. It begins zeroed, except for the saved failures. Only prefer.c changes it. */
struct preference {
        bool is_healthy_waiter;
        uint64_t healthy_since_ms; /* since when it has been one */
        unsigned failures;         /* of its moves, in a row */
        enum probation probation;
};

/* Updates the memory from a new reading of the view's one service. Returns the holder that should give the service up
 * to this host now, or NULL. This host has had --prefer for set_for_ms. */
const struct service_host *preference_judge(struct preference *preference, const struct view *view, uint64_t set_for_ms,
                                            uint64_t now_ms);

/* Call it when this host asks for the service. Only the count of failures is kept. */
void preference_begin_probation(struct preference *preference);

/* Ends the probation, doubles the wait, and warns of that. */
void preference_count_failure(struct preference *preference);

/* Polls and moves until the process is killed (prefer_loop.c). */
_Noreturn void preference_follow(struct tool *tool, const struct setup *setup);
