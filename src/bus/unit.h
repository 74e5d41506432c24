/* unit.h - the state of a systemd unit, and common questions about it.
 *
 * Each question reads properties of the unit over D-Bus, with systemd_get() of systemd.h. If that fails, it sets
 * systemd->error, and the property counts as empty. So a caller asks all its questions, and checks that field once. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

#define UNIT_NAME_BYTES (LIMIT_UNIT_BYTES + 1)

struct systemd;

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
/* Returns the time since the last start of the unit began. */
uint64_t unit_get_age_ms(struct systemd *systemd, const char *unit);
/* Returns true if the unit's name has this suffix, such as ".mount". */
bool unit_is_kind(const char *unit, const char *suffix);
/* Returns true if the unit is inactive or failed. */
bool unit_is_off(const struct unit *unit);
/* Asks systemd whether the named unit is off. Returns false if there is no answer. */
bool unit_is_off_now(struct systemd *systemd, const char *name);
/* Asks systemd whether the named unit is up. Returns false while it starts, stops or waits for its restart. */
bool unit_is_up_now(struct systemd *systemd, const char *name);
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
