#include "check_log.h"

#include "base/diag.h"
#include "remedy.h"

/* The longest interval of a check that fails during the grace time after a start (grace_ms). It is short, so that the
 * first success is noticed early. */
#define STARTING_MS UINT64_C(1000)
/* With --check-standbys: the longest interval after the first and second failed check, on the host that runs the
 * service. */
#define RECHECK_MS UINT64_C(2000)
/* The interval while a job waits for a check. */
#define AWAITED_MS UINT64_C(1000)

bool check_log_begin_if_due(struct check_log *log, uint64_t now_ms)
{
        if (now_ms < log->next_at_ms)
                return false;
        log->begun_at_ms = now_ms;
        return true;
}

bool check_log_is_failing(const struct check_log *log)
{
        return log->reason[0] != '\0';
}

static void note_pass(struct check_log *log)
{
        log->has_passed = true;
        log->good_at_ms = log->begun_at_ms;
        log->failures = 0;
        log->reason[0] = '\0';
}

/* Keeps the first reason while the check keeps failing. Its status may differ each time, and each new reason would cost
 * an entry in the cluster's log. */
static void note_reason(struct check_log *log, const char *reason)
{
        if (!check_log_is_failing(log))
                (void)snprintf(log->reason, sizeof(log->reason), "%s", reason);
}

static void repeat_within(struct check_log *log, uint64_t interval_ms)
{
        log->next_at_ms = MIN(log->next_at_ms, log->begun_at_ms + interval_ms);
}

void check_log_hasten(struct check_log *log)
{
        if (!check_log_is_failing(log))
                repeat_within(log, AWAITED_MS);
}

void check_log_add_for_service(struct check_log *log, const struct check_settings *settings, const char *result,
                               uint64_t up_at_ms, uint64_t now_ms)
{
        /* The first check that passes ends the grace time. */
        const bool is_in_grace = !log->has_passed && now_ms < up_at_ms + settings->grace_ms;

        log->next_at_ms = log->begun_at_ms + settings->every_ms;
        if (result[0] == '\0') {
                note_pass(log);
                return;
        }
        note_reason(log, result);
        if (is_in_grace) {
                log->failures = 0;
                repeat_within(log, STARTING_MS);
        } else if (log->failures < REMEDY_FAILURES) {
                log->failures++;
                diag_warning("failed check %u of %d: %s", log->failures, REMEDY_FAILURES, result);
        }
}

enum service_fitness check_log_add_for_host(struct check_log *log, const struct check_settings *settings,
                                            const char *result, enum service_fitness fitness, bool runs_service)
{
        log->next_at_ms = log->begun_at_ms + settings->every_ms;
        if (result[0] == '\0') {
                note_pass(log);
                return FITNESS_PASSES;
        }
        note_reason(log, result);
        log->has_passed = false;
        if (log->failures < REMEDY_FAILURES)
                log->failures++;
        if (fitness == FITNESS_FAILS || !runs_service || log->failures == REMEDY_FAILURES)
                return FITNESS_FAILS;
        /* The host does not count as unfit yet, so settle the doubt soon. */
        repeat_within(log, RECHECK_MS);
        return fitness;
}
