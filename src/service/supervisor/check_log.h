/* check_log.h - remembers the results of a service's health check, and says when the next check is due.
 *
 * The "check" is a command of the user, which check.h runs. Its result is "" if it has passed, and otherwise the reason
 * why it has failed. All times are on CLOCK_MONOTONIC. */
#pragma once

#include "format/service_state.h"

/* What the check tests. */
enum check_target {
        CHECK_NOTHING, /* the user has given no check */
        CHECK_SERVICE, /* it runs only while all units of the service do */
        CHECK_HOST,    /* with --check-standbys, it runs on every host at all times (ADD-ONS.md V17) */
};

struct check_settings {
        enum check_target target;
        uint64_t every_ms; /* from the start of one check to the start of the next */
        uint64_t grace_ms; /* how long a check of the service may fail after the service has started */
        /* It comes from --grace. The service then stays for that time even if this host is unhealthy from before. */
        bool is_grace_assured;
};

/* A log begins as all zero, so the first check is due at once. With CHECK_SERVICE, each start of the service gets a new
 * log. */
struct check_log {
        uint64_t begun_at_ms; /* when the last check began; 0: none has */
        uint64_t good_at_ms;  /* when the last check that passed began */
        uint64_t next_at_ms;  /* when the next one is due */
        bool has_passed;      /* with CHECK_SERVICE, any check has passed; with CHECK_HOST, the last one has */
        unsigned failures;    /* failed checks in a row, up to REMEDY_FAILURES, without those in the grace time */
        char reason[SERVICE_STATE_BYTES]; /* why the check began to fail; "": it does not fail now */
};

/* Returns true if the caller must start a check now, and then notes that start. */
bool check_log_begin_if_due(struct check_log *log, uint64_t now_ms);
/* A job waits for a check, so the next one is due sooner. A failing check keeps its pace, because any user can ask. */
void check_log_hasten(struct check_log *log);
/* Returns true if the last check has failed, even in the grace time. */
bool check_log_is_failing(const struct check_log *log);

/* Adds a result for CHECK_SERVICE. up_at_ms is the time of the service's last start. */
void check_log_add_for_service(struct check_log *log, const struct check_settings *settings, const char *result,
                               uint64_t up_at_ms, uint64_t now_ms);
/* Adds a result for CHECK_HOST. The "fitness" of a host says whether it can take the service. The function gets the
 * fitness so far, and returns the new one.
 *
 * Such a check does not depend on the service. So it has no grace time, and a restart of the service would not help.
 * One failure keeps the service from coming to this host. If the host runs the service, it takes three in a row. */
enum service_fitness check_log_add_for_host(struct check_log *log, const struct check_settings *settings,
                                            const char *result, enum service_fitness fitness, bool runs_service);
