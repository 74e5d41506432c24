/* mark_choice.h - chooses what happens to the mark after each look of the supervisor.
 *
 * The "mark" is a file that says that the service is unhealthy on this host (format/mark.h). It is how the supervisor
 * asks for a move: the program that holds the lock reads it, and searches for a better host. A standby is marked too if
 * its unit file or its network link is bad, so that the service does not move there. */
#pragma once

#include "format/service_state.h"
#include "remedy.h"

enum mark_action {
        MARK_KEEP,       /* leave the file as it is */
        MARK_HEALTHY,    /* delete the mark */
        MARK_UNHEALTHY,  /* the service should move to a healthy host */
        MARK_PART_FAILS, /* a unit keeps failing; the service moves, unless that unit fails on all hosts */
        MARK_DOWN,       /* the service is down, and should move to any other host */
};

struct mark_choice {
        enum mark_action action;
        char reason[SERVICE_STATE_BYTES];
};

/* What one look has found. */
struct mark_facts {
        uint64_t now_ms;
        const char *failed_check; /* the result of a check that asks for a move; NULL: none does */
        const char *unit_failure; /* describes a failure of a unit that asks for a move; NULL: none does */
        bool runs_in_part;        /* other units of the service run despite that failure */
        const char *dead_link;    /* a floating address whose interface has no carrier; NULL: none */
        bool is_standby;
        bool is_unit_missing; /* the service's unit is masked or not installed */
        bool is_running;      /* the phase is "running" */
        bool has_restarted;   /* a unit has started since the last look */
        bool has_finished_slow_start;
};

/* What mark_choose() keeps between its calls. It begins as all zero. */
struct mark_memory {
        uint64_t running_since_ms; /* 0: the phase is not "running" */
        uint64_t link_lost_at_ms;  /* 0: no link is dead */
        bool was_unit_missing;     /* at the last look as a standby */
};

struct mark_choice mark_choose(struct mark_memory *memory, const struct remedy_history *history,
                               const struct mark_facts *facts);
