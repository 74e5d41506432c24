/* job_hosts.c - adds hosts to the list of a job, and removes them. job_hosts.h says what the list is for. */
#include "lock/job_hosts.h"

#include <string.h>

static const struct lock_job_host *find_name(const struct lock_job_hosts *hosts, const char *name)
{
        for (size_t i = 0; i < hosts->count; i++)
                if (strcmp(hosts->all[i].name, name) == 0)
                        return &hosts->all[i];
        return NULL;
}

uint64_t lock_job_hosts_find(const struct lock_job_hosts *hosts, struct holder_view holder)
{
        struct holder described;

        (void)holder_get(holder, &described);
        const struct lock_job_host *host = find_name(hosts, described.host);
        return host ? host->id : 0;
}

bool lock_job_hosts_forget(struct lock_job_hosts *hosts, uint64_t id)
{
        for (size_t i = 0; i < hosts->count; i++) {
                if (hosts->all[i].id != id)
                        continue;
                hosts->count--;
                (void)memmove(hosts->all + i, hosts->all + i + 1, (size_t)(hosts->count - i) * sizeof(hosts->all[0]));
                return true;
        }
        return false;
}

static bool is_same_setup(const struct lock_job_host *a, const struct lock_job_host *b)
{
        return strcmp(a->schedule, b->schedule) == 0 && due_zone_equal(a->zone, b->zone) &&
               a->has_timer == b->has_timer && a->command_hash == b->command_hash;
}

bool lock_job_hosts_set(struct lock_job_hosts *hosts, const struct lock_fields *asked, uint64_t index, uint64_t now_ms)
{
        struct lock_job_host host = {
                .id = index, .since_ms = now_ms, .zone = asked->due.zone, .has_timer = asked->due.has_timer
        };
        struct holder holder;

        (void)holder_get(asked->holder, &holder);
        (void)memcpy(host.name, holder.host, sizeof(host.name));
        /* The request carries the host's schedule in the note of its holder. */
        (void)memcpy(host.schedule, holder.note, sizeof(host.schedule));
        const struct lock_job_host *old = find_name(hosts, host.name);
        /* The hash shows whether all hosts run the same command (ADD-ONS.md L20). "job add" and "job apply" send it,
         * with SET_COMMAND. A start of the job sends SET_HOST without a hash. That must not erase the hash, as long as
         * the host still has its timer. */
        if (asked->due.kind == LOCK_DUE_SET_COMMAND)
                host.command_hash = asked->due.command_hash;
        else if (old && host.has_timer)
                host.command_hash = old->command_hash;
        if (!*host.name || (old && is_same_setup(old, &host)))
                return false;
        /* Remove this host's earlier record. If it has none and the list is full, remove the oldest host. */
        if (old || hosts->count == LIMIT_JOB_HOSTS)
                (void)lock_job_hosts_forget(hosts, old ? old->id : hosts->all->id);
        hosts->all[hosts->count++] = host;
        return true;
}
