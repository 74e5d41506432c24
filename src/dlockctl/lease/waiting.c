/* waiting.c - begin with waiting_for().
 *
 * From time to time during the wait, it takes a "look": it sends DLOCK_OP_SHOW on the same connection. The answer names
 * the holder, or shows that the cluster has no leader. wait_reason.c prints what follows from it. */
#include "waiting.h"

#include <poll.h>
#include <unistd.h>

#include "callers.h"
#include "dlockctl/user_text.h"
#include "lease.h"
#include "wait_reason.h"

/* A shorter wait needs no explanation. */
#define SILENT_MS 1000
/* The holder may change, so it is read again and again: often for a person, and less often for a service. */
#define SHOW_MS 1500
#define SHOW_MS_NO_TERMINAL 5000
/* Nodes hear from their leader several times a second. */
#define NO_LEADER_MS 1000

bool waiting_is_watched(const struct tool *tool)
{
        return !tool->quiet && isatty(STDERR_FILENO);
}

const char *waiting_find_trouble(const struct dlock_answer *answer)
{
        if (!answer_is_yes_or_no(answer))
                return answer->reason;
        if (answer->leader_age_ms < 0 || answer->leader_age_ms > NO_LEADER_MS)
                return "the cluster has no leader; a majority of its voting nodes must be up";
        return NULL;
}

void waiting_tell_holder(const struct tool *tool, const char *lock)
{
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = SHOW_MS };
        struct dlock_answer answer;
        char text[WAITING_TEXT_BYTES];

        if (tool->json || !waiting_is_watched(tool))
                return;
        if (dlock_ask(tool->dlock, &request, &answer) < 0 || answer.count == 0)
                return;
        USER_TEXT_LEND(tool->dlock); /* describing the holder may need further requests on this connection */
        lease_tell_holder(lock, answer.rows, /* slots= */ 0, text, sizeof(text));
        tool_warn("%s", text);
}

static struct waiting_looks plan_looks(const struct waiting *waiting)
{
        /* A script is told only of two mistakes: a run waits for the script's own lock, or --slots differs from that of
         * the holders. */
        const bool may_be_mistake = waiting->queues && (waiting->is_run || waiting->terms->slots > 1);

        if (waiting->tells_at_once)
                return (struct waiting_looks){ .are_wanted = true, .next_at_ms = 0 };
        if (waiting_is_watched(waiting->tool) || may_be_mistake)
                return (struct waiting_looks){ .are_wanted = true, .next_at_ms = clock_boottime_ms() + SILENT_MS };
        return (struct waiting_looks){ .are_wanted = false };
}

/* Asks about the lock with this index, if there is one, and does not wait for the answer. */
static void send_look(struct waiting *waiting, size_t index)
{
        const char *lock = terms_lock_of(waiting->terms, waiting->lock, index);
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = SILENT_MS };

        waiting->looks.lock_index = index;
        if (lock && dlock_submit(waiting->dlock, &request) >= 0)
                (void)dlock_process(waiting->dlock);
}

/* Whether the look is a reason to search the queue. That blocks, so the cluster must seem to work. */
static bool may_be_behind_writer(const struct waiting *waiting, const struct dlock_answer *shown)
{
        if (!waiting->has_no_limit || waiting->terms->slots <= 1 || waiting_find_trouble(shown))
                return false;
        return shown->count > 0 && shown->rows[0].waiting > 1;
}

/* A reader below a reader would wait forever behind a writer (ADD-ONS.md H7). */
static void give_up_if_caller_blocks(struct waiting *waiting)
{
        if (!callers_block_waiter(waiting->dlock, waiting->lock, waiting->terms->slots))
                return;
        if (dlock_give_up(waiting->dlock, waiting->id) < 0)
                return; /* the answer has come meanwhile */
        callers_warn_of_waiter(waiting->lock);
        waiting->is_blocked_by_caller = true;
        waiting->looks.are_wanted = false;
}

