/* systemd.h - asks systemd about units, and starts and stops them, over D-Bus.
 *
 * Errors are sticky. If a call fails or times out, it sets "error", and all further calls do nothing until
 * systemd_retry. So a caller can ask many questions, and check "error" once before it trusts the answers. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/cleanup.h"
#include "base/limits.h"

#define UNIT_NAME_BYTES (LIMIT_UNIT_BYTES + 1)

struct systemd {
        uint32_t patience_ms; /* how long to wait for each answer */
        uint64_t end_us;      /* a deadline for all calls, on the clock of bus_now_us(); 0: none */
        int error;            /* 0, or the -errno of the call that failed */
        struct sd_bus *bus;
        struct followed_unit *followed; /* the units whose signals this connection receives */
        /* For a caller with work that cannot wait for a slow bus. During its calls, this function runs every 50 ms, and
         * must make no call itself. If it returns false, the call fails with ECANCELED. It may be NULL. */
        bool (*meanwhile)(void *data);
        void *data;
        uint64_t meanwhile_us; /* when it runs next; 0: 50 ms after the next call begins */
};

enum unit_phase {
        UNIT_INACTIVE,
        UNIT_FAILED,
        UNIT_RESTARTS, /* it has exited, perhaps cleanly, and systemd restarts it after RestartSec= */
        UNIT_STARTING,
        UNIT_ACTIVE,
        UNIT_STOPPING,
};

struct unit {
        char name[UNIT_NAME_BYTES];
        enum unit_phase phase;
        uint32_t job;                   /* the id of systemd's pending job for this unit; 0: there is none */
        bool is_start_job, is_stop_job; /* a restart counts as a stop job until the unit has stopped */
};

/* How a run of a unit has ended. All zero: that is not known. */
struct unit_end {
        bool is_expected;  /* it was clean, or a command or RuntimeMaxSec= has asked for it */
        uint64_t ended_ms; /* on CLOCK_MONOTONIC */
        uint64_t run_ms;   /* for how long the unit was active; 0: its start has failed */
        char status[24];   /* for people: "status 3", "signal 9", or a Result= such as "timeout" */
};

/* What the signals of one unit have said. systemd resets most of this when it restarts the unit. */
struct unit_signals {
        char result[24];                /* Result= */
        int code, status;               /* ExecMainCode=, ExecMainStatus= */
        uint32_t job;                   /* the id in Job= */
        uint64_t active_us, changed_us; /* ActiveEnterTimestampMonotonic=, StateChangeTimestampMonotonic= */
        enum unit_phase phase;
        struct unit_end coming, last; /* of the present run, and of the last one that has ended */
};

/* Clears the error, so that calls work again. If there was an error, it also closes the connection, and the next call
 * opens a new one. A connection that follows units stays open after a timeout. */
void systemd_retry(struct systemd *systemd);
void systemd_done(struct systemd *systemd);

/* Returns a property as text, with one line for each item of a list. The result is never NULL, and the caller frees it.
 *
 * A property that only one kind of unit has is named with that kind, as in "Service.MainPID". For a property of systemd
 * itself, the name begins with "Manager.", and unit is NULL.
 *
 * If the property is a list of structs, each line has one field of a struct. For Conditions, the line is the value of a
 * condition, such as the path of ConditionPathExists=. For Socket.Listen, it is the address. For a list of commands
 * such as Service.ExecStop, it is the status with which the command has failed, or 0. */
char *systemd_get(struct systemd *systemd, const char *unit, const char *property);
/* The caller sets the name of each unit, and this fills in the other fields. It makes one call, so all states are from
 * the same moment. */
void systemd_get_units(struct systemd *systemd, struct unit *units, size_t count);
/* Lists the units whose names match the pattern, and returns their number. It lists only units whose LoadState is
 * "loaded" or "bad-setting", so masked and missing units are left out. The caller frees *ret_units. */
size_t systemd_list_units(struct systemd *systemd, const char *pattern, struct unit **ret_units);

/* Asks systemd to send a signal for each change of this unit, unless that has been done on this connection. The caller
 * must then call systemd_take_signals regularly, or the signals pile up.
 *
 * Returns the last end that these signals have told, after which the unit has failed or has waited for its restart. */
struct unit_end systemd_follow(struct systemd *systemd, const char *unit);
/* Handles the signals that have arrived. Returns a descriptor that becomes readable with the next one, or a negative
 * number if none can come. */
int systemd_take_signals(struct systemd *systemd);

/* The functions below send a command to systemd, and do not wait until the unit has changed its state. systemd refuses
 * a start that would cancel a pending stop. */
void systemd_start(struct systemd *systemd, const char *unit);
void systemd_stop(struct systemd *systemd, const char *unit);
/* Stops the unit without regard to dependencies: it waits for no other unit, and stops no other unit. */
void systemd_stop_now(struct systemd *systemd, const char *unit);
void systemd_restart(struct systemd *systemd, const char *unit);
void systemd_reset_failed(struct systemd *systemd, const char *unit);
void systemd_cancel(struct systemd *systemd, uint32_t job);

/* --- unit.c --- */

/* Loops over the lines of a text from systemd_get. It changes the text, by cutting it at each line end. */
#define FOREACH_LINE(line, text)                                                  \
        for (char *line##_rest, *line = strtok_r(text, "\n", &line##_rest); line; \
             line = strtok_r(NULL, "\n", &line##_rest))

/* Returns true if the property has this value, or is a list that contains it. */
bool unit_has(struct systemd *systemd, const char *unit, const char *property, const char *value);
/* Returns a property that is a number or a boolean, or 0 after an error. */
uint64_t unit_get_number(struct systemd *systemd, const char *unit, const char *property);
/* These return when the unit last became active, and when it last became inactive or failed. The time is on
 * CLOCK_MONOTONIC. It is 0 if that has never happened, or after an error. */
uint64_t unit_get_active_at_ms(struct systemd *systemd, const char *unit);
uint64_t unit_get_off_at_ms(struct systemd *systemd, const char *unit);
/* Returns true if the unit's name has this suffix, such as ".mount". */
bool unit_is_kind(const char *unit, const char *suffix);
/* Returns true if the unit is inactive or failed. */
bool unit_is_off(const struct unit *unit);
/* Asks systemd whether the named unit is off. Returns false if there is no answer. */
bool unit_is_off_now(struct systemd *systemd, const char *name);
/* Returns true if the unit is a service with this Type=, such as "oneshot". */
bool unit_has_type(struct systemd *systemd, const char *unit, const char *type);
/* Returns true for a oneshot service without RemainAfterExit=, such as a backup. It is normal for such a unit to be
 * inactive. */
bool unit_is_task(struct systemd *systemd, const char *unit);
/* Returns true for a service with RemainAfterExit= and a stop command (ExecStop= or ExecStopPost=). Such a service
 * stays active without a process, and only the stop command undoes its work. wg-quick@ is an example. */
bool unit_stops_by_command(struct systemd *systemd, const char *unit);
/* Returns true if unit_stops_by_command is true for the unit, and the unit failed while it stopped, not while it
 * started. The result stays true until the unit is reset or started. */
bool unit_stop_has_failed(struct systemd *systemd, const char *unit);
/* Call this for each signal that tells the unit's phase, after storing its other properties. It updates the ends. */
void unit_note_phase(struct unit_signals *signals, enum unit_phase phase);
