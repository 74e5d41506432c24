#include "status_summary.h"

#include "base/phrase.h"

/* More services are only counted. */
constexpr size_t SERVICES_NAMED_MAX = 3;

static bool is_serving(const struct service *service)
{
        return service->holders.count > 0 && service_phase_serves(service->holders.all[0].state.phase);
}

static const char *describe_service(const struct service *service)
{
        const struct service_host *holder = service->holders.all;

        if (service_is_paused(service))
                return phrase("%s is paused%s", service->name, service->holders.count > 0 ? "" : ", and runs nowhere");
        if (service->holders.count == 0)
                return phrase("%s %s", service->name,
                              service_is_stopped_by_person(service) ? "is stopped" : "runs nowhere");
        if (service->holders.count > 1)
                return phrase("%s is on %zu hosts", service->name, service->holders.count);
        if (holder->state.phase == SERVICE_RUNNING)
                return phrase("%s runs on %s", service->name, holder->name);
        return phrase("%s is %s on %s", service->name, service_phase_name(holder->state.phase), holder->name);
}

const char *status_summary_of_services(const struct problems *problems)
{
        const struct services *services = problems->services;
        size_t serving_count = 0;
        char *text = "";

        if (!problems->seen[TOPIC_SERVICE] || services->count == 0)
                return nullptr;
        if (services->count <= SERVICES_NAMED_MAX) {
                for (size_t i = 0; i < services->count; i++)
                        phrase_join(&text, ", ", describe_service(&services->all[i]));
                return text;
        }
        for (size_t i = 0; i < services->count; i++)
                serving_count += is_serving(&services->all[i]);
        return phrase("%zu of %zu run: \"dlockctl services\" lists them", serving_count, services->count);
}

const char *status_summary_of_jobs(const struct problems *problems)
{
        const struct job_counts *counts = &problems->job_counts;

        if (!problems->seen[TOPIC_JOB] || counts->all == 0)
                return nullptr;

        char *text = phrase("%zu in all", counts->all);

        if (counts->troubled == 0)
                phrase_add(&text, ", none late or failed");
        else
                phrase_add(&text, ", %zu late or failed", counts->troubled);
        if (counts->paused > 0)
                phrase_add(&text, ", %zu paused", counts->paused);
        return phrase_add(&text, ": \"dlockctl jobs\" lists them");
}