static void handle_look(struct waiting *waiting, const struct dlock_answer *shown)
{
        /* This comes first, because further requests overwrite the answer. */
        const bool searches_queue = may_be_behind_writer(waiting, shown);

        switch (wait_reason_explain(waiting, shown)) {
        case LOOK_AGAIN_LATER:
                break;
        case LOOK_AT_NEXT_LOCK:
                send_look(waiting, waiting->looks.lock_index + 1);
                break;
        case LOOK_NO_MORE:
                waiting->looks.are_wanted = false;
                break;
        }
        if (searches_queue)
                give_up_if_caller_blocks(waiting);
}

/* If the library knows what delays the request, this prints that. Otherwise it asks a node from time to time. */
static void look_for_reason(struct waiting *waiting, uint64_t now_ms)
{
        const char *known_reason = dlock_get_wait_reason(waiting->dlock, waiting->id);

        if (known_reason[0] != '\0')
                wait_reason_print(waiting, known_reason);
        if (!waiting->looks.are_wanted || now_ms < waiting->looks.next_at_ms)
                return;
        waiting->looks.next_at_ms = now_ms + (waiting_is_watched(waiting->tool) ? SHOW_MS : SHOW_MS_NO_TERMINAL);
        if (known_reason[0] == '\0')
                send_look(waiting, /* index= */ 0);
}

/* Returns the time until the library has work or the next look is due. -1 means no limit. */
static int find_timeout_ms(const struct waiting *waiting, uint64_t now_ms)
{
        int library_ms = dlock_get_timeout(waiting->dlock);
        uint64_t look_ms = waiting->looks.next_at_ms - now_ms;

        if (!waiting->looks.are_wanted)
                return library_ms;
        return library_ms >= 0 && (uint64_t)library_ms < look_ms ? library_ms : (int)look_ms;
}

/* Takes the answers that have arrived, up to that of the request itself. Returns true if that is now in *ret_answer. */
static bool read_answers(struct waiting *waiting, struct dlock_answer *ret_answer)
{
        while (dlock_next(waiting->dlock, ret_answer) > 0) {
                if (ret_answer->id == waiting->id)
                        return true;
                if (waiting->looks.are_wanted && ret_answer->operation == DLOCK_OP_SHOW)
                        handle_look(waiting, ret_answer);
        }
        return false;
}

int waiting_send(struct waiting *waiting, const struct dlock_request *request)
{
        const int64_t id = dlock_submit(waiting->dlock, request);

        waiting->id = (uint64_t)id;
        /* DLOCK_OP_PREEMPT is the request that acquires a lock. */
        waiting->queues = request->operation == DLOCK_OP_PREEMPT && request->wait_ms > 0;
        waiting->has_no_limit = request->wait_ms == DLOCK_WAIT_FOREVER;
        waiting->looks = plan_looks(waiting);
        waiting->is_blocked_by_caller = false;
        return id < 0 ? (int)id : 0;
}

struct waiting_progress waiting_advance(struct waiting *waiting, struct dlock_answer *ret_answer)
{
        const int r = dlock_process(waiting->dlock);

        if (r < 0)
                return (struct waiting_progress){ .is_over = true, .error = r };
        if (read_answers(waiting, ret_answer))
                return (struct waiting_progress){ .is_over = true };

        const uint64_t now_ms = clock_boottime_ms();

        look_for_reason(waiting, now_ms);
        return (struct waiting_progress){ .sleep_ms = find_timeout_ms(waiting, now_ms) };
}

int waiting_for(struct waiting *waiting, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        struct pollfd ready = { .fd = dlock_get_fd(waiting->dlock), .events = POLLIN };
        int r = waiting_send(waiting, request);

        while (r >= 0) {
                const struct waiting_progress progress = waiting_advance(waiting, ret_answer);

                if (progress.is_over)
                        return progress.error;
                if (waiting->pause)
                        r = waiting->pause(waiting, progress.sleep_ms);
                else
                        (void)poll(&ready, 1, progress.sleep_ms);
        }
        return r;
}

int waiting_ask(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        /* The state is static, so that a command with several requests prints a reason only once. The name of the lock
         * does not matter, because each answer to SHOW tells whether there is a leader. */
        static const struct terms none;
        static struct waiting waiting = { .terms = &none, .lock = "any" };

        waiting.tool = tool;
        waiting.dlock = tool->dlock;
        return waiting_for(&waiting, request, ret_answer);
}
