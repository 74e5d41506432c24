#include "dlockd/clients/needs.h"

#include <inttypes.h>
#include <string.h>

#include "lock/needs_list.h"

/* The records of 64 hosts always fit, which is twice as many as a job counts. */
constexpr size_t TEXT_BYTES_MAX = LIMIT_BACKUP_PIECE_BYTES - LIMIT_NEEDS_RECORD_BYTES;

static void put_record(struct bytes *text, const struct lock_needs_view *view)
{
        struct needs_record record = { .kind = view->kind, .edition = view->edition };

        (void)strcpy(record.host, view->host);
        (void)strcpy(record.names, view->names);
        needs_record_put(text, &record);
        line_put(text, "\n");
}

static struct lock_needs_list derive_list(const struct daemon *daemon, const struct lock_name *lock)
{
        const struct lock_table *table = replica_table(daemon->replica);
        struct lock_job_view view;

        if (!lock_table_find_job(table, lock, replica_age_ms(daemon->replica), &view))
                view.job.hosts.count = 0;
        return lock_needs_derive_list(table, lock, &view.job.hosts);
}

void needs_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text)
{
        const struct lock_table *table = replica_table(daemon->replica);
        const struct lock_needs_list list = derive_list(daemon, &request->name);
        struct lock_needs_view view = { .host = "" };

        line_printf(text, "%s\t%" PRIu64 "\t%s\t", list.values.host, list.values.edition, list.names.host);
        line_put(text, list.names.names);
        line_put(text, "\n");
        while (text->size < TEXT_BYTES_MAX && lock_table_next_host_needs(table, &request->name, view.host, &view))
                put_record(text, &view);
}
