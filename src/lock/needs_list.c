#include "lock/needs_list.h"

#include <stdlib.h>

#include "base/cleanup.h"

static bool find_record_of_host(const struct lock_table *table, const struct lock_name *lock,
                                const struct lock_job_host *host, struct lock_needs_view *ret_view)
{
        return host->has_timer && lock_table_find_needs(table, lock, host->name, ret_view);
}

static int compare_by_last_change(const void *a, const void *b)
{
        const struct lock_needs_view *one = a, *other = b;

        return (one->names_index > other->names_index) - (one->names_index < other->names_index);
}

/* The records are sorted by their last change, and there is at least one. */
static struct lock_needs_view choose_names(const struct lock_needs_view *records, size_t count)
{
        const struct lock_needs_view *chosen = &records[0];
        char name[LIMIT_UNIT_BYTES + 1];

        for (size_t i = 1; i < count; i++) {
                const bool has_all = !needs_find_lack(chosen->names, records[i].names, name);
                const bool has_more = needs_find_lack(records[i].names, chosen->names, name);

                if (has_all && has_more)
                        chosen = &records[i];
        }
        return *chosen;
}

struct lock_needs_list lock_needs_derive_list(const struct lock_table *table, const struct lock_name *lock,
                                              const struct lock_job_hosts *hosts)
{
        struct lock_needs_view of_work = { .host = "", .names = "" };
        struct lock_needs_view of_hosts[LIMIT_JOB_HOSTS];
        size_t count = 0;

        (void)lock_table_find_needs(table, lock, "", &of_work);
        for (size_t i = 0; i < hosts->count; i++)
                if (find_record_of_host(table, lock, &hosts->all[i], &of_hosts[count]))
                        count++;
        if (count == 0)
                return (struct lock_needs_list){ .names = of_work, .values = of_work };

        qsort(of_hosts, count, sizeof(of_hosts[0]), compare_by_last_change);
        return (struct lock_needs_list){ .names = choose_names(of_hosts, count), .values = of_work };
}

bool lock_needs_find_lack(const struct lock_table *table, const struct lock_name *lock,
                          const struct lock_needs_list *list, const struct lock_job_host *host,
                          struct lock_needs_lack *ret_lack)
{
        struct lock_needs_lack lack = { .name = "" };
        struct lock_needs_view own;

        if (!find_record_of_host(table, lock, host, &own))
                return false;

        const bool lacks_name = needs_find_lack(list->names.names, own.names, lack.name);
        const bool lacks_values = list->values.edition != 0 && list->values.edition != own.edition;
        const struct lock_needs_view *source = lacks_name ? &list->names : &list->values;

        if (!lacks_name && !lacks_values)
                return false;
        lack.listed_by = source->host;
        lack.since_age_ms = MAX(source->age_ms, own.age_ms);
        *ret_lack = lack;
        return true;
}
