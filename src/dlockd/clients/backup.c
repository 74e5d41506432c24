#include "dlockd/clients/backup.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/diag.h"
#include "base/os/random.h"
#include "dlock.h"
#include "dlockd/salvage.h"
#include "store/backup.h"

struct backup {
        LIST_ENTRY(backup) link;
        uint64_t connection;                 /* whose */
        uint64_t id;                         /* as the client knows it; 0: not made yet */
        uint64_t store_id;
        uint64_t index, total;
        int64_t leader_age_ms;
        uint64_t asked;                      /* when it was wanted last */
        bool busy;                           /* the store is at work for it */
};

static struct backup *find(struct daemon *daemon, uint64_t connection)
{
        struct backup *backup;

        LIST_FOREACH(backup, &daemon->backups, link)
                if (backup->connection == connection)
                        return backup;
        return NULL;
}

static void forget(struct daemon *daemon, struct backup *backup)
{
        if (backup->store_id != 0)
                store_backup_drop(daemon->store, backup->store_id);
        LIST_REMOVE(backup, link);
        daemon->backup_count--;
        free(backup);
}

void backup_forget(struct daemon *daemon, uint64_t connection)
{
        struct backup *backup = find(daemon, connection);

        if (backup)
                forget(daemon, backup);
}

void backup_forget_all(struct daemon *daemon)
{
        while (!LIST_EMPTY(&daemon->backups))
                forget(daemon, LIST_FIRST(&daemon->backups));
}

bool backup_begin(struct daemon *daemon, uint64_t connection)
{
        struct backup *backup = find(daemon, connection);

        /* One for each connection: a new one replaces it, but not while an answer of the store about it is awaited. */
        if (backup && !backup->busy)
                forget(daemon, backup);
        else if (backup)
                return false;
        if (daemon->backup_count == LIMIT_BACKUPS)
                return false;
        backup = alloc_zeroed(1, sizeof(*backup));
        backup->connection = connection;
        backup->busy = true;
        LIST_INSERT_HEAD(&daemon->backups, backup, link);
        daemon->backup_count++;
        return true;
}

void backup_make(struct daemon *daemon, uint64_t connection, uint64_t tag)
{
        const struct read_request read = { .kind = READ_BACKUP, .connection = connection, .tag = tag };

        store_backup_make(daemon->store, daemon_read_cookie(daemon, &read));
}

bool backup_read(struct daemon *daemon, uint64_t connection, const struct wire_request *request, uint64_t tag)
{
        const struct read_request read = { .kind = READ_BACKUP_PIECE, .connection = connection, .tag = tag, .from = request->offset };
        struct backup *backup = find(daemon, connection);

        if (!backup || backup->id != request->backup || backup->busy || request->offset > backup->total)
                return false;
        backup->busy = true;
        store_backup_read(daemon->store, daemon_read_cookie(daemon, &read), backup->store_id, request->offset, LIMIT_BACKUP_PIECE_BYTES);
        return true;
}

static void was_made(struct daemon *daemon, struct backup *backup, const struct store_event *event)
{
        backup->id = random_u64() | 1;
        backup->store_id = event->snapshot;
        backup->total = event->total;
        backup->index = event->log_last;
        backup->leader_age_ms = replica_leader_age_ms(daemon->replica);
        diag_info("made a backup of %llu bytes, up to entry %llu", (unsigned long long)event->total, (unsigned long long)event->log_last);
        if (!event->lacks_history)
                return;
        diag_warning("%s/dlock.db is damaged, so the backup lacks old history, but no lock: check the disk, and restart this node",
                     daemon->config.directory);
        salvage_ask_for_restart(daemon);
}

bool backup_piece(struct daemon *daemon, const struct read_request *read, const struct store_event *event, const char *why, struct wire_piece *ret_piece)
{
        struct backup *backup = find(daemon, read->connection);

        *ret_piece = (struct wire_piece){ .outcome = WIRE_REJECTED, .cause = DLOCK_CAUSE_FAILED, .leader_age_ms = -1 };
        if (!backup) {
                if (event && event->kind == STORE_BACKUP_MADE)
                        store_backup_drop(daemon->store, event->snapshot);
                return false;
        }
        backup->busy = false;
        backup->asked = daemon->now;
        if (!event) {
                (void)snprintf(ret_piece->reason, sizeof(ret_piece->reason), "%s", why);
                forget(daemon, backup);
                return true;
        }
        if (event->kind == STORE_BACKUP_MADE)
                was_made(daemon, backup, event);
        *ret_piece = (struct wire_piece){ .outcome = WIRE_YES, .index = backup->index, .leader_age_ms = backup->leader_age_ms, .backup = backup->id,
                                          .offset = event->offset, .total = backup->total, .data = event->data, .size = event->size };
        return true;
}

void backup_tick(struct daemon *daemon)
{
        struct backup *backup, *next;

        for (backup = LIST_FIRST(&daemon->backups); backup; backup = next) {
                next = LIST_NEXT(backup, link);
                if (!backup->busy && daemon->now - backup->asked >= LIMIT_BACKUP_IDLE_MS)
                        forget(daemon, backup);
        }
}
