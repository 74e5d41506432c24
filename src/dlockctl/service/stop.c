/* stop.c - stops a service on all hosts, and starts it again.
 *
 * "stop" acquires a lock without a lease, which outlasts all reboots. The holds obey it: see hold/hold_stop.c.
 * "start" breaks that lock, so it works on any host, and the history names who did it. */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/name.h"
#include "base/os/clock.h"
#include "base/text.h"
#include "report/requests.h"
#include "service.h"

/* The waiters pass the lock on, and leave the queue. */
#define QUEUE_MS 2000

bool service_is_stopped(const struct tool *tool, const struct setup *setup)
{
        char lock[DLOCK_NAME_MAX + 1];
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = lock, .consistent = true };
        struct dlock_answer answer;

        return services_stop_lock(setup->units[PART_HOLD], lock) && dlock_ask(tool->dlock, &show, &answer) >= 0 &&
               answer.count > 0 && services_is_stop(answer.rows);
}

/* holder may be NULL. Returns the exit status. */
static int print_result(const struct tool *tool, const struct service *service, const struct service_host *holder,
                        bool is_done, const char *line)
{
        struct json_object *object;

        if (tool->json) {
                object = json_object_new_object();
                json_object_object_add(object, "service", json_object_new_string(service->name));
                json_object_object_add(object, "host", tool_json_text(holder ? holder->name : NULL));
                json_object_object_add(
                        object, "state",
                        tool_json_text(service_phase_name(holder ? holder->state.phase : SERVICE_STOPPED)));
                tool_put_json(object);
        } else {
                tool_print_line(line);
        }
        return is_done ? EXIT_YES : EXIT_NO;
}

static int read_again(const struct tool *tool, struct view *view)
{
        int code;

        (void)poll(NULL, 0, SERVICE_POLL_MS);
        code = view_read(tool, view);
        if (code == EXIT_YES && view->services->unsure)
                return tool_fail(EXIT_UNKNOWN, "the state of %s is unknown, because the node has no majority",
                                 view->services->all->name);
        return code;
}

/* --- stop --- */

/* A standby that leaves the queue no longer tells of its failed stop. ret_line stays empty if none has one. */
static void find_failed_stop(const struct service *service, char ret_line[SERVICE_TEXT_BYTES])
{
        for (size_t i = 0; i < service->next.count && !*ret_line; i++) {
                const struct service_host *host = &service->next.all[i];

                if (*host->state.faults[FAULT_STOP_FAILED])
                        text_add(
                                ret_line, SERVICE_TEXT_BYTES,
                                "No host will start %s, but %s has failed to stop on %s. Only that host lists this now.",
                                service->name, host->state.faults[FAULT_STOP_FAILED], host->name);
        }
}

/* Waits for as long as a holder says that it is stopping. */
static int follow_stop(const struct tool *tool, const struct setup *setup, struct view *view)
{
        const struct service *service = view->services->all;
        uint64_t since_ms = clock_boottime_ms();
        struct departure departure = { 0 };
        char line[SERVICE_TEXT_BYTES] = "", failed[SERVICE_TEXT_BYTES] = "";

        find_failed_stop(service, failed);
        for (;;) {
                int code = read_again(tool, view);
                const struct service_host *holder = service->holders.count > 0 ? service->holders.all : NULL;

                if (code)
                        return code;
                if (!holder && (service->next.count == 0 || clock_boottime_ms() - since_ms >= QUEUE_MS))
                        break;
                if (!holder)
                        continue;
                if (departure_has_failed(&departure, service, holder))
                        return print_result(tool, service, holder, false, departure.problem);
                if (holder->state.phase == SERVICE_STOPPING)
                        since_ms = clock_boottime_ms();
                if (clock_boottime_ms() - since_ms < SERVICE_PATIENCE_MS)
                        continue;
                text_add(line, sizeof(line),
                         "The stop is recorded, but %s has not stopped on %s yet. That host is down or cut off, "
                         "or its hold is older than 1.3.0 and needs \"systemctl restart --no-block %s\".",
                         service->name, holder->name, setup->units[PART_HOLD]);
                if (!service_is_stopped(tool, setup))
                        return tool_fail(EXIT_NO, "somebody has started %s again", service->name);
                return print_result(tool, service, holder, false, line);
        }
        if (*failed)
                return print_result(tool, service, NULL, false, failed);
        text_add(line, sizeof(line), "%s is stopped. It stays off on all hosts until \"dlockctl service start %s\".",
                 service->name, service->name);
        return print_result(tool, service, NULL, true, line);
}

