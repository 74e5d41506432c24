/* remedy.h - decides whether the supervisor waits, restarts a service, or asks that it moves to another host.
 *
 * The supervisor (supervisor.h) describes what it sees as a "symptom". remedy_decide() answers with a "remedy", which
 * the supervisor carries out. The function is pure: it reads no clock, asks nobody, and changes nothing. So a test can
 * try any course of events with it.
 *
 * The rule is to try again on this host first, and to ask for a move at the third failure (ADD-ONS.md V32). A move is
 * only a request, because no better host may be waiting. So the restarts go on after it. For example:
 *
 *    0 s  the service fails           wait
 *    4 s                              start it again: failure 1
 *   20 s  somebody stops the service  wait
 *   25 s                              start it again: failure 2
 *   30 s  the service fails           wait
 *   34 s                              start it again, and ask for a move: failure 3
 *
 * All times are on CLOCK_MONOTONIC. */
#pragma once

#include "bus/systemd.h"

/* The service should move after this many failures in ten minutes, or this many failed checks in a row. */
#define REMEDY_FAILURES 3
/* It should also move when one of its network interfaces has had no carrier for this long. */
#define REMEDY_DEAD_LINK_MS 3000

enum symptom_kind {
        SYMPTOM_UNIT_FAILED,    /* a unit is off because of a failure, and systemd does not restart it */
        SYMPTOM_UNIT_STOPPED,   /* a unit is off without a failure, for example after "systemctl stop" */
        SYMPTOM_UNIT_RESTARTED, /* systemd has restarted a unit that has crashed, or that keeps exiting */
        SYMPTOM_CHECK,          /* all units run, so the user's health check tells whether the service works */
        SYMPTOM_DEAD_LINK,      /* a network interface of the service has no carrier */
};

struct symptom {
        enum symptom_kind kind;
        uint64_t now_ms;
        uint64_t since_ms; /* when the unit ended, or the carrier was lost */
        bool dpkg_runs;    /* packages are being installed or upgraded */

        /* For the symptoms of a unit. */
        const char *unit;
        bool is_uncertain; /* systemd has not answered all questions about a unit that is off */

        /* For SYMPTOM_CHECK. */
        unsigned failed_checks;    /* how many checks in a row have failed */
        bool has_new_result;       /* the last check has just ended */
        uint64_t allowed_until_ms; /* a slow start must not be interrupted before this time (allowance.h) */
};

/* What earlier decisions have left behind. It begins as all zero. A time of 0 means never. */
struct remedy_history {
        uint64_t failed_at_ms[REMEDY_FAILURES]; /* the times of the last failures, newest first */
        char last_failed_unit[UNIT_NAME_BYTES];
        uint64_t down_at_ms;          /* the time of the last failure that has asked for a move */
        uint64_t dpkg_at_ms;          /* when dpkg last delayed a start */
        uint64_t check_restart_at_ms; /* when the failing check causes a restart */
        unsigned check_restarts;      /* how many restarts it has caused; each one doubles the pause before the next */
};

enum remedy_action {
        REMEDY_WAIT,
        REMEDY_WAIT_FOR_DPKG, /* dpkg may have stopped the unit in order to upgrade it */
        REMEDY_RESTART,       /* start the units that are off, or restart the service whose check fails */
};

struct remedy {
        enum remedy_action action;
        bool asks_for_move;
        uint64_t start_at_ms; /* when a unit that is off is due to start; UINT64_MAX: no start is planned */
        bool has_counted_failure;
        unsigned recent_failures;      /* if it has, their number with this one, up to REMEDY_FAILURES */
        struct remedy_history history; /* the caller keeps this for the next decision */
};

struct remedy remedy_decide(const struct remedy_history *history, const struct symptom *symptom);
/* Returns when the service is restarted if its check fails for the third time at failed_at_ms, and never passes. */
uint64_t remedy_plan_restart_ms(const struct remedy_history *history, uint64_t failed_at_ms, uint64_t allowed_until_ms);

/* Call this when the host gets the lock of the service. Earlier failures then no longer count. */
void remedy_note_grant(struct remedy_history *history);
/* Call this when the service is healthy again. A failing check then begins with the shortest pause. */
void remedy_note_recovery(struct remedy_history *history);
