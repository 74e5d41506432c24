/* waiting.c - waits for the answer to a request, and prints why it takes long. Begin with waiting_for().
 *
 * During the wait, it sends DLOCK_OP_SHOW on the same handle, each time that look_at_ms has come. The answer names the
 * holder, or shows that the cluster has no leader. explain_wait() prints that reason if it is new.
 *
 * What is printed depends on who waits:
 *
 * - A person at a terminal (waiting_is_watched) gets both kinds of reason, after a second.
 * - A hold unit, or a job that may take over and is not run by cron, gets the holder at once (tells_at_once).
 * - Any other script gets the holder only if it waits by mistake (is_mistake). */
#include "waiting.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/os/tree.h"
#include "callers.h"
#include "dlockctl/lost_holder.h"
#include "dlockctl/user_text.h"
#include "lease.h"

#define NEVER UINT64_MAX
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

        if (tool->json || !waiting_is_watched(tool) || dlock_ask(tool->dlock, &request, &answer) < 0 ||
            answer.count == 0)
                return;
        USER_TEXT_LEND(tool->dlock);
        lease_tell_holder(lock, answer.rows, 0, text, sizeof(text));
        tool_warn("%s", text);
}

bool waiting_update_reason(struct waiting *waiting, const char *text)
{
        /* The time of the hold follows the first comma, and changes at each look. */
        size_t stable_length = strcspn(text, ",");
        bool is_news = !*waiting->last_reason || strncmp(waiting->last_reason, text, stable_length) != 0;

        (void)snprintf(waiting->last_reason, sizeof(waiting->last_reason), "%s", text);
        return is_news;
}

static void print_if_new(struct waiting *waiting, const char *text)
{
        if (waiting_update_reason(waiting, text) && !waiting->tool->quiet && !lease_is_silent(waiting->terms))
                tool_warn("waiting: %s", text);
}

static void print_if_host_is_gone(struct waiting *waiting, const struct dlock_row *hold)
{
        bool may_tell = waiting_is_watched(waiting->tool) && waiting->lost_token != hold->token;
        const char *loss = may_tell ? lost_holder_describe(hold) : NULL;

        if (!loss)
                return;
        waiting->lost_token = hold->token;
        tool_warn("%s: %s", hold->lock, loss);
}

/* The holder is another run of this job, or this run, whose grant is on its way. */
static void print_other_run(struct waiting *waiting, const struct dlock_row *row)
{
        bool is_this_run = strcmp(row->owner, dlock_get_client(waiting->dlock)) == 0;

        if (!is_this_run && waiting_update_reason(waiting, row->owner) && !waiting->tool->quiet)
                tool_warn("%s: %s runs it for %s; waiting", row->lock, row->host, words_duration(row->held_ms));
}

/* Asks for one lock after the other, until one is not free. */
static void ask_for_holder(struct waiting *waiting, size_t index)
{
        const char *lock = terms_lock_of(waiting->terms, waiting->lock, index);
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = SILENT_MS };

        waiting->lock_index = index;
        if (lock && dlock_submit(waiting->dlock, &request) >= 0)
                (void)dlock_process(waiting->dlock);
}

/* Prints what blocks the lock. If nothing does, it asks for the next lock. */
static void explain_lock(struct waiting *waiting, const struct dlock_answer *answer, const char *advice)
{
        char text[WAITING_TEXT_BYTES], words[80];

        if (answer->count > 0 && waiting->terms->until_success && lease_is_of_job(answer->owner)) {
                print_other_run(waiting, answer->rows);
        } else if (answer->count > 0) {
                USER_TEXT_LEND(waiting->dlock);

                lease_tell_holder(answer->lock, answer->rows, waiting->terms->slots, text, sizeof(text));
                print_if_new(waiting, phrase("%s%s", text, advice));
                print_if_host_is_gone(waiting, answer->rows);
        } else if (answer->free_in_ms > 0) {
                print_if_new(waiting, phrase("%s cannot be acquired yet, %s", answer->lock, tool_free(answer, words)));
        } else {
                ask_for_holder(waiting, waiting->lock_index + 1);
        }
}

