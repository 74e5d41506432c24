#include "service.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "dlockctl/cluster/join.h"
#include "dlockctl/cluster/program.h"
#include "dlockctl/table.h"
#include "dlockctl/who.h"

const char service_details[] =
        "\n"
        "Alone, it lists where each service runs, since when, and which hosts are next.\n"
        "add UNIT, run as root on each host, lets the unit run on only one of them.\n"
        "remove UNIT undoes that on this host. See dlock-services(7).\n"
        "\n"
        "  --check SCRIPT          move the service if this shell command keeps failing\n"
        "  --address IP            move this IP address with the service; up to 8 times\n"
        "  --print                 show the files that add would write, change nothing\n"
        "\n"
        "--json: services (service, lock, host, host_verified, token, held_ms,\n"
        "since_wall_ms, holders, next, blocked), drained, incomplete.\n"
        "add and remove: service, lock, host, files.\n";

/* --- systemd --- */

bool systemd_runs(void)
{
        return access("/run/systemd/system", F_OK) == 0;
}

int systemctl_run(const char *const words[], char output[SERVICE_TEXT_BYTES])
{
        const char *argv[16] = { join_systemctl(), "--quiet" };
        char line[1024] = "systemctl";
        int r;

        for (size_t i = 0; words[i]; i++) {
                argv[i + 2] = words[i];
                text_add(line, sizeof(line), " %s", words[i]);
        }
        r = program_run((char *const *)argv, NULL, output, SERVICE_TEXT_BYTES);
        if (r == 0)
                return EXIT_YES;
        return tool_fail(EXIT_USAGE, "%s failed%s%s; correct that, and run this command again", line,
                         r < 0 ? ": " : "", r < 0 ? strerror(-r) : "");
}

const char *systemctl_get(const char *unit, const char *property)
{
        static char value[SERVICE_TEXT_BYTES];

        if (systemctl_run((const char *[]){ "show", "--value", "-p", property, unit, NULL }, value) != EXIT_YES)
                return "";
        value[strcspn(value, "\n")] = 0;
        return value;
}

bool systemctl_is(const char *unit, const char *active_state)
{
        return strcmp(systemctl_get(unit, "ActiveState"), active_state) == 0;
}

/* --- the cluster --- */

static int finish_reading(const struct tool *tool, struct services *services)
{
        struct dlock_answer answer;

        return services_ask(services, tool->dlock, &answer) < 0 ? tool_call_failed(tool) : tool_outcome(&answer);
}

/* A node names its host by the host name. Only a guest uses its own name. */
int view_open(struct tool *tool, struct view *ret_view)
{
        _cleanup_members_ struct members *members = NULL;
        const struct member *node;
        struct dlock_answer answer;
        int code = tool_ask_node(tool, DLOCK_OP_STATUS, NULL, &answer);

        if (code)
                return code;
        *ret_view = (struct view){ .services = services_new(SERVICES_UNITS, UINT_MAX) };
        (void)snprintf(ret_view->here, sizeof(ret_view->here), "%s", answer.status->node);
        members = members_ask(tool->dlock);
        node = members ? members_find(members, ret_view->here) : NULL;
        if (!node || !node->link.guest)
                (void)gethostname(ret_view->here, sizeof(ret_view->here) - 1);
        return EXIT_YES;
}

int view_open_all(struct tool *tool, struct view *ret_view)
{
        int code = view_open(tool, ret_view);

        return code ? code : finish_reading(tool, ret_view->services);
}

int view_read(const struct tool *tool, struct view *view)
{
        services_again(view->services);
        return finish_reading(tool, view->services);
}

void view_close(struct view *view)
{
        services_free(&view->services);
}

const struct service_host *view_find_here(const struct view *view, const struct service_hosts *hosts)
{
        for (size_t i = 0; i < hosts->count; i++)
                if (strcmp(hosts->all[i].name, view->here) == 0)
                        return &hosts->all[i];
        return NULL;
}

const struct service_host *view_find_other(const struct view *view, const struct service_hosts *hosts)
{
        for (size_t i = hosts->count; i-- > 0;)
                if (strcmp(hosts->all[i].name, view->here) != 0)
                        return &hosts->all[i];
        return NULL;
}

/* --- for people --- */

const char *service_age(uint64_t ms, char buffer[48])
{
        uint64_t hours = ms / 3600000;

        if (hours < 2)
                return tool_duration(ms, buffer);
        (void)snprintf(buffer, 48, "%" PRIu64 " %s", hours < 48 ? hours : hours / 24, hours < 48 ? "h" : "days");
        return buffer;
}

