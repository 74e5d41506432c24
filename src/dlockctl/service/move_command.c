/* move_command.c - dlockctl service move UNIT [HOST]: chooses the two hosts of a move, or says why there can be none.
 *
 * A service runs on the "holder" of its lock. Its other hosts are "waiters", in the list "next", and only a waiter can
 * get it. Without HOST, the first one does. A struct view has the last reading of both lists, and view_read() updates
 * its struct service in place.
 *
 * Each refusal exits with a message, before anything has changed. move.h then makes the move. */
#include <poll.h>

#include "base/os/clock.h"
#include "dlockctl/host/shell.h"
#include "move.h"
#include "prefer.h"
#include "report/service_words.h"
#include "report/words.h"
#include "service.h"
#include "stop_locks.h"

/* A host that has just given the service up needs a second to wait for it again. */
#define REQUEUE_MS 3000

/* --- choosing the hosts --- */

/* A barred waiter passes the lock on. It is chosen only if all are barred, so that the refusal can name it. */
static const struct service_host *choose_first_waiter(const struct service_hosts *waiters)
{
        for (size_t i = 0; i < waiters->count; i++)
                if (!service_state_is_barred(&waiters->all[i].state))
                        return &waiters->all[i];
        return service_first_host(waiters);
}

/* Returns the waiter on the named host, or the first waiter if host is NULL. Returns NULL if none appears in time. */
static const struct service_host *wait_for_waiter(const struct tool *tool, struct view *view, const char *host,
                                                  uint64_t deadline_ms)
{
        const struct service_hosts *waiters = &view_service(view)->next;

        for (;;) {
                const struct service_host *waiter =
                        host ? service_find_host(waiters, host) : choose_first_waiter(waiters);
                const bool can_take = waiter && !service_state_is_barred(&waiter->state);

                if (can_take || clock_boottime_ms() >= deadline_ms)
                        return waiter;
                (void)poll(NULL, 0, SERVICE_POLL_MS);
                tool_require(view_read(tool, view));
        }
}

static _Noreturn void refuse_host(const struct view *view, const char *host)
{
        const struct service *service = view_service(view);
        char *others = "";

        for (size_t i = 0; i < service->next.count; i++)
                phrase_add(&others, "%s%s", i > 0 ? ", " : "", service->next.all[i].name);
        if (host && service_find_host(&view->services->drained, host))
                tool_die(EXIT_NO, "%s is drained: run \"dlockctl undrain\" there first", host);
        if (host && others[0] != '\0')
                tool_die(EXIT_NO, "%s does not wait for %s: expected one of %s", host, service->name, others);
        tool_die(EXIT_NO, "no other host waits for %s: run \"dlockctl service add %s\" on one", service->name,
                 words_quote(service->name));
}

/* Returns the waiter that is to get the service. Exits with a message if the service cannot move there. */
static const struct service_host *choose_destination(const struct tool *tool, struct view *view, const char *host,
                                                     uint64_t begin_ms)
{
        const struct service *service = view_service(view);
        const struct service_host *to = wait_for_waiter(tool, view, host, begin_ms + REQUEUE_MS);

        if (service->holders.count == 0)
                tool_die(EXIT_NO, "%s runs nowhere: \"dlockctl status --problems\" says why", service->name);
        if (!to)
                refuse_host(view, host);
        if (service_state_is_barred(&to->state))
                tool_die(EXIT_NO, "%s cannot take %s, because it lacks %s. %s", to->name, service->name,
                         to->state.faults[FAULT_LACKED], service_advise_repair(to->state.faults[FAULT_LACKED]));
        if (to->state.fitness == FITNESS_FAILS)
                tool_die(EXIT_NO,
                         "%s cannot take %s, because its check fails: \"journalctl -u dlock-check@%s\" there says why",
                         to->name, service->name, words_quote(service->name));
        if (service->blocked)
                tool_die(EXIT_NO, "%s cannot move, because another client waits first: \"dlockctl show %s\" names it",
                         service->name, words_quote(service->lock));
        return to;
}

/* Of several holders, the one on this host is moved. */
static const struct service_host *choose_source(const struct view *view)
{
        const struct service_hosts *holders = &view_service(view)->holders;
        const struct service_host *here = view_find_here(view, holders);

        return here ? here : service_first_host(holders);
}

/* --- the command --- */

void service_move(struct tool *tool, char **operands)
{
        const struct service_options *options = tool->options;
        const struct setup setup = setup_find(operands[0]);
        const char *host = operands[1];
        const uint64_t begin_ms = clock_boottime_ms();
        struct view view;

        /* With --when-due, the command keeps running, and brings the service back to this preferred host. */
        if (options->when_due && host)
                tool_die(EXIT_USAGE, "--when-due takes no host, because it moves the service to this one");
        if (options->when_due)
                preference_follow(tool, &setup); /* never returns */

        const struct service *service = view_open_known(tool, &setup, &view);
        const struct stop stop = stop_read(tool, &setup);

        stop_refuse_pause(&setup, &stop);
        if (stop.kind == STOP_ALL_HOSTS)
                tool_die(EXIT_NO, "%s is stopped: run \"dlockctl service start %s\" first", setup.name,
                         words_quote(setup.name));

        const struct service_host *there = host ? service_find_host(&service->holders, host) : NULL;

        /* The named host has the service already. */
        if (there)
                tool_exit(arrival_tell(tool, setup.name, there, begin_ms, /* problem= */ NULL, /* changed= */ NULL));

        const struct service_host *to = choose_destination(tool, &view, host, begin_ms);
        const struct move move = {
                .tool = tool,
                .view = &view,
                .from = *choose_source(&view),
                .to = *to,
                .begin_ms = begin_ms,
                .accepts_any_host = !host,
        };

        /* The stop kills the processes on the service's disks. On a terminal, refuse if the user's shell is one. */
        shell_check_disks(setup.name);
        tool_exit(move_carry_out(&move));
}
