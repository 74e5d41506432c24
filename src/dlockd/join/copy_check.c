/* copy_check.c - detects a copied database by the creation time of its file.
 *
 * The node writes the creation time of dlock.db into the file "origin". A copy of dlock.db is a new file, so it has
 * another creation time. The time does not change if the whole disk is rolled back to a snapshot, or if dlock.db is
 * overwritten in place. Only other nodes can notice those cases.
 *
 * If all voters are copies, no node knows which entries they have lost. The first leader that they elect then creates
 * the file "all-copies", and lists a problem while that file exists (SAFETY.md P14). */
#include "dlockd/join/copy_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/message.h"
#include "base/os/file.h"
#include "base/path.h"
#include "dlockd/daemon.h"
#include "dlockd/troubles.h"
#include "trouble/report.h"

#define FILE_NAME "origin"
#define ALL_COPIES "all-copies"
#define TEXT_BYTES 40

enum origin { ORIGIN_UNKNOWN, ORIGIN_OWN, ORIGIN_COPY };

/* Writes the creation time of dlock.db as text. Returns false if the file system does not record that time. */
static bool read_creation_time(const char *directory, char text[TEXT_BYTES])
{
        struct statx status;

        if (statx(AT_FDCWD, PATH_IN(directory, "dlock.db"), 0, STATX_BTIME, &status) < 0 ||
            !(status.stx_mask & STATX_BTIME))
                return false;
        (void)snprintf(text, TEXT_BYTES, "%" PRId64 ".%09u\n", (int64_t)status.stx_btime.tv_sec,
                       status.stx_btime.tv_nsec);
        return true;
}

/* Compares the creation time of dlock.db with the time in the file "origin". Returns ORIGIN_OWN if they are equal,
 * ORIGIN_COPY if they differ, and ORIGIN_UNKNOWN if one of them is missing. A file that cannot be read
 * may be that of a copy. */
static enum origin find_origin(const char *directory)
{
        char birth[TEXT_BYTES];
        _cleanup_free_ char *known = NULL;
        const int r = file_read_text(PATH_IN(directory, FILE_NAME), &known);

        if (r == -ENOENT || (r == 0 && known[0] == '\0') || !read_creation_time(directory, birth))
                return ORIGIN_UNKNOWN;
        return r == 0 && strcmp(birth, known) == 0 ? ORIGIN_OWN : ORIGIN_COPY;
}

/* Records the database as this node's own, by writing its creation time into the file "origin". A failure is ignored.
 * The file then stays as it was, and the next start repeats the check. */
static void accept_as_own(const struct daemon *daemon)
{
        char birth[TEXT_BYTES];

        if (read_creation_time(daemon->config.directory, birth))
                (void)file_replace(daemon->config.directory, FILE_NAME, birth, strlen(birth), 0600);
}

void copy_check_forget(const char *directory)
{
        (void)unlink(PATH_IN(directory, FILE_NAME));
        (void)unlink(PATH_IN(directory, ALL_COPIES));
}

bool copy_check_may_repeat_tokens(const char *directory)
{
        return access(PATH_IN(directory, ALL_COPIES), F_OK) == 0 || find_origin(directory) == ORIGIN_COPY;
}

void copy_check_pass_on_trust(const char *directory)
{
        if (find_origin(directory) == ORIGIN_OWN)
                (void)unlink(PATH_IN(directory, FILE_NAME));
}

/* --- all voters are copies --- */

static void warn_of_all_copies(void)
{
        diag_explained(DIAG_WARNING, MESSAGE_SET_BACK,
                       "all voters have started from copies of their files; unless they were only moved, "
                       "tokens repeat and a lock can get two holders: see \"dlockctl status --problems\"");
}

/* Only one node does this: the leader, or the only member. */
static void list_problem_of_all_copies(struct daemon *daemon)
{
        const char *directory = daemon->config.directory;

        if (file_replace(directory, ALL_COPIES, "", 0, 0600) < 0)
                diag_warning("cannot write %s/" ALL_COPIES ", so no problem is listed", directory);
        /* Tell the other nodes at once, so that every host lists the problem before the first token repeats. */
        daemon->copy_check.watches_all_copies = true;
        copy_check_tick(daemon);
        troubles_tell_now(daemon);
}

/* Returns true if every other voter has told this node that its database is a copy (gossip.h). */
static bool are_all_voters_copies(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *configuration = raft_configuration(raft);

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];
                const struct peer_news *news = peer_hub_gossip(daemon->hub, member->id);

                if (member->standing != RAFT_VOTER || member->id == raft_id(raft))
                        continue;
                if (!news || !news->is_copy)
                        return false;
        }
        return true;
}

/* --- the start --- */

