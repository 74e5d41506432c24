#include "lock/service_holds.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "format/hold_unit.h"
#include "format/rule.h"
#include "lock/record.h"

/* A place in the order of lock_table_next. */
struct position {
        const char *name;
        uint64_t token;
};

struct service_hold {
        RB_ENTRY(service_hold) node;
        struct position position; /* its name is that in the record of the hold, or of the queue */
};

static int compare_positions(struct position one, struct position other)
{
        return strcmp(one.name, other.name) ?: (one.token > other.token) - (one.token < other.token);
}

static int compare_holds(const struct service_hold *one, const struct service_hold *other)
{
        return compare_positions(one->position, other->position);
}

RB_GENERATE_INTERNAL(service_hold_tree, service_hold, node, compare_holds, _unused_ static)

/* --- keeping the index --- */

/* A note or a state can have the same text. That only adds a row, and saves the time to parse each holder. */
static bool mentions(struct holder_view holder, const char *text)
{
        return holder.size > 0 && memmem(holder.data, holder.size, text, strlen(text));
}

static bool is_service_hold(const struct lock_record *hold)
{
        const struct holder_view holder = lock_record_holder(hold);

        if (strncmp(hold->name, RULE_STOPPED, strlen(RULE_STOPPED)) == 0)
                return true;
        return mentions(holder, HOLD_UNIT_PREFIX) || mentions(holder, "dlock-reboot.");
}

static void enter(struct service_hold_tree *index, struct position position)
{
        struct service_hold *entry = alloc_zeroed(1, sizeof(*entry));

        entry->position = position;
        if (RB_INSERT(service_hold_tree, index, entry))
                free(entry);
}

static void forget(struct service_hold_tree *index, struct position position)
{
        struct service_hold probe = { .position = position };
        struct service_hold *entry = RB_FIND(service_hold_tree, index, &probe);

        if (!entry)
                return;
        RB_REMOVE(service_hold_tree, index, entry);
        free(entry);
}

void service_holds_enter(struct lock_table *table, struct lock_record *hold)
{
        if (!is_service_hold(hold))
                return;
        enter(&table->service_holds, (struct position){ hold->name, hold->token });
}

void service_holds_forget(struct lock_table *table, struct lock_record *hold)
{
        forget(&table->service_holds, (struct position){ hold->name, hold->token });
}

/* Each such waiter costs a reading one more request. So a mention is not enough here, which any user can make. */
static bool is_hold_unit(const struct waiter_record *waiter)
{
        const struct holder_view view = { .data = waiter->holder, .size = waiter->holder_size };
        struct holder holder;

        return mentions(view, HOLD_UNIT_PREFIX) && holder_get(view, &holder) && hold_unit_parse(holder.unit, nullptr);
}

void service_holds_enter_waiter(struct lock_table *table, const struct waiter_record *waiter)
{
        if (!is_hold_unit(waiter))
                return;
        for (unsigned i = 0; i <= waiter->further_count; i++)
                enter(&table->service_waits,
                      (struct position){ lock_table_place(waiter, i)->queue->name.text, waiter->id });
}

void service_holds_forget_waiter(struct lock_table *table, const struct waiter_record *waiter)
{
        for (unsigned i = 0; i <= waiter->further_count; i++)
                forget(&table->service_waits,
                       (struct position){ lock_table_place(waiter, i)->queue->name.text, waiter->id });
}

/* --- reading it --- */

/* Returns the first entry at or behind this position, or NULL. */
static const struct service_hold *find_from(const struct service_hold_tree *index, struct position position)
{
        struct service_hold probe = { .position = position };

        return RB_NFIND(service_hold_tree, (struct service_hold_tree *)index, &probe);
}

static bool next_service_hold(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view)
{
        struct lock_view next;
        struct lock_name name;

        if (!lock_table_next(table, prefix->text, prefix->size, view->name, view->name_size, view->token, &next))
                return false;

        const struct service_hold *found = find_from(&table->service_holds, (struct position){ next.name, next.token });
        if (!found || strncmp(found->position.name, prefix->text, prefix->size) != 0)
                return false;
        (void)lock_name_set(&name, found->position.name, strlen(found->position.name));
        return lock_table_find_hold(table, &name, found->position.token, view);
}

/* Finds the next hold of a lock for which a hold unit waits. Holds and waiters are both sorted by name, so each of them
 * says where the search in the other one continues. */
static bool next_before_hold_unit(const struct lock_table *table, const struct lock_name *prefix,
                                  struct lock_view *view)
{
        while (lock_table_next(table, prefix->text, prefix->size, view->name, view->name_size, view->token, view)) {
                const struct service_hold *wait = find_from(&table->service_waits, (struct position){ view->name, 0 });

                if (!wait)
                        return false;
                if (strcmp(wait->position.name, view->name) == 0)
                        return true;
                *view = (struct lock_view){ .name = wait->position.name, .name_size = strlen(wait->position.name) };
        }
        return false;
}

static bool is_before(const struct lock_view *one, const struct lock_view *other)
{
        return compare_positions((struct position){ one->name, one->token },
                                 (struct position){ other->name, other->token }) < 0;
}

typedef bool (*hold_finder)(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view);

/* Finds the next service hold, or the result of next_waited if that comes first. */
static bool next_of_both(const struct lock_table *table, const struct lock_name *prefix, hold_finder next_waited,
                         struct lock_view *view)
{
        struct lock_view waited = *view;
        const bool has_waited = next_waited(table, prefix, &waited);
        const bool has_service = next_service_hold(table, prefix, view);

        if (has_waited && (!has_service || is_before(&waited, view)))
                *view = waited;
        return has_waited || has_service;
}

bool lock_table_next_of_services(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view)
{
        return next_of_both(table, prefix, next_before_hold_unit, view);
}

bool lock_table_next_of_services_or_waited(const struct lock_table *table, const struct lock_name *prefix,
                                           struct lock_view *view)
{
        return next_of_both(table, prefix, lock_table_next_waited, view);
}
