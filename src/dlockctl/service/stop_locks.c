/* stop_locks.c - acquires, reads and breaks the locks of a stopped service.
 *
 * DLOCK_OP_PREEMPT acquires a lock if it is free. It never displaces a holder. */
#include "stop_locks.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "report/requests.h"
#include "dlockctl/lease/waiting.h"
#include "report/service_pause.h"
#include "report/words.h"

/* "start" waits until the stop has lasted this long, so that even a hold unit that is restarting has seen it. Only a
 * host that has seen the stop lets the last holder take the service back first. */
#define STOP_MS_MIN 3000

/* Returns true for a yes, and false for a no. Any other result of the request exits with a message. */
static bool ask_or_exit(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        return tool_is_yes(tool_request(tool, request, ret_answer));
}

static void break_if_held(const struct tool *tool, const char *lock, const char *reason)
{
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = lock, .consistent = true };
        struct dlock_answer answer;

        if (!ask_or_exit(tool, &show, &answer) || answer.count == 0)
                return;

        /* The history names the process that has run this command. */
        const uint32_t caller = (uint32_t)getppid();
        const struct dlock_request request = request_break(lock, answer.rows[0].token, /* now= */ true, reason, caller);
        (void)ask_or_exit(tool, &request, &answer);
}

/* --- the stop lock --- */

struct stop stop_read(const struct tool *tool, const struct setup *setup)
{
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = setup->stop_lock, .consistent = true };
        struct dlock_answer answer;
        struct stop stop = { .kind = STOP_NONE };

        if (dlock_ask(tool->dlock, &show, &answer) >= 0 && answer.count > 0 && services_is_stop(answer.rows))
                stop.kind = service_pause_parse(dlock_answer_state(&answer, 0), &stop.paused_on) ? STOP_PAUSE
                                                                                                 : STOP_ALL_HOSTS;
        return stop;
}

bool service_is_stopped(const struct tool *tool, const struct setup *setup)
{
        return stop_read(tool, setup).kind == STOP_ALL_HOSTS;
}

void stop_refuse_pause(const struct setup *setup, const struct stop *stop)
{
        if (stop->kind == STOP_PAUSE)
                tool_die(EXIT_NO, "%s is paused on %s: when the work there is done, run \"dlockctl service resume %s\"",
                         setup->name, stop->paused_on.name, words_quote(setup->name));
}

void stop_begin(const struct tool *tool, const struct setup *setup, const char *reason, const char *state)
{
        const struct dlock_request preempt = {
                .operation = DLOCK_OP_PREEMPT, .lock = setup->stop_lock, .note = reason, .state = state
        };
        struct dlock_answer answer;

        /* A no means that somebody else has just stopped the service. */
        (void)ask_or_exit(tool, &preempt, &answer);
}

void stop_end(const struct tool *tool, const struct setup *setup, const char *command)
{
        const struct dlock_request show = { .operation = DLOCK_OP_SHOW, .lock = setup->stop_lock };
        struct dlock_answer answer;
        const bool is_held = ask_or_exit(tool, &show, &answer) && answer.count > 0;

        if (is_held && answer.rows[0].held_ms < STOP_MS_MIN)
                (void)poll(NULL, 0, (int)(STOP_MS_MIN - answer.rows[0].held_ms));
        break_if_held(tool, setup->stop_lock, command);
        stop_forget_hosts(tool, setup);
}

/* --- the hosts of a stopped service --- */

static const char *lock_of_host(const struct setup *setup, const char *host)
{
        return phrase(RULE_STOPPED_ON "%s/%s", setup->name, host);
}

/* Returns one of the hosts, or NULL. */
static const char *find_recorded_host(const struct tool *tool, const struct setup *setup)
{
        const char *prefix = lock_of_host(setup, "");
        const struct dlock_request list = { .operation = DLOCK_OP_LIST, .lock = prefix, .consistent = true };
        struct dlock_answer answer;

        (void)ask_or_exit(tool, &list, &answer);
        if (answer.count == 0)
                return NULL;
        return phrase("%s", answer.rows[0].lock + strlen(prefix));
}

void stop_forget_hosts(const struct tool *tool, const struct setup *setup)
{
        for (;;) {
                const char *host = find_recorded_host(tool, setup);

                if (!host)
                        return;
                break_if_held(tool, lock_of_host(setup, host), "service start");
        }
}

/* Returns false if the request fails. A no is fine: the host is recorded already. */
static bool record_host(const struct tool *tool, const struct setup *setup, const char *host)
{
        const struct dlock_request preempt = { .operation = DLOCK_OP_PREEMPT, .lock = lock_of_host(setup, host) };
        struct dlock_answer answer;

        return dlock_ask(tool->dlock, &preempt, &answer) >= 0 && answer_is_yes_or_no(&answer);
}

static bool record_each(const struct tool *tool, const struct setup *setup, const struct service_hosts *hosts)
{
        for (size_t i = 0; i < hosts->count; i++)
                if (!record_host(tool, setup, hosts->all[i].name))
                        return false;
        return true;
}

bool stop_record_hosts(const struct tool *tool, const struct setup *setup, const struct view *view)
{
        const struct service *service = view_service(view);

        return record_each(tool, setup, &service->holders) && record_each(tool, setup, &service->next) &&
               record_each(tool, setup, &view->services->drained);
}

void stop_add_host(const struct tool *tool, const struct setup *setup, const char *host)
{
        if (find_recorded_host(tool, setup) && !record_host(tool, setup, host))
                tool_die(EXIT_UNKNOWN, "nothing was changed: the cluster has not recorded that this host has %s",
                         setup->name);
}

const char *stop_describe_rest(const struct setup *setup)
{
        return phrase(" It stays listed as stopped. When no host has it any more, run \"dlockctl service start %s\".",
                      words_quote(setup->name));
}

struct stop_farewell stop_drop_host(const struct tool *tool, const struct setup *setup, const char *host)
{
        if (!find_recorded_host(tool, setup))
                return (struct stop_farewell){ .sentence = stop_describe_rest(setup) };
        break_if_held(tool, lock_of_host(setup, host), "service remove");

        const char *other = find_recorded_host(tool, setup);

        if (other)
                return (struct stop_farewell){ .sentence = phrase(
                                                       " It stays listed as stopped until %s removes it too.", other) };
        break_if_held(tool, setup->stop_lock, "service remove");
        return (struct stop_farewell){ .was_last_host = true,
                                       .sentence = " No other host has it, so it is no longer listed as stopped." };
}
