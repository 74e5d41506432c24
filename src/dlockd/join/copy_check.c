/* The file "origin" has the time at which the file of the database was created. A copy of that file has another time,
 * whatever program made it. A snapshot of a disk has the same time, so only other nodes can notice it. */
#include "dlockd/join/copy_check.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/message.h"
#include "base/os/file.h"
#include "dlockd/daemon.h"

#define FILE_NAME "origin"
#define PATH_BYTES (sizeof(((struct config *)NULL)->directory) + sizeof("/dlock.db"))
#define TEXT_BYTES 40

/* False: the file system does not record it. */
static bool find_birth(const struct daemon *daemon, char text[TEXT_BYTES])
{
        char path[PATH_BYTES];
        struct statx status;

        (void)snprintf(path, sizeof(path), "%s/dlock.db", daemon->config.directory);
        if (statx(AT_FDCWD, path, 0, STATX_BTIME, &status) < 0 || !(status.stx_mask & STATX_BTIME))
                return false;
        (void)snprintf(text, TEXT_BYTES, "%" PRId64 ".%09u\n", (int64_t)status.stx_btime.tv_sec,
                       status.stx_btime.tv_nsec);
        return true;
}

static bool read_birth(const struct daemon *daemon, char text[TEXT_BYTES])
{
        _cleanup_fclose_ FILE *file = NULL;
        char path[PATH_BYTES];

        (void)snprintf(path, sizeof(path), "%s/" FILE_NAME, daemon->config.directory);
        file = fopen(path, "re");
        return file && fgets(text, TEXT_BYTES, file);
}

/* If this fails, the next start trusts the database as little, or as much, as this one did. */
static void write_birth(const struct daemon *daemon)
{
        char birth[TEXT_BYTES];

        if (find_birth(daemon, birth))
                (void)file_replace(daemon->config.directory, FILE_NAME, birth, strlen(birth), 0600);
}

void copy_check_start(struct daemon *daemon)
{
        struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *configuration = raft_configuration(raft);
        char birth[TEXT_BYTES], known[TEXT_BYTES];
        bool is_known = read_birth(daemon, known);

        if (!find_birth(daemon, birth) || (is_known && strcmp(birth, known) == 0))
                return;
        /* A node that has just joined has acknowledged nothing. A learner may have had a vote since the copy was made.
         */
        daemon->is_copy = is_known && configuration->count > 1;
        if (!daemon->is_copy) {
                write_birth(daemon);
                return;
        }
        raft_doubt_log(raft);
        if (raft_configuration_votes(configuration, raft_id(raft)))
                diag_explained(DIAG_WARNING, MESSAGE_SET_BACK,
                               "the database is a copy, and an older copy would lack acknowledged changes: "
                               "this node votes when it has heard a leader or all other voters; "
                               "if you know that the copy is the newest, remove "
                               "%s/" FILE_NAME " and restart this node",
                               daemon->config.directory);
}

void copy_check_iterate(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        struct raft_acked acked;
        uint64_t witness = raft_set_back(raft, &acked);

        if (witness != 0 && !daemon->is_set_back)
                diag_explained(
                        DIAG_WARNING, MESSAGE_SET_BACK,
                        "this node was set back to a snapshot or an older copy: %s remembers that it had entry %" PRIu64
                        ", which it has lost; it votes only for nodes that have this entry",
                        daemon_node_name(daemon, witness), acked.index);
        daemon->is_set_back = witness != 0;
        if (daemon->is_copy && !raft_doubts_log(raft)) {
                daemon->is_copy = false;
                write_birth(daemon);
                diag_info("the copied database is up to date now");
        }
}

bool copy_check_lacks_entries(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        struct raft_acked acked;

        return raft_set_back(raft, &acked) != 0 && raft_commit(raft) < acked.index;
}
