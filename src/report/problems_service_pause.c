#include "report/problems_service_pause.h"

#include "report/job_words.h"
#include "report/problems_internal.h"
#include "report/service_pause.h"

constexpr uint64_t LONG_PAUSE_MS = 3'600'000;

/* The work may be half done, so the command only looks. A person must decide whether another host may start. */
static struct service_judgement judge_lost_host(const struct service *service)
{
        const char *name = jobs_quote(service->name);
        const struct problem problem = {
                .kind = PROBLEM_SERVICE_NOWHERE,
                .subject = service->name,
                .command = phrase("dlockctl service status %s", name),
                .harms = harms_of_degree(HARM_DOWN),
        };

        return problems_make_judgement(
                problem, phrase("The service %s runs nowhere: %s has lost it during a pause, so no other host takes "
                                "over. Bring that host back. Only if the data is fit for a start, let another host "
                                "take it with \"dlockctl service resume %s\"",
                                service->name, problems_name_host(service->paused_on.name), name));
}

static struct service_judgement judge_long_pause(const struct service *service)
{
        const struct problem problem = {
                .kind = PROBLEM_SERVICE_PAUSED,
                .subject = service->name,
                .command = phrase("dlockctl service resume %s", jobs_quote(service->name)),
                .since_wall_ms = service->pause.since_wall_ms,
                .harms = harms_of_degree(HARM_UNSTEADY),
        };

        return problems_make_judgement(
                problem, phrase("The service %s. Until the pause ends, nothing restarts it, and no host takes over",
                                service_pause_describe(service)));
}

struct service_judgement problems_judge_pause(const struct service *service)
{
        if (!service_pause_find_holder(service))
                return judge_lost_host(service);
        if (service->pause.held_ms >= LONG_PAUSE_MS)
                return judge_long_pause(service);
        return (struct service_judgement){ .verdict = VERDICT_PAUSED };
}
