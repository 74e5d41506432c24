#include "dlockd/clients/unheld.h"

#include <inttypes.h>

#include "format/line.h"

/* Most locks with waiters are held, and are passed over. So this limits the names that a page looks at. */
#define NAMES_MAX 10000

static void put_lock(const struct lock_table *table, const struct lock_name *name, uint64_t cluster_ms,
                     struct bytes *text)
{
        struct lock_delay_view delay;
        struct lock_view hold;

        if (lock_table_find(table, name, &hold))
                return;

        const bool is_delayed = lock_table_find_delay(table, name, cluster_ms, &delay);
        const size_t waiter_count = lock_table_queue_length(table, name);

        if (is_delayed || waiter_count > 0)
                line_printf(text, "lock\t%s\t%" PRIu64 "\t%zu\n", name->text,
                            is_delayed ? delay.until_cluster_ms - cluster_ms : 0, waiter_count);
}

void unheld_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text)
{
        const struct lock_table *table = replica_table(daemon->replica);
        const uint64_t cluster_ms = replica_cluster_ms(daemon->replica);
        struct lock_name after = request->after, name;

        for (size_t count = 0; lock_table_next_delayed_or_queued(table, &after, &name); count++) {
                if (count == NAMES_MAX || text->size >= LIMIT_JOBS_PAGE_BYTES) {
                        line_printf(text, "next\t%s\n", after.text);
                        return;
                }
                put_lock(table, &name, cluster_ms, text);
                after = name;
        }
}
