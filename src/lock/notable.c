#include "lock/notable.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "format/rule.h"
#include "lock/record.h"

/* "waited" has room for a whole page, so the oldest holds can join it in the end. */
struct picks {
        const struct lock_record **waited;
        size_t waited_count;
        const struct lock_record *oldest[LIMIT_NOTABLE_OLDEST]; /* of the other holds, by token */
        size_t oldest_count;
};

static struct lock_name copy_name(const struct lock_record *hold)
{
        struct lock_name name;

        (void)lock_name_set(&name, hold->name, hold->name_size);
        return name;
}

static bool has_waiters(const struct lock_table *table, const struct lock_record *hold)
{
        if (table->waiter_count == 0)
                return false;

        const struct lock_name name = copy_name(hold);
        return lock_table_queue_length(table, &name) > 0;
}

/* Tokens rise with each grant. If two holds have the same token, the earlier name comes first. */
static void rank_by_age(struct picks *picks, const struct lock_record *hold)
{
        size_t at = picks->oldest_count;

        while (at > 0 && hold->token < picks->oldest[at - 1]->token)
                at--;
        if (at == LIMIT_NOTABLE_OLDEST || rule_is_reserved(hold->name))
                return;
        if (picks->oldest_count < LIMIT_NOTABLE_OLDEST)
                picks->oldest_count++;
        for (size_t i = picks->oldest_count - 1; i > at; i--)
                picks->oldest[i] = picks->oldest[i - 1];
        picks->oldest[at] = hold;
}

static int compare_holds(const void *one, const void *other)
{
        const struct lock_record *a = *(const struct lock_record *const *)one;
        const struct lock_record *b = *(const struct lock_record *const *)other;

        return strcmp(a->name, b->name) ?: (a->token > b->token) - (a->token < b->token);
}

static struct notable_page make_page(const struct lock_table *table, struct picks *picks,
                                     const struct lock_record *last, bool has_more)
{
        const struct lock_record **holds = picks->waited;
        size_t count = picks->waited_count;

        for (size_t i = 0; i < picks->oldest_count; i++)
                holds[count++] = picks->oldest[i];
        qsort(holds, count, sizeof(const struct lock_record *), compare_holds);
        if (has_more && (count == 0 || holds[count - 1] != last))
                holds[count++] = last;

        struct lock_view *views = alloc_zeroed(count + 1, sizeof(*views));
        for (size_t i = 0; i < count; i++) {
                const struct lock_name name = copy_name(holds[i]);
                const bool is_found = lock_table_find_hold(table, &name, holds[i]->token, &views[i]);

                assert(is_found);
        }
        return (struct notable_page){ .views = views, .count = count, .has_more = has_more };
}

static struct lock_record *find_first(const struct lock_table *table, const struct lock_name *prefix,
                                      const struct lock_view *after)
{
        struct lock_view first;

        if (!lock_table_next(table, prefix->text, prefix->size, after->name, after->name_size, after->token, &first))
                return NULL;
        return lock_table_seek_lock(table, first.name, first.name_size, first.token, /* behind= */ false);
}

static struct lock_record *find_next(struct lock_record *hold, const struct lock_name *prefix)
{
        struct lock_record *next = lock_table_next_lock(hold);

        return next && strncmp(next->name, prefix->text, prefix->size) == 0 ? next : NULL;
}

struct notable_page lock_table_find_notable(const struct lock_table *table, const struct lock_name *prefix,
                                            const struct lock_view *after, size_t limit)
{
        _cleanup_free_ const struct lock_record **room = alloc_zeroed(limit, sizeof(const struct lock_record *));
        struct picks picks = { .waited = room };
        struct lock_record *next = find_first(table, prefix, after);
        const struct lock_record *last = NULL;

        assert(limit > 0);
        for (size_t looked = 0; next && looked < LIMIT_NOTABLE_LOOK_HOLDS; looked++) {
                /* Each hold needs one free row: either it is picked, or it may be the last one. */
                if (picks.waited_count + picks.oldest_count == limit)
                        break;
                if (has_waiters(table, next))
                        picks.waited[picks.waited_count++] = next;
                else
                        rank_by_age(&picks, next);
                last = next;
                next = find_next(next, prefix);
        }
        return make_page(table, &picks, last, /* has_more= */ next != NULL);
}
