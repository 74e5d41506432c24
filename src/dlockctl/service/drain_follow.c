/* drain_follow.c - follows each service from a drained host to its next one.
 *
 * After each reading, follow_service() finds a service that this host has held in one of three places:
 *
 *   still here       wait for its stop; give up if that fails, or if nothing happens
 *   on another host  wait until it runs there, or has had its time to start
 *   nowhere          wait for the next host; give up if none waits, or if nothing happens
 *
 * For any other service, the drain only waits until this host has left the queue. */
#include "drain_follow.h"

#include <poll.h>
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "service.h"

/* If no other host is in the queue, the drain waits this long for one. A host that has just given the service up needs
 * a second to return there. */
#define REQUEUE_MS 2000

/* A service goes from STAGE_NOT_HELD through STAGE_LEAVING to one of the two results, and never back. */
enum stage {
        STAGE_NOT_HELD, /* no reading has shown this host as a holder */
        STAGE_LEAVING,
        STAGE_MOVED,  /* it runs on another host, and that is printed */
        STAGE_FAILED, /* it does not, and the reason is printed */
};

/* The state of one service during a drain. */
struct progress {
        const struct service *service; /* each reading updates it in place */
        enum stage stage;
        bool has_seen_hold_end;     /* the hold unit had stopped while the cluster still listed it as a holder */
        uint64_t last_activity_ms;  /* when the service was last seen on its way; at first, when the polling began */
        struct departure departure; /* times the stop on this host */
        struct arrival arrival;     /* times the start on the next host */
};

const char *drain_hold_unit(const struct service *service)
{
        return phrase(HOLD_UNIT_PREFIX "%.230s.service", service->name);
}

static bool is_idle_for(const struct progress *progress, uint64_t duration_ms)
{
        return clock_boottime_ms() - progress->last_activity_ms >= duration_ms;
}

/* Prints the one line about this service, and returns its final stage. holder and problem may be NULL. */
static enum stage report_result(const struct drain *drain, const struct service *service,
                                const struct service_host *holder, const char *problem)
{
        const bool has_left = !view_find_here(drain->view, &service->holders);
        const bool changed = drain->has_new_mark || has_left;
        const int code = arrival_tell(drain->tool, service->name, holder, drain->begin_ms, problem, &changed);

        return code == EXIT_YES ? STAGE_MOVED : STAGE_FAILED;
}

/* For a service that has not left in time. Returns true if the state of its hold unit is a reason to wait again. */
static bool grant_more_time(struct progress *progress)
{
        if (!systemd_runs())
                return false;

        const char *state = systemctl_get(drain_hold_unit(progress->service), "ActiveState");

        /* The service is stopping, which may take any time. */
        if (strcmp(state, "deactivating") == 0)
                return true;
        if (strcmp(state, "active") == 0 || progress->has_seen_hold_end)
                return false;

        /* The hold unit has stopped. Wait exactly once more, for the cluster to show that. */
        progress->has_seen_hold_end = true;
        return true;
}

static const char *explain_stay(const struct service *service, bool has_taker)
{
        if (has_taker)
                return "stays here, because its dlock-hold@ unit does not give it up";
        if (service->blocked)
                return "stays here, because no other host can take it: another client waits first";
        for (size_t i = 0; i < service->next.count; i++) {
                const struct service_host *host = &service->next.all[i];

                if (service_state_is_barred(&host->state))
                        return phrase("stays here, because no other host can take it: %s lacks %s", host->name,
                                      host->state.faults[FAULT_LACKED]);
        }
        return "stays here, because no other host can take it";
}

/* --- each follow_ function takes one reading, and returns the next stage --- */

static enum stage follow_here(const struct drain *drain, struct progress *progress, const struct service_host *here)
{
        const struct service *service = progress->service;
        /* Another host would take over, or shares the lock already. */
        const bool has_taker = service->movable || view_find_other(drain->view, &service->holders);
        const char *stop_failure = departure_follow(&progress->departure, service, here);

