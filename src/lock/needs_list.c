#include "lock/needs_list.h"

#include "base/cleanup.h"

static bool find_record_of_host(const struct lock_table *table, const struct lock_name *lock,
                                const struct lock_job_host *host, struct lock_needs_view *ret_view)
{
        return host->has_timer && lock_table_find_needs(table, lock, host->name, ret_view);
}

/* Returns for how many hosts this record has all the names. */
static size_t count_covered(const struct lock_needs_view *record, const struct lock_needs_view *records, size_t count)
{
        char name[LIMIT_UNIT_BYTES + 1];
        size_t covered = 0;

        for (size_t i = 0; i < count; i++)
                covered += !needs_find_lack(records[i].names, record->names, name);
        return covered;
}

/* There is at least one record. */
static struct lock_needs_view choose_names(const struct lock_needs_view *records, size_t count)
{
        const struct lock_needs_view *chosen = &records[0];
        size_t most = 0;

        for (const struct lock_needs_view *record = records; record < records + count; record++) {
                const size_t covered = count_covered(record, records, count);

                if (covered > most || (covered == most && record->names_index < chosen->names_index)) {
                        chosen = record;
                        most = covered;
                }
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