/* A copy restricts its vote until it has caught up (SAFETY.md P11). That includes a learner, which may have become a
 * voter after the copy was made. */
static void restrict_vote(struct daemon *daemon)
{
        struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *configuration = raft_configuration(raft);

        daemon->copy_check.state = COPY_CATCHING_UP;
        raft_doubt_log(raft);
        if (raft_configuration_votes(configuration, raft_id(raft)))
                diag_explained(DIAG_WARNING, MESSAGE_SET_BACK,
                               "the database is a copy, and an older copy would lack acknowledged changes: "
                               "this node votes when it has heard a leader or all other voters; "
                               "if you know that the copy is the newest, remove "
                               "%s/" FILE_NAME " and restart this node",
                               daemon->config.directory);
}

static void start_from_copy(struct daemon *daemon)
{
        const size_t member_count = raft_configuration(replica_raft(daemon->replica))->count;

        if (member_count > 1) {
                restrict_vote(daemon);
                return;
        }
        /* If the only member is a copy, then all voters are. A node without members has just joined, and has
         * acknowledged no entry that it could have lost. */
        if (member_count == 1 && !daemon->config.is_dev) {
                warn_of_all_copies();
                list_problem_of_all_copies(daemon);
        }
        accept_as_own(daemon);
}

void copy_check_start(struct daemon *daemon)
{
        daemon->copy_check.watches_all_copies = true; /* an earlier process may have left the file */

        switch (find_origin(daemon->config.directory)) {
        case ORIGIN_OWN:
                break;
        case ORIGIN_UNKNOWN:
                /* This is the first start, or an operator has removed the file "origin". */
                accept_as_own(daemon);
                break;
        case ORIGIN_COPY:
                start_from_copy(daemon);
                break;
        }
}

/* --- while the node runs --- */

static void warn_once_if_set_back(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        struct raft_acked acked;
        /* The node that remembers an entry that this node has lost, or 0. "acked" gets the position of that entry. */
        uint64_t reporter = raft_set_back(raft, &acked);

        if (reporter != 0 && !daemon->copy_check.is_set_back_logged)
                diag_explained(
                        DIAG_WARNING, MESSAGE_SET_BACK,
                        "this node was rolled back to a snapshot or an older copy: %s remembers that it had entry "
                        "%" PRIu64 ", which it has lost; it votes only for nodes that have this entry",
                        daemon_node_name(daemon, reporter), acked.index);
        daemon->copy_check.is_set_back_logged = reporter != 0;
}

static void finish_catching_up(struct daemon *daemon)
{
        const bool were_all_copies = daemon->copy_check.state == COPY_AMONG_COPIES;

        daemon->copy_check.state = COPY_NONE;
        if (were_all_copies) {
                warn_of_all_copies();
                if (raft_role(replica_raft(daemon->replica)) == RAFT_LEADER)
                        list_problem_of_all_copies(daemon);
        } else {
                diag_info("the copied database is up to date now");
        }
        accept_as_own(daemon);
}

void copy_check_iterate(struct daemon *daemon)
{
        struct copy_check *check = &daemon->copy_check;

        warn_once_if_set_back(daemon);
        if (check->state == COPY_NONE)
                return;

        /* Remember this now. A voter stops reporting a copy as soon as it has caught up or leads. */
        if (check->state == COPY_CATCHING_UP && are_all_voters_copies(daemon))
                check->state = COPY_AMONG_COPIES;

        /* Raft doubts the copied log until this node has caught up with a leader, or has become the leader. */
        if (!raft_doubts_log(replica_raft(daemon->replica)))
                finish_catching_up(daemon);
}

bool copy_check_is_copy(const struct daemon *daemon)
{
        return daemon->copy_check.state != COPY_NONE;
}

void copy_check_tick(struct daemon *daemon)
{
        if (!daemon->copy_check.watches_all_copies)
                return;
        if (access(PATH_IN(daemon->config.directory, ALL_COPIES), F_OK) != 0) {
                daemon->copy_check.watches_all_copies = false;
                trouble_end(ALL_COPIES);
                return;
        }
        trouble_report((struct trouble_report){ .key = ALL_COPIES, .command = "dlockctl recover" },
                       "%s has seen all voters start from copies. If these were old, tokens repeat: stop all nodes, "
                       "and recover one. If they were only moved, dismiss this with \"rm %s\"",
                       daemon->config.name, PATH_IN(daemon->config.directory, ALL_COPIES));
}

/* raft_set_back keeps reporting the lost entry even after this node has received that entry again. So the entry counts
 * as missing only while the commit index is below the entry's index. */
bool copy_check_lacks_entries(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        struct raft_acked acked;

        return raft_set_back(raft, &acked) != 0 && raft_commit(raft) < acked.index;
}
