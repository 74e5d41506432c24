/* remedy.c - the rules for waiting, restarting and moving. Begin with remedy_decide().
 *
 * Each decide_ function gets a remedy that says "wait" and has a copy of the history, and changes what differs. */
#include "remedy.h"

#include <string.h>

/* A failed service is started again after this time. */
#define FAILED_MS 4000
/* A stopped service is started again after this time. The delay lets a script stop the service and start it again by
 * itself. */
#define STOPPED_MS 5000
/* While dpkg runs, the supervisor puts off a restart for up to this time, because dpkg may be upgrading the service.
 * That applies to a stopped service, and to one whose check fails. */
#define DPKG_MS 600000
/* Failures count towards REMEDY_FAILURES only if they happen within this time. */
#define FAILURES_MS 600000
/* If different units end within this time, that counts as one failure. */
#define TOGETHER_MS 3000
/* The pause from the third failed check to a restart on this host. The pause leaves time to move the
 * service to a better host. It begins at PAUSE_MS_MIN, and doubles after each restart, up to PAUSE_MS_MAX. */
#define PAUSE_MS_MIN UINT64_C(15000)
#define PAUSE_MS_MAX UINT64_C(600000)
/* The count of these restarts stops here, where the pause has reached its limit. */
#define CHECK_RESTARTS_MAX 6U

/* --- units --- */

/* One fault often ends several units, which counts once. Either of the two ends may be the earlier one. */
static bool belongs_to_last_failure(const struct remedy_history *history, const struct symptom *symptom)
{
        const uint64_t last_ms = history->failed_at_ms[0];
        const uint64_t distance_ms = MAX(symptom->since_ms, last_ms) - MIN(symptom->since_ms, last_ms);
        const bool is_other_unit = strcmp(symptom->unit, history->last_failed_unit) != 0;

        return last_ms != 0 && is_other_unit && distance_ms < TOGETHER_MS;
}

/* Counts the newest failure, and those in the FAILURES_MS before it. */
static unsigned count_recent_failures(const uint64_t failed_at_ms[REMEDY_FAILURES])
{
        for (unsigned i = 0; i < REMEDY_FAILURES; i++)
                if (failed_at_ms[i] == 0 || failed_at_ms[0] >= failed_at_ms[i] + FAILURES_MS)
                        return i;
        return REMEDY_FAILURES;
}

/* Adds the end of a unit to the failures, and asks for a move if there are enough of them. */
static void add_failure(struct remedy *remedy, const struct symptom *symptom)
{
        struct remedy_history *history = &remedy->history;

        if (belongs_to_last_failure(history, symptom))
                return;
        for (size_t i = REMEDY_FAILURES - 1; i > 0; i--)
                history->failed_at_ms[i] = history->failed_at_ms[i - 1];
        history->failed_at_ms[0] = symptom->since_ms;
        (void)strcpy(history->last_failed_unit, symptom->unit);

        remedy->has_counted_failure = true;
        remedy->recent_failures = count_recent_failures(history->failed_at_ms);
        if (remedy->recent_failures == REMEDY_FAILURES) {
                remedy->asks_for_move = true;
                history->down_at_ms = symptom->since_ms;
        }
}

/* A unit that is off counts as a failure only when the supervisor must start it. */
static void decide_start(struct remedy *remedy, const struct symptom *symptom, uint64_t start_at_ms)
{
        remedy->start_at_ms = start_at_ms;
        if (symptom->now_ms < start_at_ms || symptom->is_uncertain)
                return;
        remedy->action = REMEDY_RESTART;
        add_failure(remedy, symptom);
}

static void decide_stopped_unit(struct remedy *remedy, const struct symptom *symptom)
{
        if (symptom->dpkg_runs && symptom->now_ms < symptom->since_ms + DPKG_MS) {
                remedy->action = REMEDY_WAIT_FOR_DPKG;
                remedy->history.dpkg_at_ms = symptom->now_ms;
                return;
        }
        /* If dpkg has delayed the start, STOPPED_MS counts from the last time that it did so. */
        decide_start(remedy, symptom, MAX(symptom->since_ms, remedy->history.dpkg_at_ms) + STOPPED_MS);
}

/* --- the check and the link --- */

uint64_t remedy_plan_restart_ms(const struct remedy_history *history, uint64_t failed_at_ms, uint64_t allowed_until_ms)
{
        const uint64_t pause_ms = MIN(PAUSE_MS_MIN << history->check_restarts, PAUSE_MS_MAX);
        /* The allowance of a slow start also holds moves back, so they need their time after it. */
        const uint64_t earliest_ms = allowed_until_ms + PAUSE_MS_MIN;

        return MAX(failed_at_ms + pause_ms, earliest_ms);
}

/* The third failed check in a row asks for a move, and so does each later one. If the service is still here after a
 * pause, there is no better host, so it is restarted in place. */
static void decide_check(struct remedy *remedy, const struct symptom *symptom)
{
        struct remedy_history *history = &remedy->history;
        const uint64_t dpkg_delay_ms = symptom->dpkg_runs ? DPKG_MS : 0;

        if (symptom->failed_checks < REMEDY_FAILURES) {
                history->check_restart_at_ms = 0;
                return;
        }
        if (symptom->has_new_result) {
                remedy->asks_for_move = true;
                if (history->check_restart_at_ms == 0)
                        history->check_restart_at_ms =
                                remedy_plan_restart_ms(history, symptom->now_ms, symptom->allowed_until_ms);
        }
        if (history->check_restart_at_ms != 0 && symptom->now_ms >= history->check_restart_at_ms + dpkg_delay_ms) {
                remedy->action = REMEDY_RESTART;
                history->check_restart_at_ms = 0;
                history->check_restarts = MIN(history->check_restarts + 1, CHECK_RESTARTS_MAX);
        }
}

/* A restart would not bring the carrier back, so only a move helps. */
static void decide_dead_link(struct remedy *remedy, const struct symptom *symptom)
{
        const uint64_t down_at_ms = remedy->history.down_at_ms;

        /* A new request for a move replaces the last one. That of a service that is down is the more urgent one, so it
         * gets time to be read. */
        if (down_at_ms != 0 && symptom->now_ms < down_at_ms + STOPPED_MS)
                return;
        remedy->asks_for_move = symptom->now_ms - symptom->since_ms >= REMEDY_DEAD_LINK_MS;
}

/* --- the decision --- */

struct remedy remedy_decide(const struct remedy_history *history, const struct symptom *symptom)
{
        struct remedy remedy = { .action = REMEDY_WAIT, .start_at_ms = UINT64_MAX, .history = *history };

        switch (symptom->kind) {
        case SYMPTOM_UNIT_FAILED:
                decide_start(&remedy, symptom, symptom->since_ms + FAILED_MS);
                break;
        case SYMPTOM_UNIT_STOPPED:
                decide_stopped_unit(&remedy, symptom);
                break;
        case SYMPTOM_UNIT_RESTARTED:
                add_failure(&remedy, symptom);
                break;
        case SYMPTOM_CHECK:
                decide_check(&remedy, symptom);
                break;
        case SYMPTOM_DEAD_LINK:
                decide_dead_link(&remedy, symptom);
                break;
        }
        return remedy;
}

void remedy_note_grant(struct remedy_history *history)
{
        memset(history->failed_at_ms, 0, sizeof(history->failed_at_ms));
        history->check_restarts = 0;
}

void remedy_note_recovery(struct remedy_history *history)
{
        history->check_restarts = 0;
}
