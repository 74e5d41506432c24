/* waiting.c - waits for the answer to a request, and prints why it takes long. Begin with waiting_for().
 *
 * From time to time during the wait, it takes a "look": it sends DLOCK_OP_SHOW on the same handle. The answer names the
 * holder, or shows that the cluster has no leader. explain_wait() gets that answer, and knows three audiences:
 *
 * - A person at a terminal is told of the holder and of trouble in the cluster.
 * - The log of a hold unit, or of a job that may repeat a failed run, gets only the holder (waiting->tells_at_once).
 * - Any other script is told of the holder only if it has made one of two mistakes. Either it has acquired the lock
 *   itself with "dlockctl lock", or it wants to share the lock, but gives other --slots than the holders.
 *
 * A reason is printed only when it changes, and never with --quiet. */
#include "waiting.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/os/tree.h"
#include "callers.h"
#include "dlockctl/lost_holder.h"
#include "dlockctl/user_text.h"
#include "lease.h"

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
        /* Only the text before the first comma is compared. In "db is held by ann, for 3 s", the rest changes at each
         * look, although the reason is the same. */
        size_t stable_length = strcspn(text, ",");
        bool is_news = !*waiting->last_reason || strncmp(waiting->last_reason, text, stable_length) != 0;

        (void)snprintf(waiting->last_reason, sizeof(waiting->last_reason), "%s", text);
        return is_news;
}

/* lease_is_silent() is true for a scheduled job under cron, which would mail each line. */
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

/* The holder is a run of the same job. That may be this very run, whose grant is on its way. Any other run is named
 * once. The printed line changes with time, so the client id serves to recognize a repetition. */
static void print_other_run(struct waiting *waiting, const struct dlock_row *row)
{
        bool is_this_run = strcmp(row->owner, dlock_get_client(waiting->dlock)) == 0;

        if (!is_this_run && waiting_update_reason(waiting, row->owner) && !waiting->tool->quiet)
                tool_warn("%s: %s runs it for %s; waiting", row->lock, row->host, words_duration(row->held_ms));
}

/* A request can be for several locks. This asks about the one with this index, if there is one, and does not wait. */
static void ask_for_holder(struct waiting *waiting, size_t index)
{
        const char *lock = terms_lock_of(waiting->terms, waiting->lock, index);
        const struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = lock, .timeout_ms = SILENT_MS };

        waiting->lock_index = index;
        if (lock && dlock_submit(waiting->dlock, &request) >= 0)
                (void)dlock_process(waiting->dlock);
}

/* Prints who holds the lock, followed by unlock_hint, or how long its lock-delay lasts. If the lock is free, another
 * lock of the request must be the cause, so this asks about the next one. */
static void explain_lock(struct waiting *waiting, const struct dlock_answer *answer, const char *unlock_hint)
{
        char text[WAITING_TEXT_BYTES], words[80];

        if (!waiting->queues)
                return; /* the request waits only for the cluster, so the holder does not matter */
        if (answer->count > 0 && waiting->terms->until_success && lease_is_of_job(answer->owner)) {
                print_other_run(waiting, answer->rows);
        } else if (answer->count > 0) {
                USER_TEXT_LEND(waiting->dlock); /* describing the holder may need further requests on this handle */

                lease_tell_holder(answer->lock, answer->rows, waiting->terms->slots, text, sizeof(text));
                print_if_new(waiting, phrase("%s%s", text, unlock_hint));
                print_if_host_is_gone(waiting, answer->rows);
        } else if (answer->free_in_ms > 0) {
                print_if_new(waiting, phrase("%s cannot be acquired yet, %s", answer->lock, tool_free(answer, words)));
        } else {
                ask_for_holder(waiting, waiting->lock_index + 1);
        }
}

/* Names the holder only if the script waits for its own hold, or cannot share the lock because of its --slots. */
static void explain_to_script(struct waiting *waiting, const struct dlock_answer *answer, const char *unlock_hint)
{
        const struct dlock_row *holder = answer->count > 0 ? answer->rows : NULL;
        const bool is_held_by_this_user = holder && *unlock_hint; /* only that user gets a hint */
        const bool waits_for_itself = is_held_by_this_user && tree_is_below(getpid(), (pid_t)holder->pid);
        const bool wants_to_share = waiting->terms->slots > 1;
        const bool slots_differ = holder && holder->slots > 1 && holder->slots != waiting->terms->slots;

        if (waits_for_itself || (wants_to_share && slots_differ))
                explain_lock(waiting, answer, unlock_hint);
        else if (!wants_to_share)
                waiting->wants_looks = false; /* later holders matter only for their slots */
}

static void explain_wait(struct waiting *waiting, const struct dlock_answer *answer)
{
        PHRASE_SCOPE;
        /* If this user has acquired the lock with "dlockctl lock", the hint says how to release it. Otherwise it is
         * empty. */
        const char *unlock_hint = callers_advise_holder(waiting->tool, answer);
        const bool is_for_person = waiting_is_watched(waiting->tool);
        const char *trouble = is_for_person ? waiting_find_trouble(answer) : NULL;

        /* If no node were running, the request itself would have failed. As it still waits, a node may be starting. */
        if (trouble && answer->outcome == DLOCK_UNREACHABLE)
                print_if_new(waiting, "no node has answered yet, for example because the cluster starts");
        else if (trouble)
                print_if_new(waiting, trouble);
        else if (is_for_person || waiting->tells_at_once)
                explain_lock(waiting, answer, unlock_hint);
        else
                explain_to_script(waiting, answer, unlock_hint);
}

/* If the library knows what delays the request, this prints that. Otherwise it asks a node from time to time. */
static void look_for_reason(struct waiting *waiting, uint64_t now_ms)
{
        const char *known_reason = dlock_get_wait_reason(waiting->dlock, waiting->id);

        if (*known_reason)
                print_if_new(waiting, known_reason);
        if (!waiting->wants_looks || now_ms < waiting->look_at_ms)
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

        if (!waiting->wants_looks)
                return library_ms;
        return library_ms >= 0 && (uint64_t)library_ms < look_ms ? library_ms : (int)look_ms;
}

int waiting_for(struct waiting *waiting, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        struct pollfd ready = { .fd = dlock_get_fd(waiting->dlock), .events = POLLIN };
        int64_t id = dlock_submit(waiting->dlock, request);
        int r = id < 0 ? (int)id : 0;
        /* A script needs looks only if it may have made one of the two mistakes. */
        const bool may_be_mistake = waiting->is_run || waiting->terms->slots > 1;

        waiting->id = (uint64_t)id;
        waiting->queues = request->operation == DLOCK_OP_PREEMPT && request->wait_ms > 0;
        waiting->lock_index = 0;
        waiting->wants_looks =
                waiting->tells_at_once || waiting_is_watched(waiting->tool) || (waiting->queues && may_be_mistake);
        if (waiting->wants_looks)
                waiting->look_at_ms = waiting->tells_at_once ? 0 : clock_boottime_ms() + SILENT_MS;

        while (r >= 0 && (r = dlock_process(waiting->dlock)) >= 0) {
                while (dlock_next(waiting->dlock, ret_answer) > 0) {
                        if (ret_answer->id == waiting->id)
                                return 0;
                        if (waiting->wants_looks && ret_answer->operation == DLOCK_OP_SHOW)
                                explain_wait(waiting, ret_answer);
                }

                const uint64_t now_ms = clock_boottime_ms();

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
