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
        struct position position; /* its name is that in the record of the hold */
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

void service_holds_enter(struct lock_table *table, struct lock_record *hold)
{
        if (!is_service_hold(hold))
                return;

        struct service_hold *entry = alloc_zeroed(1, sizeof(*entry));
        entry->position = (struct position){ hold->name, hold->token };
        if (RB_INSERT(service_hold_tree, &table->service_holds, entry))
                free(entry);
}

void service_holds_forget(struct lock_table *table, struct lock_record *hold)
{
        struct service_hold probe = { .position = { hold->name, hold->token } };
        struct service_hold *entry = RB_FIND(service_hold_tree, &table->service_holds, &probe);

        if (!entry)
                return;
        RB_REMOVE(service_hold_tree, &table->service_holds, entry);
        free(entry);
}

/* --- reading it --- */

/* Returns the first service hold at or behind this hold, or NULL. */
static const struct service_hold *find_from(const struct lock_table *table, const struct lock_view *hold)
{
        struct service_hold probe = { .position = { hold->name, hold->token } };

        return RB_NFIND(service_hold_tree, (struct service_hold_tree *)&table->service_holds, &probe);
}

static bool next_service_hold(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view)
{
        struct lock_view next;
        struct lock_name name;

        if (!lock_table_next(table, prefix->text, prefix->size, view->name, view->name_size, view->token, &next))
                return false;

        const struct service_hold *found = find_from(table, &next);
        if (!found || strncmp(found->position.name, prefix->text, prefix->size) != 0)
                return false;
        (void)lock_name_set(&name, found->position.name, strlen(found->position.name));
        return lock_table_find_hold(table, &name, found->position.token, view);
}

static bool is_before(const struct lock_view *one, const struct lock_view *other)
{
        return compare_positions((struct position){ one->name, one->token },
                                 (struct position){ other->name, other->token }) < 0;
}

bool lock_table_next_of_services(const struct lock_table *table, const struct lock_name *prefix, struct lock_view *view)
{
        struct lock_view waited = *view;
        const bool has_waited = lock_table_next_waited(table, prefix, &waited);
        const bool has_service = next_service_hold(table, prefix, view);

        if (has_waited && (!has_service || is_before(&waited, view)))
                *view = waited;
        return has_waited || has_service;
}
