#include "waiting.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "lease.h"

#define SILENT_MS 1000
/* The pause between two looks at the holder, which may change, for a person and for the status of a service. */
#define LOOK_MS 1500
#define LOOK_MS_UNWATCHED 5000
/* Nodes hear from their leader several times a second. */
#define NO_LEADER_MS 1000

bool waiting_is_watched(const struct tool *tool)
{
        return !tool->quiet && isatty(STDERR_FILENO);
}

const char *waiting_find_trouble(const struct dlock_answer *answer)
{
        if (answer->outcome != DLOCK_YES && answer->outcome != DLOCK_NO)
                return answer->reason;
        if (answer->leader_age_ms < 0 || answer->leader_age_ms > NO_LEADER_MS)
                return "the cluster has no leader; a majority of its voting nodes must be up";
        return NULL;
}

void waiting_begin(struct waiting *waiting, const struct tool *tool, struct dlock *dlock, const char *lock, int64_t id, bool acquires)
{
        waiting->tool = tool;
        waiting->dlock = dlock;
        waiting->lock = lock;
        waiting->id = (uint64_t)id;
        waiting->acquires = acquires;
        waiting->looked_at = 0;
        waiting->look_ms = waiting_is_watched(tool) ? lease_now_ms() + SILENT_MS : UINT64_MAX;
}

void waiting_tell_holder(const struct tool *tool, const char *lock)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = LOOK_MS };
        struct dlock_answer answer;
        char text[1024];

        if (tool->json || !waiting_is_watched(tool) || dlock_ask(tool->dlock, &request, &answer) < 0 || answer.count == 0)
                return;
        lease_tell_holder(lock, answer.rows, text, sizeof(text));
        (void)tool_fail(0, "%s", text);
}

bool waiting_is_news(struct waiting *waiting, const char *text)
{
        /* That some time has passed is no news. */
        bool is_news = !*waiting->told || strncmp(waiting->told, text, strcspn(text, ",")) != 0;

        (void)snprintf(waiting->told, sizeof(waiting->told), "%s", text);
        return is_news;
}

static void tell(struct waiting *waiting, const char *text)
{
        if (waiting_is_news(waiting, text) && !waiting->tool->quiet)
                (void)tool_fail(0, "waiting: %s", text);
}

/* Asks for one lock after the other, until one is not free. */
static void look_at(struct waiting *waiting, size_t number)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = tool_lock_of(waiting->tool, waiting->lock, number), .timeout_ms = SILENT_MS };

        waiting->looked_at = number;
        if (request.lock && dlock_submit(waiting->dlock, &request) >= 0)
                (void)dlock_process(waiting->dlock);
}

static void hear(struct waiting *waiting, const struct dlock_answer *answer)
{
        const char *trouble = waiting_is_watched(waiting->tool) ? waiting_find_trouble(answer) : NULL;
        char text[1024], words[80];

        if (trouble) {
                tell(waiting, trouble);
        } else if (!waiting->acquires) {
                return;
        } else if (answer->count > 0) {
                lease_tell_holder(answer->lock, answer->rows, text, sizeof(text));
                tell(waiting, text);
        } else if (answer->free_in_ms > 0) {
                (void)snprintf(text, sizeof(text), "%s cannot be acquired yet, %s", answer->lock, tool_free(answer, words));
                tell(waiting, text);
        } else {
                look_at(waiting, waiting->looked_at + 1);
        }
}

bool waiting_take(struct waiting *waiting, const struct dlock_answer *answer)
{
        if (answer->id == waiting->id)
                return true;
        if (waiting->look_ms != UINT64_MAX && answer->operation == DLOCK_OP_SHOW)
                hear(waiting, answer);
        return false;
}

int waiting_go_on(struct waiting *waiting)
{
        const char *reason = dlock_get_wait_reason(waiting->dlock, waiting->id);
        uint64_t now_ms = lease_now_ms();
        int timeout;

        if (*reason)
                tell(waiting, reason);
        if (now_ms >= waiting->look_ms) {
                waiting->look_ms = now_ms + (waiting_is_watched(waiting->tool) ? LOOK_MS : LOOK_MS_UNWATCHED);
                if (!*reason)
                        look_at(waiting, 0);
        }
        timeout = dlock_get_timeout(waiting->dlock);
        return waiting->look_ms == UINT64_MAX || (timeout >= 0 && (uint64_t)timeout < waiting->look_ms - now_ms) ? timeout : (int)(waiting->look_ms - now_ms);
}

int waiting_ask(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        static struct waiting waiting;       /* a command may ask several times, and tells a reason once */
        int64_t id = dlock_submit(tool->dlock, request);

        if (id < 0)
                return (int)id;
        /* An answer about any lock tells how the cluster is. */
        waiting_begin(&waiting, tool, tool->dlock, "any", id, false);
        for (;;) {
                struct pollfd ready = { .fd = dlock_get_fd(tool->dlock), .events = POLLIN };
                int r = dlock_process(tool->dlock);

                if (r < 0)
                        return r;
                while (dlock_next(tool->dlock, ret_answer) > 0)
                        if (waiting_take(&waiting, ret_answer))
                                return 0;
                (void)poll(&ready, 1, waiting_go_on(&waiting));
        }
}