int service_stop(struct tool *tool, const struct setup *setup, const char *reason)
{
        _cleanup_view_ struct view view = { 0 };
        char lock[DLOCK_NAME_MAX + 1];
        struct dlock_request preempt = { .operation = DLOCK_OP_PREEMPT, .lock = lock, .note = reason };
        struct service_warning warning;
        struct dlock_answer answer;
        int code;

        if (reason && (strlen(reason) > DLOCK_NOTE_MAX || !name_is_clean_utf8(reason, strlen(reason))))
                return tool_fail(EXIT_USAGE, "invalid --reason: expected one line of up to %d bytes", DLOCK_NOTE_MAX);
        code = view_open_one(tool, setup, &view);
        if (code == EXIT_YES)
                code = service_check_known(tool, setup, view.services->all);
        if (code)
                return code;
        if (tool_refuse_old_member(tool, LEVEL_STOP))
                return EXIT_USAGE;
        /* A host that leaves the queue no longer tells of these. */
        for (size_t at = 0;
             view.services->all->next.count > 0 && service_next_warning(view.services->all, &at, &warning);)
                (void)tool_fail(0, "%s", warning.text);
        (void)services_stop_lock(setup->units[PART_HOLD], lock);
        if (view.services->all->holders.count > 0)
                preempt.state = view.services->all->holders.all->name;
        if (!service_is_stopped(tool, setup))
                code = tool_request(tool, &preempt, &answer);
        return code > EXIT_NO ? code : follow_stop(tool, setup, &view);
}

/* --- start --- */

static int follow_start(const struct tool *tool, struct view *view)
{
        const struct service *service = view->services->all;
        uint64_t since_ms = clock_boottime_ms();
        const struct service_host *holder;
        struct arrival arrival = { 0 };
        char line[SERVICE_TEXT_BYTES] = "";

        do {
                int code = read_again(tool, view);

                if (code)
                        return code;
                holder = service->holders.count > 0 ? service->holders.all : NULL;
                if (holder)
                        since_ms = clock_boottime_ms();
        } while (holder ? !arrival_is_over(&arrival, holder) : clock_boottime_ms() - since_ms < SERVICE_PATIENCE_MS);
        if (!holder)
                text_add(line, sizeof(line), "%s may run again, but no host has taken it.", service->name);
        else if (holder->state.phase == SERVICE_RUNNING)
                text_add(line, sizeof(line), "%s runs on %s.", service->name, holder->name);
        else
                text_add(line, sizeof(line), "%s is %s on %s%s%s.", service->name,
                         service_phase_name(holder->state.phase), holder->name, *holder->state.reason ? ": " : "",
                         holder->state.reason);
        return print_result(tool, service, holder, holder && service_phase_serves(holder->state.phase), line);
}

int service_start(struct tool *tool, const struct setup *setup)
{
        _cleanup_view_ struct view view = { 0 };
        char lock[DLOCK_NAME_MAX + 1];
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock };
        struct dlock_answer answer;
        int code = view_open_one(tool, setup, &view);

        if (code == EXIT_YES)
                code = service_check_known(tool, setup, view.services->all);
        if (code)
                return code;
        (void)services_stop_lock(setup->units[PART_HOLD], lock);
        code = tool_request(tool, &request, &answer);
        if (code == EXIT_YES && answer.count > 0) {
                request = request_break(lock, answer.rows->token, true, "service start", (uint32_t)getppid());
                code = tool_request(tool, &request, &answer);
        }
        return code > EXIT_NO ? code : follow_start(tool, &view);
}
