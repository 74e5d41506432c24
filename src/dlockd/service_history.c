#include "dlockd/service_history.h"

#include <string.h>

#include "format/hold_unit.h"
#include "lock/change.h"
#include "lock/service_holds.h"
#include "store/history.h"

static bool is_hold_unit(struct holder_view view)
{
        struct holder holder;

        return holder_get(view, &holder) && hold_unit_parse(holder.unit, nullptr);
}

bool service_history_is_request(const struct raft_entry *entry)
{
        struct lock_change change;

        if (entry->kind != LOCK_CHANGE_PREEMPT && entry->kind != LOCK_CHANGE_WAIT)
                return false;
        /* Most entries need not be decoded. */
        if (!memmem(entry->body, entry->size, HOLD_UNIT_PREFIX, strlen(HOLD_UNIT_PREFIX)))
                return false;
        return lock_change_get(entry->kind, entry->body, entry->size, &change) && is_hold_unit(change.holder);
}

void service_history_list_holders(struct store *store, const struct lock_table *table)
{
        const struct lock_name any = {};
        struct lock_view view = { .name = "" };
        struct lock_name lock;

        while (lock_table_next_of_services(table, &any, &view))
                if (is_hold_unit(view.holder) && lock_name_set(&lock, view.name, view.name_size))
                        store_add_service_lock(store, &lock);
}
