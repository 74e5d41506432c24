/* list.c - where each service is, what it does there, and which hosts are next. */
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "service.h"

const char *service_age(uint64_t ms, char buffer[48])
{
        uint64_t hours = ms / 3600000;

        if (hours < 2)
                return tool_duration(ms, buffer);
        (void)snprintf(buffer, 48, "%" PRIu64 " %s", hours < 48 ? hours : hours / 24, hours < 48 ? "h" : "days");
        return buffer;
}

static const char *name_hosts(const struct service_hosts *hosts, const char *none, char text[SERVICE_TEXT_BYTES])
{
        char name[USER_TEXT_SIZE];

        *text = 0;
        for (size_t i = 0; i < hosts->count; i++)
                text_add(text, SERVICE_TEXT_BYTES, "%s%s%s", i > 0 ? ", " : "",
                         user_text_host(hosts->all[i].name, hosts->all[i].verified, name),
                         hosts->all[i].unhealthy ? " (ill)" : "");
        return hosts->count > 0 ? text : none;
}

/* Lists the state of each holder, unless they all agree. */
static const char *name_states(const struct services *services, const struct service *service,
                               char text[SERVICE_TEXT_BYTES])
{
        const struct service_hosts *holders = &service->holders;
        bool agree = true;

        if (services->unsure)
                return service_phase_name(SERVICE_UNKNOWN);
        if (holders->count == 0)
                return service->stop.token != 0 ? service_phase_name(SERVICE_STOPPED) : "-";
        *text = 0;
        for (size_t i = 0; i < holders->count; i++) {
                agree = agree && holders->all[i].state.phase == holders->all->state.phase;
                text_add(text, SERVICE_TEXT_BYTES, "%s%s", i > 0 ? ", " : "",
                         service_phase_name(holders->all[i].state.phase));
        }
        return agree ? service_phase_name(holders->all->state.phase) : text;
}

static bool has_bad_state(const struct service_hosts *holders)
{
        for (size_t i = 0; i < holders->count; i++)
                if (holders->all[i].state.phase == SERVICE_FAILING || holders->all[i].state.phase == SERVICE_STOPPED)
                        return true;
        return false;
}

static const char *name_age(const struct service *service, char age[48])
{
        if (service->holders.count > 0)
                return service_age(service->holders.all->held_ms, age);
        return service->stop.token != 0 ? service_age(service->stop.held_ms, age) : "-";
}

static void print_table(const struct services *services)
{
        struct table table = { .titles = (const char *const[]){ "SERVICE", "HOST", "STATE", "SINCE", "NEXT", NULL },
                               .whole = 4,
                               .state = 3 };
        char holders[SERVICE_TEXT_BYTES], states[SERVICE_TEXT_BYTES], hosts[SERVICE_TEXT_BYTES];
        char next[SERVICE_TEXT_BYTES], age[48];

        for (size_t i = 0; i < services->count; i++) {
                const struct service *service = &services->all[i];

                *next = 0;
                if (service->blocked)
                        text_add(next, sizeof(next), "another client%s", service->next.count > 0 ? ", " : "");
                text_add(next, sizeof(next), "%s", name_hosts(&service->next, service->blocked ? "" : "nobody", hosts));
                table_add(&table, (const char *const[]){
                                          service->name, name_hosts(&service->holders, "nowhere", holders),
                                          name_states(services, service, states), name_age(service, age), next });
                if (service->holders.count == 0 && service->stop.token == 0)
                        table_mark_bad(&table, 2);
                else if (services->unsure || has_bad_state(&service->holders))
                        table_mark_bad(&table, 3);
        }
        table_print(&table, table_terminal_columns());
}

/* Somebody other than its hosts keeps the service from running. */
static void print_client(const struct service *service)
{
        const struct service_host *stop = &service->stop, *foreign = &service->foreign;
        char line[2 * SERVICE_WORDS_BYTES] = "", who[USER_TEXT_SIZE], time[48];

        if (stop->token != 0)
                text_add(line, sizeof(line), "%s was stopped by %s at %s%s%s. \"dlockctl service start %s\" starts it.",
                         service->name, user_text_format(stop->user, stop->name, who),
                         tool_time(stop->since_wall_ms, time), *stop->note ? ": " : "", stop->note, service->name);
        else if (foreign->token != 0 && service->holders.count == 0)
                text_add(line, sizeof(line), "%s cannot run, because %s holds its lock.", service->name,
                         user_text_format(foreign->user, foreign->name, who));
        if (*line)
                tool_print_line(line);
}

static void print_remarks(const struct service *service)
{
        struct service_warning warning;
        char line[SERVICE_WORDS_BYTES];

        print_client(service);
        for (size_t i = 0; i < service->holders.count; i++) {
                const struct service_host *host = &service->holders.all[i];

                *line = 0;
                if (*host->state.reason && host->state.phase != SERVICE_UNKNOWN)
                        tool_print_line(text_add(line, sizeof(line), "%s is %s on %s: %s", service->name,
                                                 service_phase_name(host->state.phase), host->name,
                                                 host->state.reason));
        }
        for (size_t at = 0; service_next_warning(service, &at, &warning);)
                tool_print_line(warning.text);
}

static void print_services(const struct services *services)
{
        char line[1024], name[USER_TEXT_SIZE], age[48];

        if (services->count > 0)
                print_table(services);
        else
                (void)printf("no services: \"dlockctl service add UNIT\" sets one up\n");
        for (size_t i = 0; i < services->count; i++)
                print_remarks(&services->all[i]);
        for (size_t i = 0; i < services->drained.count; i++) {
                const struct service_host *host = &services->drained.all[i];

                (void)snprintf(line, sizeof(line), "%s is drained for %s%s%s",
                               user_text_host(host->name, host->verified, name), service_age(host->held_ms, age),
                               *host->note ? ": " : "", host->note);
                tool_print_line(line);
        }
}

/* Narrows a shallow copy of a reading to one service, or to none. */
static void select_service(struct services *copy, const char *name)
{
        while (copy->count > 0 && strcmp(copy->all->name, name) != 0) {
                copy->all++;
                copy->count--;
        }
        copy->count = MIN(copy->count, (size_t)1);
}

int service_list(struct tool *tool, const char *name)
{
        _cleanup_view_ struct view view = { .services = services_new(SERVICES_UNITS, UINT_MAX) };
        struct services shown;
        int code = tool_open(tool);

        if (code == EXIT_YES)
                code = view_finish(tool, &view);
        if (code)
                return code;
        shown = *view.services;
        if (name)
                select_service(&shown, name);
        if (name && shown.count == 0)
                return tool_fail(shown.unsure ? EXIT_UNKNOWN : EXIT_NO,
                                 "%s: no such service is known; dlockctl services lists all", name);
        if (tool->json)
                tool_put_json(services_json(&shown));
        else
                print_services(&shown);
        if (!view.services->unsure)
                return EXIT_YES;
        (void)fflush(stdout);
        return tool_fail(EXIT_UNKNOWN,
                         "the states are unknown, because the node has no majority: "
                         "\"dlockctl status\" tells more");
}