/* There are two mistakes: a calling script has acquired the lock itself, or the holders have other --slots. */
static bool is_mistake(const struct waiting *waiting, const struct dlock_row *holder, bool is_own_lock)
{
        char difference[LEASE_SLOTS_BYTES];

        if (is_own_lock && tree_is_below(getpid(), (pid_t)holder->pid))
                return true;
        return *lease_compare_slots(waiting->terms->slots, holder->slots, difference) != 0;
}

static void explain_wait(struct waiting *waiting, const struct dlock_answer *answer)
{
        PHRASE_SCOPE;
        const char *own_lock_advice = callers_advise_holder(waiting->tool, answer);
        const char *trouble = waiting_is_watched(waiting->tool) ? waiting_find_trouble(answer) : NULL;
        bool waits_by_mistake = answer->count > 0 && is_mistake(waiting, answer->rows, *own_lock_advice != 0);
        bool names_holder = waiting_is_watched(waiting->tool) || waiting->tells_at_once || waits_by_mistake;

        /* If no node were running, the request itself would have failed. As it still waits, a node may be starting. */
        if (trouble && answer->outcome == DLOCK_UNREACHABLE)
                print_if_new(waiting, "no node has answered yet, for example because the cluster starts");
        else if (trouble)
                print_if_new(waiting, trouble);
        else if (names_holder && waiting->queues)
                explain_lock(waiting, answer, own_lock_advice);
        else if (!names_holder && waiting->terms->slots <= 1)
                waiting->look_at_ms = NEVER; /* the script does not wait for itself, so one look was enough */
}

/* If the library knows what delays the request, this prints that. Otherwise it asks a node from time to time. */
static void look_for_reason(struct waiting *waiting, uint64_t now_ms)
{
        const char *known_reason = dlock_get_wait_reason(waiting->dlock, waiting->id);

        if (*known_reason)
                print_if_new(waiting, known_reason);
        if (now_ms < waiting->look_at_ms)
                return;
        waiting->look_at_ms = now_ms + (waiting_is_watched(waiting->tool) ? SHOW_MS : SHOW_MS_NO_TERMINAL);
        if (!*known_reason)
                ask_for_holder(waiting, 0);
}

/* Returns the time until the library has work or the next look is due. -1 means no limit. */
static int find_timeout_ms(const struct waiting *waiting, uint64_t now_ms)
{
        int library_ms = dlock_get_timeout(waiting->dlock);
        uint64_t look_ms = waiting->look_at_ms - now_ms;

        if (waiting->look_at_ms == NEVER)
                return library_ms;
        return library_ms >= 0 && (uint64_t)library_ms < look_ms ? library_ms : (int)look_ms;
}

int waiting_for(struct waiting *waiting, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        struct pollfd ready = { .fd = dlock_get_fd(waiting->dlock), .events = POLLIN };
        int64_t id = dlock_submit(waiting->dlock, request);
        int r = id < 0 ? (int)id : 0;
        bool looks_for_mistakes = waiting->is_run || waiting->terms->slots > 1;
        uint64_t now_ms;

        waiting->id = (uint64_t)id;
        waiting->queues = request->operation == DLOCK_OP_PREEMPT && request->wait_ms > 0;
        waiting->lock_index = 0;
        waiting->look_at_ms = NEVER;
        if (waiting->tells_at_once)
                waiting->look_at_ms = 0;
        else if (waiting_is_watched(waiting->tool) || (waiting->queues && looks_for_mistakes))
                waiting->look_at_ms = clock_boottime_ms() + SILENT_MS;
        while (r >= 0 && (r = dlock_process(waiting->dlock)) >= 0) {
                while (dlock_next(waiting->dlock, ret_answer) > 0) {
                        if (ret_answer->id == waiting->id)
                                return 0;
                        if (waiting->look_at_ms != NEVER && ret_answer->operation == DLOCK_OP_SHOW)
                                explain_wait(waiting, ret_answer);
                }
                now_ms = clock_boottime_ms();
                look_for_reason(waiting, now_ms);
                if (waiting->pause)
                        r = waiting->pause(waiting, find_timeout_ms(waiting, now_ms));
                else
                        (void)poll(&ready, 1, find_timeout_ms(waiting, now_ms));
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