void service_tell(const struct tool *tool, const struct setup *setup, unsigned parts, const char *host,
                  const char *format, ...)
{
        struct json_object *object = json_object_new_object(), *files = json_object_new_array();
        char text[PATH_MAX];
        va_list values;

        json_object_object_add(object, "service", json_object_new_string(setup->name));
        json_object_object_add(object, "lock", json_object_new_string(setup->lock));
        json_object_object_add(object, "host", tool_json_text(host));
        json_object_object_add(object, "files", files);
        for (enum part part = 0; part < PARTS; part++) {
                if (!(parts & 1U << part))
                        continue;
                (void)json_object_array_add(files, json_object_new_string(setup_path(setup, part, text)));
                if (!tool->json)
                        (void)printf("%s\n", text);
        }
        if (tool->json) {
                tool_put_json(object);
                return;
        }
        (void)json_object_put(object);
        va_start(values, format);
        (void)vsnprintf(text, sizeof(text), format, values);
        va_end(values);
        tool_print_line(text);
}

static const char *name_hosts(const struct service_hosts *hosts, const char *none, char text[SERVICE_TEXT_BYTES])
{
        char name[WHO_SIZE];

        *text = 0;
        for (size_t i = 0; i < hosts->count; i++)
                text_add(text, SERVICE_TEXT_BYTES, "%s%s%s", i > 0 ? ", " : "",
                         who_host(hosts->all[i].name, hosts->all[i].verified, name), hosts->all[i].ill ? " (ill)" : "");
        return hosts->count > 0 ? text : none;
}

static void print_services(const struct services *services)
{
        struct table table = { .titles = (const char *const[]){ "SERVICE", "RUNS ON", "SINCE", "NEXT", NULL },
                               .whole = 3 };
        char holders[SERVICE_TEXT_BYTES], hosts[SERVICE_TEXT_BYTES], next[SERVICE_TEXT_BYTES], age[48];

        for (size_t i = 0; i < services->count; i++) {
                const struct service *service = &services->all[i];

                *next = 0;
                if (service->blocked)
                        text_add(next, sizeof(next), "another client%s", service->next.count > 0 ? ", " : "");
                text_add(next, sizeof(next), "%s", name_hosts(&service->next, service->blocked ? "" : "nobody", hosts));
                table_add(&table, (const char *const[]){
                        service->name, name_hosts(&service->holders, "nowhere", holders),
                        service->holders.count > 0 ? service_age(service->holders.all->held_ms, age) : "-", next });
        }
        if (services->count > 0)
                table_print(&table, table_terminal_columns());
        else
                (void)printf("no services: \"dlockctl service add UNIT\" sets one up\n");
        for (size_t i = 0; i < services->drained.count; i++) {
                const struct service_host *host = &services->drained.all[i];

                (void)snprintf(next, sizeof(next), "%s is drained for %s%s%s",
                               who_host(host->name, host->verified, hosts), service_age(host->held_ms, age),
                               *host->note ? ": " : "", host->note);
                tool_print_line(next);
        }
}

static int list_services(struct tool *tool)
{
        _cleanup_services_ struct services *services = services_new(SERVICES_UNITS, UINT_MAX);
        int code = tool_open(tool);

        if (code == EXIT_YES)
                code = finish_reading(tool, services);
        if (code)
                return code;
        if (tool->json)
                tool_put_json(services_json(services));
        else
                print_services(services);
        return EXIT_YES;
}

int command_service(struct tool *tool, char **operands)
{
        bool adds = *operands && strcmp(*operands, "add") == 0;
        struct setup setup;
        int code;

        if (*operands && ((!adds && strcmp(*operands, "remove") != 0) || !operands[1]))
                return tool_fail(EXIT_USAGE, "expected dlockctl service, service add UNIT or service remove UNIT");
        if (!adds && (tool->print || tool->service_check || tool->address_count > 0))
                return tool_fail(EXIT_USAGE, "misplaced option: --check, --address and --print belong to service add");
        if (!*operands)
                return list_services(tool);
        if (!tool->print && geteuid() != 0)
                return tool_fail(EXIT_USAGE, "only root can %s a service", *operands);
        if (!tool->print && !systemd_runs())
                return tool_fail(EXIT_USAGE, "cannot %s a service: systemd does not run on this host", *operands);
        code = setup_find(operands[1], &setup);
        if (code)
                return code;
        return adds ? service_add(tool, &setup) : service_remove(tool, &setup);
}
