/* stop_hosts.c - remembers which hosts have a stopped service, so that the stop can end when all have removed it.
 *
 * The holds of a stopped service are in no queue. So "service stop" acquires a lock for each host that it sees, and
 * "service remove" breaks that of its own host. A stop whose hosts are not all known has no such locks. Only
 * "service start" ends it, because a forgotten host would start the service (V11). */
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "report/members.h"
#include "report/requests.h"
#include "service.h"

static const char *name_lock(const struct setup *setup, const char *host)
{
        return phrase(RULE_STOPPED_ON "%s/%s", setup->name, host);
}

static bool ask(const struct tool *tool, struct dlock_request request, struct dlock_answer *ret_answer)
{
        return dlock_ask(tool->dlock, &request, ret_answer) >= 0 &&
               (ret_answer->outcome == DLOCK_YES || ret_answer->outcome == DLOCK_NO);
}

/* True: the lock is free now. */
static bool break_lock(const struct tool *tool, const char *lock, const char *reason)
{
        struct dlock_answer answer;

        return ask(tool, (struct dlock_request){ .operation = DLOCK_OP_SHOW, .lock = lock, .consistent = true },
                   &answer) &&
               (answer.count == 0 ||
                ask(tool, request_break(lock, answer.rows->token, true, reason, (uint32_t)getppid()), &answer));
}

/* Returns the lock of one of the hosts. "": there is none. NULL: the cluster does not answer. */
static const char *find_lock(const struct tool *tool, const struct setup *setup)
{
        const struct dlock_request list = { .operation = DLOCK_OP_LIST,
                                            .lock = name_lock(setup, ""),
                                            .consistent = true };
        struct dlock_answer answer;

        if (!ask(tool, list, &answer))
                return NULL;
        return phrase("%s", answer.count > 0 ? answer.rows->lock : "");
}

static bool add_host(const struct tool *tool, const struct setup *setup, const char *host)
{
        const struct dlock_request preempt = { .operation = DLOCK_OP_PREEMPT, .lock = name_lock(setup, host) };

        return ask(tool, preempt, &(struct dlock_answer){ .count = 0 });
}

static bool add_hosts(const struct tool *tool, const struct setup *setup, const struct service_hosts *hosts)
{
        for (size_t i = 0; i < hosts->count; i++)
                if (!add_host(tool, setup, hosts->all[i].name))
                        return false;
        return true;
}

void stop_hosts_forget(const struct tool *tool, const struct setup *setup)
{
        const char *lock;

        while ((lock = find_lock(tool, setup)) && *lock && break_lock(tool, lock, "service start")) {
        }
}

/* The hosts that may be in no queue although they have the service: those that are down, and those that are returning
 * after a move. The latter are waited for, unless there are none. */
static bool sees_all_hosts(const struct tool *tool, struct view *view)
{
        _cleanup_members_ struct members *members = members_ask(tool->dlock);
        const struct service *service = view->services->all;
        size_t hosts = 0;

        for (size_t i = 0; members && i < members->count; i++) {
                if (!members->all[i].witness && strcmp(members->all[i].state, "connected") != 0)
                        return false;
                hosts += !members->all[i].witness;
        }
        for (int looks = 0; looks < SERVICE_RETURN_MS / SERVICE_POLL_MS && service->holders.count > 0 &&
                            service->holders.all->held_ms < SERVICE_RETURN_MS &&
                            service->holders.count + service->next.count + view->services->drained.count < hosts;
             looks++) {
                (void)poll(NULL, 0, SERVICE_POLL_MS);
                tool_require(view_read(tool, view));
        }
        return members && service->holders.count > 0;
}

void stop_hosts_note(const struct tool *tool, const struct setup *setup, struct view *view)
{
        const struct service *service = view->services->all;

        if (!sees_all_hosts(tool, view) || !add_hosts(tool, setup, &service->holders) ||
            !add_hosts(tool, setup, &service->next) || !add_hosts(tool, setup, &view->services->drained))
                stop_hosts_forget(tool, setup);
}

void stop_hosts_join(const struct tool *tool, const struct setup *setup, const char *host)
{
        const char *other = find_lock(tool, setup);

        if (!other || (*other && !add_host(tool, setup, host)))
                tool_die(EXIT_UNKNOWN, "nothing was changed: the cluster has not recorded that this host has %s",
                         setup->name);
}

const char *stop_hosts_leave(const struct tool *tool, const struct setup *setup, const char *host)
{
        const char *left = find_lock(tool, setup);

        if (left && *left && break_lock(tool, name_lock(setup, host), "service remove")) {
                left = find_lock(tool, setup);
                if (left && !*left && break_lock(tool, setup->stop_lock, "service remove"))
                        return " No other host has it, so it is no longer listed as stopped.";
        }
        if (left && *left)
                return phrase(" It stays listed as stopped until %s removes it too.", strrchr(left, '/') + 1);
        return phrase(" It stays listed as stopped. When no host has it any more, run \"dlockctl service start %s\".",
                      setup->name);
}
