/* services.c - /v1/services, /v1/service-events, and the metrics of services. */
#include "web/api/services.h"

#include "format/line.h"
#include "web/api/merge.h"
#include "web/api/outcome.h"
#include "web/api/routes.h"

static void on_view(const struct cluster_view *view, void *context)
{
        if (view->services)
                server_json(context, 200, services_json(view->services));
        else
                outcome_answer(context, view->last);
}

void services_answer(struct server_request *request)
{
        outcome_look(request, VIEW_SERVICES, on_view);
}

void services_answer_with_events(struct server_request *request)
{
        outcome_look(request, VIEW_SERVICE_EVENTS, on_view);
}

/* --- metrics --- */

static void put_state(struct bytes *samples, const char *service, const char *host, enum service_phase phase)
{
        merge_put_value(samples, "dlock_service_state{service=", service);
        merge_put_value(samples, ",host=", host);
        merge_put_value(samples, ",state=", service_phase_name(phase));
        line_put(samples, "} 1\n");
}

static void put_states(struct bytes *out, const struct services *services)
{
        struct bytes samples = { 0 };

        for (const struct service *service = services->all; service < services->all + services->count; service++) {
                const struct service_hosts *holders = &service->holders;

                if (holders->count == 0)
                        put_state(&samples, service->name, "", services->unsure ? SERVICE_UNKNOWN : SERVICE_STOPPED);
                for (size_t i = 0; i < holders->count; i++)
                        put_state(&samples, service->name, holders->all[i].name, holders->all[i].state.phase);
        }
        merge_put_metric(out, "dlock_service_state", "1 for the state of a service on each holder of its lock.",
                         &samples);
}

/* Without a majority the numbers are not known. */
static void put_host_counts(struct bytes *out, const struct services *services)
{
        struct bytes running = { 0 }, standbys = { 0 };

        for (size_t at = 0; at < services->count && !services->unsure; at++) {
                const struct service *service = &services->all[at];
                size_t running_count = 0, standby_count = 0;

                for (size_t i = 0; i < service->holders.count; i++)
                        running_count += service_phase_serves(service->holders.all[i].state.phase);
                for (size_t i = 0; i < service->next.count; i++)
                        standby_count += !service->next.all[i].unhealthy;
                merge_put_value(&running, "dlock_service_running{service=", service->name);
                line_printf(&running, "} %zu\n", running_count);
                merge_put_value(&standbys, "dlock_service_standbys{service=", service->name);
                line_printf(&standbys, "} %zu\n", standby_count);
        }
        merge_put_metric(out, "dlock_service_running", "On how many hosts a service runs and is healthy.", &running);
        merge_put_metric(out, "dlock_service_standbys", "How many healthy hosts wait to take a service over.",
                         &standbys);
}

void services_put_metrics(struct bytes *out, const struct services *services)
{
        put_states(out, services);
        put_host_counts(out, services);
}
