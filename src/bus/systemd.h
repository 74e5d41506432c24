/* systemd.h - asks systemd about units, and starts and stops them, over D-Bus.
 *
 * Errors are sticky. If a call fails or times out, it sets "error", and all further calls do nothing until
 * systemd_retry. So a caller can ask many questions, and check "error" once before it trusts the answers. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/cleanup.h"
#include "unit.h"
#include "unit_end.h"

struct systemd {
        uint32_t patience_ms; /* how long to wait for each answer */
        uint64_t end_us;      /* a deadline for all calls, on the clock of bus_now_us(); 0: none */
        bool is_direct;       /* it uses systemd's own socket instead of the system bus, which needs root */
        int error;            /* 0, or the -errno of the call that failed */
        struct sd_bus *bus;
        struct followed_unit *followed; /* the units whose signals this connection receives */
        /* For a caller with work that cannot wait for a slow bus. During its calls, this function runs every 50 ms, and
         * must make no call itself. If it returns false, the call fails with ECANCELED. It may be NULL. */
        bool (*meanwhile)(void *data);
        void *data;
        uint64_t meanwhile_us; /* when it runs next; 0: 50 ms after the next call begins */
};

/* A start or a stop that systemd has queued. */
struct systemd_job {
        uint32_t id;
        char unit[UNIT_NAME_BYTES];
        bool is_stop;
        bool is_running; /* false: it waits for other jobs, or for systemd to get to it */
};

struct systemd_jobs {
        struct systemd_job *all;
        size_t count;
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
 * such as Service.ExecStop, it is the status with which the command has failed, or 0. For Service.EnvironmentFiles,
 * it is the path. */
char *systemd_get(struct systemd *systemd, const char *unit, const char *property);
/* The caller sets the name of each unit, and this fills in the other fields. It makes one call, so all states are from
 * the same moment. */
void systemd_get_units(struct systemd *systemd, struct unit *units, size_t count);
/* Lists the units whose names match the pattern, and returns their number. It lists only units whose LoadState is
 * "loaded" or "bad-setting", so masked and missing units are left out. The caller frees *ret_units. */
size_t systemd_list_units(struct systemd *systemd, const char *pattern, struct unit **ret_units);
/* Calls the function with the command line of each of the unit's processes. It must make no call itself. */
void systemd_visit_processes(struct systemd *systemd, const char *unit,
                             void (*each)(const char *command_line, void *data), void *data);

/* The caller frees the results of these three with systemd_jobs_done. */
struct systemd_jobs systemd_list_jobs(struct systemd *systemd);
/* Lists the jobs that wait directly for this one. The list is empty if that job has ended. "meanwhile" must be NULL. */
struct systemd_jobs systemd_list_jobs_behind(struct systemd *systemd, uint32_t job);
/* The same for the jobs for which this one waits directly. */
struct systemd_jobs systemd_list_jobs_ahead(struct systemd *systemd, uint32_t job);
void systemd_jobs_done(struct systemd_jobs *jobs);

/* Asks systemd to send a signal for each change of this unit, unless that has been done on this connection. The caller
 * must then call systemd_take_signals regularly, or the signals pile up.
 *
 * Returns the last end that these signals have told, after which the unit has failed or has waited for its restart. */
struct unit_end systemd_follow(struct systemd *systemd, const char *unit);
/* Handles the signals that have arrived. Returns a descriptor that becomes readable with the next one, or a negative
 * number if none can come. */
int systemd_take_signals(struct systemd *systemd);

/* Works like "systemctl daemon-reload", and waits for its end. */
void systemd_reload(struct systemd *systemd);

/* The functions below send a command to systemd, and do not wait until the unit has changed its state. systemd refuses
 * a start that would cancel a pending stop. A refusal is no error, so the caller must look at the unit again. */
void systemd_start(struct systemd *systemd, const char *unit);
void systemd_stop(struct systemd *systemd, const char *unit);
/* Stops the unit without regard to dependencies: it waits for no other unit, and stops no other unit. */
void systemd_stop_now(struct systemd *systemd, const char *unit);
void systemd_restart(struct systemd *systemd, const char *unit);
void systemd_reset_failed(struct systemd *systemd, const char *unit);
void systemd_cancel(struct systemd *systemd, uint32_t job);

/* For these three, a refusal is an error too. systemd refuses a job if another one is in its way. */
void systemd_require_start(struct systemd *systemd, const char *unit);
/* A unit that is stopped stays so. */
void systemd_require_restart(struct systemd *systemd, const char *unit);
/* Sends a signal to the main process of a service. */
void systemd_require_kill(struct systemd *systemd, const char *unit, int signal_number);
