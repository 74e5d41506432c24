/* top_rank.c - keeps the holds that "dlockctl top" shows, sorted by their number of waiters or by their age. */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "format/rule.h"
#include "top_rank.h"

/* Tokens rise with each grant, so the hold with the lower token is the older one. */
static bool precedes(const struct top_ranking *ranking, const struct dlock_row *row, const struct dlock_row *other)
{
        if (ranking->by_waiters && row->waiting != other->waiting)
                return row->waiting > other->waiting;
        return row->token != other->token ? row->token < other->token : strcmp(row->lock, other->lock) < 0;
}

static void drop_hold(struct top_ranking *ranking, size_t at)
{
        free(ranking->holds[at]);
        ranking->count--;
        for (size_t i = at; i < ranking->count; i++)
                ranking->holds[i] = ranking->holds[i + 1];
}

/* A ranking by waiters has one row for each lock. The other ranking has one for each hold. */
static void drop_earlier_copy(struct top_ranking *ranking, const struct dlock_row *row)
{
        for (size_t i = ranking->count; i-- > 0;) {
                const struct dlock_row *known = &ranking->holds[i]->row;

                if ((ranking->by_waiters || known->token == row->token) && strcmp(known->lock, row->lock) == 0)
                        drop_hold(ranking, i);
        }
}

static struct top_hold *copy_hold(const struct dlock_row *row, unsigned round)
{
        struct top_hold *hold = alloc_zeroed(1, sizeof(*hold));
        const char **texts[] = { &hold->row.lock, &hold->row.owner, &hold->row.user,
                                 &hold->row.host, &hold->row.unit,  &hold->row.note };

        hold->row = *row;
        hold->round = round;
        for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
                (void)snprintf(hold->texts[i], sizeof(hold->texts[i]), "%s", *texts[i]);
                *texts[i] = hold->texts[i];
        }
        return hold;
}

void top_rank(struct top_ranking *ranking, const struct dlock_row *row, unsigned round)
{
        size_t at = 0;

        drop_earlier_copy(ranking, row);
        if (rule_is_reserved(row->lock) || (ranking->by_waiters && row->waiting == 0))
                return;
        while (at < ranking->count && !precedes(ranking, row, &ranking->holds[at]->row))
                at++;
        if (at == TOP_HOLDS_MAX)
                return;
        if (ranking->count == TOP_HOLDS_MAX)
                drop_hold(ranking, TOP_HOLDS_MAX - 1);
        for (size_t i = ranking->count; i > at; i--)
                ranking->holds[i] = ranking->holds[i - 1];
        ranking->holds[at] = copy_hold(row, round);
        ranking->count++;
}

void top_rank_forget(struct top_ranking *ranking, const char *lock, unsigned round)
{
        for (size_t i = ranking->count; i-- > 0;)
                if (ranking->holds[i]->round < round && (!lock || strcmp(ranking->holds[i]->row.lock, lock) == 0))
                        drop_hold(ranking, i);
}
