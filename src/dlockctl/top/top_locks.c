#include "top_locks.h"

#include <limits.h>
#include <string.h>

#include "report/requests.h"

#define ALL_LOCKS NULL

struct top_locks top_locks_make(struct top_server *server, bool skips_ordinary)
{
        return (struct top_locks){ .skips_ordinary = skips_ordinary, .server = server, .waited.by_waiters = true };
}

static void forget_holds_unseen_since(struct top_locks *locks, const char *lock, unsigned round)
{
        top_rank_forget(&locks->waited, lock, round);
        top_rank_forget(&locks->oldest, lock, round);
}

void top_locks_free(struct top_locks *locks)
{
        forget_holds_unseen_since(locks, ALL_LOCKS, UINT_MAX); /* that round never comes, so all are dropped */
}

static bool is_within_pass(const struct top_locks *locks)
{
        return locks->after[0] != '\0';
}

/* --- questions --- */

static void ask_page(struct top_locks *locks)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_LIST,
                .after = locks->after,
                .after_token = locks->after_token,
                .only_notable = locks->skips_ordinary && is_within_pass(locks),
        };

        locks->pages_left--;
        locks->page_id = top_server_ask(locks->server, request);
}

static void ask_lock(struct top_server *server, const char *lock)
{
        (void)top_server_ask(server, (struct dlock_request){ .operation = DLOCK_OP_SHOW, .lock = lock });
}

static bool has_lock(const struct top_ranking *ranking, const char *lock)
{
        for (size_t i = 0; i < ranking->count; i++)
                if (strcmp(ranking->holds[i]->row.lock, lock) == 0)
                        return true;
        return false;
}

static void ask_shown_locks(const struct top_locks *locks)
{
        for (size_t i = 0; i < locks->waited.count; i++)
                ask_lock(locks->server, locks->waited.holds[i]->row.lock);
        for (size_t i = 0; i < locks->oldest.count; i++) {
                const char *lock = locks->oldest.holds[i]->row.lock;

                if (!has_lock(&locks->waited, lock))
                        ask_lock(locks->server, lock);
        }
}

void top_locks_begin_round(struct top_locks *locks, unsigned round, unsigned pages_max)
{
        locks->pages_left = pages_max;
        ask_page(locks);
        if (is_within_pass(locks)) {
                ask_shown_locks(locks);
                (void)top_server_ask(locks->server, request_list_waited());
        } else {
                locks->holds_read = 0;
                locks->pass_round = round;
        }
}

/* --- answers --- */

static void set_position(struct top_locks *locks, const char *after, uint64_t after_token)
{
        (void)snprintf(locks->after, sizeof(locks->after), "%s", after);
        locks->after_token = after_token;
}

static void advance_pass(struct top_locks *locks, const struct dlock_answer *page)
{
        const bool is_empty = !page->rows || page->count == 0;

        locks->holds_read += page->count;
        /* The pass is complete. A hold that was not seen since the pass began has ended. */
        if (!page->more) {
                locks->has_read_all = true;
                forget_holds_unseen_since(locks, ALL_LOCKS, locks->pass_round);
        }
        if (!page->more || is_empty) {
                set_position(locks, "", 0);
                return;
        }

        const struct dlock_row *last = &page->rows[page->count - 1];

        set_position(locks, last->lock, last->token);
        if (is_within_pass(locks) && locks->pages_left > 0)
                ask_page(locks);
}

void top_locks_take_answer(struct top_locks *locks, const struct dlock_answer *answer, unsigned round)
{
        const size_t row_count = answer->rows ? answer->count : 0;

        for (size_t i = 0; i < row_count; i++) {
                top_rank(&locks->waited, &answer->rows[i], round);
                top_rank(&locks->oldest, &answer->rows[i], round);
        }
        if (answer->id == locks->page_id) {
                advance_pass(locks, answer);
        } else if (answer->operation == DLOCK_OP_SHOW) {
                /* The holds of this lock that the answer does not list have ended. */
                forget_holds_unseen_since(locks, answer->lock, round);
        }
}
