/* problems_service_now.c - judges the present state of a service, if problems_service.c has found nothing worse. Begin
 * at problems_find_service_now, at the end.
 *
 * A struct service has the hold units that have its lock ("holders"), and those that wait for it ("next"). A holder
 * "serves" if clients can use the service there. Otherwise it is a "bad" holder.
 *
 * If a service gets here, and should serve but does not, it is listed at once. But restarts and moves are normal, so
 * their problem gets may_heal, and the alarm does not send it yet. That patience ends after five minutes
 * (OUTAGE_LIMIT_MS). */
#include <inttypes.h>

#include "base/os/clock.h"
#include "format/client_id.h"
#include "report/job_words.h"
#include "report/problems_internal.h"

/* Returns the holder that needs a person most, or NULL if all of them serve. A failing one is the worst. The least bad
 * is one with PACE_TIMELY, which is stopping the service, and is not overdue. */
const struct service_host *problems_worst_holder(const struct service *service)
{
        const struct service_host *end = service->holders.all + service->holders.count, *worst = NULL;

        for (const struct service_host *host = service->holders.all; host < end; host++)
                if (!service_phase_serves(host->state.phase) &&
                    (!worst || worst->state.pace == PACE_TIMELY || host->state.phase == SERVICE_FAILING))
                        worst = host;
        return worst;
}

bool problems_service_is_well(const struct service *service)
{
        return service->holders.count > 0 && !problems_worst_holder(service);
}

/* --- whether the alarm waits --- */

/* Returns true if this bad holder seems to be in an ordinary start, stop or restart. One excuse is enough:
 *
 *   excuse            phase                why
 *   a healthy host    starting, stopping   the service has not failed there, so it may take its time
 *   a quick restart   all three            the service has just worked, even if the host is still marked as unhealthy
 *   a crash           starting, stopped    crashes that go on become a problem of their own
 *   a timely stop     stopping             a service that has run may need a long time to save its data */
static bool may_recover_soon(const struct service_host *host, const struct service_outage *outage)
{
        const bool is_healthy = !client_id_is_unhealthy(host->client);
        /* good_run_ms is the length of the last run, or 0 if a start or a check has failed since. */
        const bool has_run = outage->good_run_ms > 0, has_crashed = host->state.crashes > 0;
        const bool is_quick_restart = has_run && outage->phase_ms < OUTAGE_RESTART_MS;

        if (host->state.phase == SERVICE_STARTING)
                return is_healthy || is_quick_restart || has_crashed;
        if (host->state.phase == SERVICE_STOPPING)
                return is_healthy || is_quick_restart || (has_run && host->state.pace == PACE_TIMELY);
        /* The pause in a restart must be shorter than the run before it, or the service is down most of the time. */
        if (host->state.phase == SERVICE_STOPPED)
                return has_crashed || (is_quick_restart && outage->phase_ms < outage->good_run_ms);
        return false;
}

static bool may_heal(const struct service *service, const struct service_outage *outage)
{
        const struct service_host *bad_holder = problems_worst_holder(service);

        /* A service that runs is a problem only if it should be stopped. A hold unit needs a moment to see that. */
        if (problems_service_is_well(service))
                return service->stop.held_ms < OUTAGE_LIMIT_MS;
        /* The service has been down for too long, either in one piece or in sum. */
        if (clock_wall_ms() >= outage->since_wall_ms + OUTAGE_LIMIT_MS || outage->worst_window_ms >= OUTAGE_LIMIT_MS)
                return false;
        if (bad_holder)
                return may_recover_soon(bad_holder, outage);
        /* No hold unit has the lock. A healthy one must be next, and no other client may be in its way. */
        return service->next.count > 0 && !service->next.all->unhealthy && !service->blocked && !service->foreign.token;
}

/* --- the problems. Each function gets a PROBLEM_SERVICE_NOWHERE, and changes the fields that differ --- */

