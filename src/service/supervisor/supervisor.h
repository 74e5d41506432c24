/* supervisor.h - starts, watches and restarts a service on the host that holds its lock (ADD-ONS.md V3 to V5).
 *
 * Two programs on each host share the work: the "hold unit" (dlock-hold@) and the supervisor (dlock-check@). The hold
 * unit decides where the service may run. The units of the service form its "group" (service/group.h). Each of them has
 * a start condition, the "gate", so systemd skips them unless the hold unit has opened that gate. The hold unit opens
 * it when it gets the lock, and stops the group before the lease ends.
 *
 * The supervisor makes the service run on the host with the lock, and reports what it sees. It never opens the gate, so
 * it cannot start the service on a second host. A host without the lock is a "standby". There, the supervisor stops any
 * unit of the group that runs. While a person has paused the service on the holder, the supervisor there does nothing.
 *
 * The supervisor works in "looks". Each look asks systemd for the states of the units, acts on them, and sets the
 * results in struct supervisor. The caller does everything else. It reads the clock, writes the files, and runs the
 * "check", which is the health check that the user has configured. */
#pragma once

#include "allowance.h"
#include "check_log.h"
#include "crashes.h"
#include "mark_choice.h"
#include "relapses.h"
#include "restarts.h"
#include "strays.h"

/* The time between two looks, and the shorter one while units are starting or stopping. */
#define SUPERVISOR_LOOK_MS UINT64_C(1000)
#define SUPERVISOR_QUICK_MS UINT64_C(100)

/* What the caller has found out before a look. dpkg_runs is true while packages are being installed or upgraded. */
struct supervisor_facts {
        uint64_t now_ms; /* on CLOCK_MONOTONIC, like the timestamps of systemd */
        uint64_t wall_ms;
        bool dpkg_runs;
        bool is_stopped_by_person; /* "dlockctl service stop" or "drain" keeps the service off this host */
        bool is_paused;            /* "dlockctl service pause" has left the service to a person on this host */
        bool is_off_everywhere;    /* "dlockctl service stop" is in force, and this host has given the lock up */
        const char *dead_link;     /* a floating address that has no network interface with a carrier; NULL: none */
        /* A check has been started, and has not ended yet. */
        bool check_runs;
        const char *check_result; /* NULL: no check has just ended; "": it passed; else why it failed */
        bool is_check_awaited;    /* a job that follows the service wants to begin a run */
};

enum supervisor_role {
        SUPERVISOR_NEW,     /* it has just begun, and has had neither of the other roles */
        SUPERVISOR_STANDBY, /* the host lacks the lock, or has got it but has not started the group yet */
        SUPERVISOR_HOLDER,
};

struct supervisor {
        /* Settings. After supervisor_init(), the caller sets "check" and units.has_address. */
        struct systemd *systemd;
        const char *name;
        struct service_units units;
        struct check_settings check;

        /* The results of the last look. */
        struct service_state state;     /* what the host reports; the caller adds addresses and faults of unit files */
        struct mark_choice mark;        /* what the caller must do with the file that asks for a move */
        bool holds;                     /* the hold unit is active */
        bool wants_check;               /* the caller must start the check now */
        bool is_changing;               /* units are starting or stopping, so look again soon */
        uint64_t due_ms;                /* the latest time for the next look; UINT64_MAX: nothing is due */
        uint64_t confirmed_at_ms;       /* when the running service was last seen to work; 0: it does not run */
        char leftover[UNIT_NAME_BYTES]; /* a unit that may still be in effect on this standby; "": none */
        char kept_mount[UNIT_NAME_BYTES]; /* a disk that a person has mounted while the service is stopped; "": none */

        /* What supervisor.c remembers between looks. A time of 0 means never. */
        enum supervisor_role role;
        uint64_t granted_at_ms; /* when the host got the lock; it is set once that grant needs no more start */
        uint64_t started_at_ms; /* when the supervisor last started the service */
        uint64_t up_at_ms;      /* when a watched unit last became active */
        char failed_to_stop[UNIT_NAME_BYTES]; /* a unit whose stop has failed; "": none */
        char failing_part[UNIT_NAME_BYTES];   /* a unit that keeps failing while the others run; "": none */

        /* What its helpers remember. Each struct belongs to the file that declares it. */
        struct remedy_history history;
        struct check_log check_log;
        struct allowance allowance;
        struct crash_series crashes;
        struct relapses relapses;
        struct mark_memory mark_memory;
        struct strays strays;
        struct restarts restarts[UNITS_MAX]; /* one for each watched unit, in the same order */
};

/* "name" is the service's name without ".service". The supervisor keeps both pointers, and must not be copied. */
void supervisor_init(struct supervisor *supervisor, struct systemd *systemd, const char *name);
/* Makes one look. If a call to systemd fails, systemd->error is set, and nothing more is started or stopped. */
void supervisor_look(struct supervisor *supervisor, const struct supervisor_facts *facts);
/* Returns the time of the next look, which is always after now_ms. */
uint64_t supervisor_next_look_ms(const struct supervisor *supervisor, uint64_t now_ms);
