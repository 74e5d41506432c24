#include "wait_reason.h"

#include <string.h>
#include <unistd.h>

#include "base/os/tree_process.h"
#include "callers.h"
#include "dlockctl/lost_holder.h"
#include "dlockctl/user_text.h"
#include "lease.h"

bool waiting_update_reason(struct waiting *waiting, const char *text)
{
        /* Only the text before the first comma is compared. In "db is held by ann, for 3 s", the rest changes at each
         * look, although the reason is the same. */
        size_t stable_length = strcspn(text, ",");
        bool is_news = waiting->last_reason[0] == '\0' || strncmp(waiting->last_reason, text, stable_length) != 0;

        (void)snprintf(waiting->last_reason, sizeof(waiting->last_reason), "%s", text);
        return is_news;
}

void wait_reason_print(struct waiting *waiting, const char *text)
{
        const bool is_news = waiting_update_reason(waiting, text);

        /* A scheduled job under cron is silent, because cron would mail each line. */
        if (is_news && !waiting->tool->quiet && !lease_is_silent(waiting->terms))
                tool_warn("waiting: %s", text);
}

/* Tells a person, once for each grant, that the host of the holder is gone. */
static void print_if_host_is_gone(struct waiting *waiting, const struct dlock_row *holder)
{
        if (!waiting_is_watched(waiting->tool) || waiting->lost_token == holder->token)
                return;

        const char *loss = lost_holder_describe(holder);

        if (loss) {
                waiting->lost_token = holder->token;
                tool_warn("%s: %s", holder->lock, loss);
        }
}

/* The holder is a run of the same job. That may be this very run, whose grant is on its way. Any other run is named
 * once. The printed line changes with time, so the client id serves to recognize a repetition. */
static void print_other_run(struct waiting *waiting, const struct dlock_row *row)
{
        bool is_this_run = strcmp(row->owner, dlock_get_client(waiting->dlock)) == 0;

        if (is_this_run)
                return;

        const bool is_news = waiting_update_reason(waiting, row->owner);

        if (is_news && !waiting->tool->quiet)
                tool_warn("%s: %s runs it for %s; waiting", row->lock, row->host, words_duration(row->held_ms));
}

static void print_holder(struct waiting *waiting, const struct dlock_answer *shown, const char *unlock_hint)
{
        USER_TEXT_LEND(waiting->dlock); /* describing the holder may need further requests on this connection */
        char text[WAITING_TEXT_BYTES];

        lease_tell_holder(shown->lock, shown->rows, waiting->terms->slots, text, sizeof(text));
        wait_reason_print(waiting, phrase("%s%s", text, unlock_hint));
        print_if_host_is_gone(waiting, shown->rows);
}

static enum next_look explain_lock(struct waiting *waiting, const struct dlock_answer *shown, const char *unlock_hint)
{
        const bool is_held = shown->count > 0;
        const bool is_in_lock_delay = shown->free_in_ms > 0; /* it was lost, and nobody gets it for a while */
        char delay[80];

        /* A request that is in no queue waits only for the cluster, so the holder does not matter. */
        if (!waiting->queues)
                return LOOK_AGAIN_LATER;
        if (!is_held && !is_in_lock_delay)
                return LOOK_AT_NEXT_LOCK;

        if (!is_held)
                wait_reason_print(waiting,
                                  phrase("%s cannot be acquired yet, %s", shown->lock, tool_free(shown, delay)));
        else if (waiting->terms->until_success && lease_is_of_job(shown->owner))
                print_other_run(waiting, shown->rows);
        else
                print_holder(waiting, shown, unlock_hint);
        return LOOK_AGAIN_LATER;
}

static enum next_look explain_to_person(struct waiting *waiting, const struct dlock_answer *shown,
                                        const char *unlock_hint)
{
        const char *trouble = waiting_find_trouble(shown);

        if (!trouble)
                return explain_lock(waiting, shown, unlock_hint);
        /* If no node were running, the request itself would have failed. As it still waits, a node may be starting. */
        if (shown->outcome == DLOCK_UNREACHABLE)
                trouble = "no node has answered yet, for example because the cluster starts";
        wait_reason_print(waiting, trouble);
        return LOOK_AGAIN_LATER;
}

static enum next_look explain_to_script(struct waiting *waiting, const struct dlock_answer *shown,
                                        const char *unlock_hint)
{
        const bool wants_to_share = waiting->terms->slots > 1;

        if (shown->count > 0) {
                const struct dlock_row *holder = shown->rows;
                const bool is_held_by_this_user = unlock_hint[0] != '\0';
                const bool waits_for_itself = is_held_by_this_user && tree_is_below(getpid(), (pid_t)holder->pid);
                const bool slots_differ = wants_to_share && holder->slots > 1 && holder->slots != waiting->terms->slots;

                if (waits_for_itself || slots_differ)
                        return explain_lock(waiting, shown, unlock_hint);
        }
        /* Later holders matter only for their slots. */
        return wants_to_share ? LOOK_AGAIN_LATER : LOOK_NO_MORE;
}

enum next_look wait_reason_explain(struct waiting *waiting, const struct dlock_answer *shown)
{
        PHRASE_SCOPE; /* frees the temporary strings on return */
        /* If this user has acquired the lock with "dlockctl lock", this says how to release it. Otherwise it is "". */
        const char *unlock_hint = callers_advise_holder(waiting->tool, shown);

        if (waiting_is_watched(waiting->tool))
                return explain_to_person(waiting, shown, unlock_hint);
        if (waiting->tells_at_once)
                return explain_lock(waiting, shown, unlock_hint);
        return explain_to_script(waiting, shown, unlock_hint);
}