/* O17: a unit that stops slowly may be saving its data. Only a person can know that, so this advises no break. */
static void add_bad_holder(struct problems *problems, const struct service *service, const struct service_host *host,
                           uint64_t phase_ms, struct problem problem)
{
        char *detail = "";
        enum service_phase phase = host->state.phase;
        bool serves_elsewhere = false;

        for (size_t i = 0; i < service->holders.count; i++)
                serves_elsewhere = serves_elsewhere || service_phase_serves(service->holders.all[i].state.phase);
        if (phase == SERVICE_FAILING || phase == SERVICE_UNKNOWN || serves_elsewhere)
                problem.kind = PROBLEM_SERVICE_UNHEALTHY;
        if (*host->state.reason)
                phrase_add(&detail, " (%s)", host->state.reason);
        if (phase == SERVICE_STOPPING)
                phrase_add(&detail, ", and has been for %s", words_duration(phase_ms));
        if (phase == SERVICE_STOPPING && *host->state.awaited)
                problem.command = phrase("systemctl status %s", jobs_quote(host->state.awaited));
        else if (phase == SERVICE_STARTING && *host->state.awaited && service->movable)
                problem.command = phrase("dlockctl service move %s", jobs_quote(service->name));
        problems_add(problems, problem, "The service %s %s: it is %s on %s%s", service->name,
                     problem.kind == PROBLEM_SERVICE_NOWHERE ? "runs nowhere" : "is unhealthy",
                     service_phase_name(phase), problems_name_host(host->name), detail);
}

/* The service runs despite "dlockctl service stop". A hold unit of an older version never sees that stop. */
static void add_ignored_stop(struct problems *problems, const struct service *service, struct problem problem)
{
        problem.kind = PROBLEM_SERVICE_NOT_STOPPED;
        problem.since_wall_ms = service->stop.since_wall_ms;
        problem.command = phrase("dlockctl service stop %s", jobs_quote(service->name));
        problems_add(problems, problem, "The service %s should be stopped, but runs on %s", service->name,
                     problems_name_host(service->holders.all->name));
}

/* The lock of the service is held by a client that is not a hold unit. */
static void add_foreign_holder(struct problems *problems, const struct service *service, struct problem problem)
{
        problem.is_local = service->next.count == 0;
        problem.command = phrase("dlockctl break --token %" PRIu64 " --reason service %s", service->foreign.token,
                                 jobs_quote(service->lock));
        /* O17: root may run a backup or a migration under this lock, and a break would kill it. */
        if (service->foreign.is_work_of_root)
                problem.command = phrase("dlockctl show %s", jobs_quote(service->lock));
        problems_add(problems, problem, "The service %s runs nowhere: %s on %s holds its lock", service->name,
                     service->foreign.user, problems_name_host(service->foreign.name));
}

static void add_without_holder(struct problems *problems, const struct service *service, struct problem problem)
{
        const char *why = "no host asks for it";

        /* If no host waits for the lock, only the hosts that have the service set up can see this problem. */
        problem.is_local = service->next.count == 0;
        if (service->next.count > 0 || service->blocked) {
                why = service->blocked ? "another client waits for its lock" : "the next host waits for its lock";
                problem.command = phrase("dlockctl show %s", jobs_quote(service->lock));
        } else if (problems->services->drained.count > 0) {
                why = "no host asks for it, and hosts are drained";
                problem.command = "dlockctl undrain";
        } else {
                problem.command = phrase("systemctl start --no-block %s",
                                         jobs_quote(phrase(HOLD_UNIT_PREFIX "%s", service->name)));
        }
        problems_add(problems, problem, "The service %s runs nowhere: %s", service->name, why);
}

/* The last hold unit of the service has ended while the problems were being read. The next reading will not list it. */
static bool was_removed(const struct problems *problems, const struct service *service)
{
        return service->next.count == 0 && !services_is_enabled(problems->services, service->name);
}

/* Adds the problem that the service has at this moment. If it has none, a verdict tells the alarm how an earlier
 * problem has ended: the service is well, or it is gone because a person has stopped or removed it. */
void problems_find_service_now(struct problems *problems, const struct service *service,
                               const struct service_outage *outage)
{
        const struct service_host *bad_holder = problems_worst_holder(service);
        bool is_stopped = service->stop.token != 0, is_well = problems_service_is_well(service);
        struct problem problem = PROBLEM(PROBLEM_SERVICE_NOWHERE, service->name, "dlockctl service");

        problem.since_wall_ms = outage->since_wall_ms;
        problem.may_heal = may_heal(service, outage);
        if (bad_holder)
                add_bad_holder(problems, service, bad_holder, outage->phase_ms, problem);
        else if (is_well && is_stopped)
                add_ignored_stop(problems, service, problem);
        else if (is_well || is_stopped || was_removed(problems, service))
                problems_add_verdict(problems, TOPIC_SERVICE, service->name, is_well ? VERDICT_WELL : VERDICT_GONE);
        else if (service->foreign.token != 0)
                add_foreign_holder(problems, service, problem);
        else
                add_without_holder(problems, service, problem);
}