        if (stop_failure)
                return report_result(drain, service, here, stop_failure);
        if (here->state.pause == PAUSE_ON)
                return report_result(drain, service, here,
                                     phrase("stays here until \"dlockctl service resume %s\", because it is paused",
                                            words_quote(service->name)));
        if (!is_idle_for(progress, has_taker ? SERVICE_PATIENCE_MS : REQUEUE_MS))
                return STAGE_LEAVING;
        if (grant_more_time(progress)) {
                progress->last_activity_ms = clock_boottime_ms();
                return STAGE_LEAVING;
        }
        return report_result(drain, service, here, explain_stay(service, has_taker));
}

static enum stage follow_elsewhere(const struct drain *drain, struct progress *progress,
                                   const struct service_host *holder)
{
        progress->last_activity_ms = clock_boottime_ms();
        if (!arrival_ends_wait(&progress->arrival, holder))
                return STAGE_LEAVING;
        return report_result(drain, progress->service, holder, /* problem= */ NULL);
}

static enum stage follow_nowhere(const struct drain *drain, const struct progress *progress)
{
        const struct service *service = progress->service;

        if (!is_idle_for(progress, SERVICE_PATIENCE_MS) && service->next.count > 0)
                return STAGE_LEAVING;
        return report_result(drain, service, /* holder= */ NULL, "was stopped here, but no other host has it yet");
}

static enum stage follow_service(const struct drain *drain, struct progress *progress)
{
        const struct service_host *here = view_find_here(drain->view, &progress->service->holders);
        const struct service_host *other = view_find_other(drain->view, &progress->service->holders);

        if (progress->stage == STAGE_MOVED || progress->stage == STAGE_FAILED)
                return progress->stage;
        if (here)
                return follow_here(drain, progress, here);
        if (progress->stage == STAGE_NOT_HELD)
                return STAGE_NOT_HELD;
        if (other)
                return follow_elsewhere(drain, progress, other);
        return follow_nowhere(drain, progress);
}

/* --- all services --- */

static bool must_wait_for(const struct view *view, const struct progress *progress)
{
        /* While this host is in the queue, it may still get the service. */
        if (progress->stage == STAGE_NOT_HELD)
                return !is_idle_for(progress, SERVICE_PATIENCE_MS) && view_find_here(view, &progress->service->next);
        return progress->stage == STAGE_LEAVING;
}

/* Returns EXIT_YES when there is nothing left to wait for, or the status of a failed reading. */
static int poll_services(const struct drain *drain, struct progress all[], size_t count)
{
        for (;;) {
                PHRASE_SCOPE;
                bool must_wait = false;

                for (size_t i = 0; i < count; i++) {
                        all[i].stage = follow_service(drain, &all[i]);
                        if (must_wait_for(drain->view, &all[i]))
                                must_wait = true;
                }
                if (!must_wait)
                        return EXIT_YES;

                (void)poll(NULL, 0, SERVICE_POLL_MS);
                const int code = view_read(drain->tool, drain->view);
                if (code != EXIT_YES)
                        return code;
        }
}

static bool has_stage(const struct progress all[], size_t count, enum stage stage)
{
        for (size_t i = 0; i < count; i++)
                if (all[i].stage == stage)
                        return true;
        return false;
}

static void report_no_service(const struct drain *drain)
{
        if (drain->tool->json)
                tool_put_json(JSON_OBJECT(JSON_BOOL("drained", true), JSON_BOOL("changed", drain->has_new_mark)));
        else
                tool_say("This host is drained. It ran no service.");
}

int drain_follow(const struct drain *drain)
{
        const struct services *services = drain->view->services;
        const size_t count = services->count;
        _cleanup_free_ struct progress *all = alloc_zeroed(count + 1, sizeof(*all)); /* count may be 0 */

        for (size_t i = 0; i < count; i++)
                all[i] = (struct progress){
                        .service = &services->all[i],
                        .stage = STAGE_NOT_HELD,
                        .last_activity_ms = clock_boottime_ms(),
                };

        const int code = poll_services(drain, all, count);
        if (code != EXIT_YES)
                return code;
        if (has_stage(all, count, STAGE_FAILED))
                return EXIT_NO;
        if (!has_stage(all, count, STAGE_MOVED))
                report_no_service(drain);
        return EXIT_YES;
}
