#include "dlockd/rescue_facts.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "dlockd/survey.h"
#include "lock/rules.h"

/* --- a directory for copies --- */

int scratch_make(const char *owner, char ret_path[SCRATCH_BYTES])
{
        const struct passwd *user = getpwnam("dlock");
        struct stat status = { .st_uid = user ? user->pw_uid : 0, .st_gid = user ? user->pw_gid : 0 };

        (void)stat(owner, &status);
        (void)snprintf(ret_path, SCRATCH_BYTES, "/var/tmp/dlock-rescue-XXXXXX");
        if (!mkdtemp(ret_path))
                return -errno;
        return geteuid() == 0 && chown(ret_path, status.st_uid, status.st_gid) < 0 ? -errno : 0;
}

static int copy_file(const char *scratch, const char *directory, const char *name)
{
        _cleanup_close_ int from = -1, to = -1;
        char path[PATH_MAX];
        ssize_t copied;

        (void)snprintf(path, sizeof(path), "%s/%s", directory, name);
        from = open(path, O_RDONLY | O_CLOEXEC);
        if (from < 0)
                return errno == ENOENT ? 0 : -errno;
        (void)snprintf(path, sizeof(path), "%s/%s", scratch, name);
        to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (to < 0)
                return -errno;
        while ((copied = sendfile(to, from, NULL, INT_MAX)) > 0)
                continue;
        return copied < 0 ? -errno : 0;
}

/* The files are copied byte by byte, because SQLite would refuse damaged ones. A node without a majority hardly writes,
 * and the rescue itself reads the originals after the node has stopped. */
int scratch_copy_database(const char *scratch, const char *directory)
{
        int r = copy_file(scratch, directory, "dlock.db");

        return r < 0 ? r : copy_file(scratch, directory, "dlock.db-wal");
}

void scratch_remove(const char *scratch)
{
        DIR *stream = opendir(scratch);
        const struct dirent *entry;

        if (!stream)
                return;
        while ((entry = readdir(stream)))
                (void)unlinkat(dirfd(stream), entry->d_name, 0);
        (void)closedir(stream);
        (void)rmdir(scratch);
}

/* --- the rules and the other members --- */

void rescue_print_rules(struct replica *replica)
{
        const struct lock_rules *rules = lock_table_rules(replica_table(replica));

        (void)printf("rules=");
        for (size_t i = 0; i < rules->count; i++)
                (void)printf("%s%s", i > 0 ? ", " : "", rules->sorted[i]->name.text);
        (void)printf("\n");
}

static bool is_newer(struct raft_acked one, struct raft_acked other)
{
        return one.log_term != other.log_term ? one.log_term > other.log_term : one.index > other.index;
}

/* "works=follower-1 on web2" */
static void print_member(const char *key, struct replica *replica, const struct raft_member *member)
{
        const char *host = replica_host_name(replica, member->id);

        (void)printf("%s=%s on %s\n", key, member->name, *host ? host : replica_address(replica, member->id));
}

int rescue_print_members(struct replica *replica, uint64_t own, bool is_here, struct raft_acked end,
                         const char *scratch)
{
        static const char *const keys[] = {
                [SURVIVOR_RUNS] = "runs", [SURVIVOR_WORKS] = "works", [SURVIVOR_SUCCEEDED] = "succeeded"
        };
        const struct raft_configuration *members = raft_configuration(replica_raft(replica));
        size_t running = is_here && raft_configuration_votes(members, own), limited = 0;
        const struct raft_member *newest = NULL;
        struct survivor all[LIMIT_MEMBERS];
        char path[SCRATCH_BYTES + 16];
        struct tls_key *key = NULL;
        int r;

        (void)snprintf(path, sizeof(path), "%s/node.key", scratch);
        r = tls_key_create(path, &key);
        if (r >= 0)
                r = survey_run(replica, is_here ? own : 0, key, all);
        (void)tls_key_free(key);
        if (r < 0)
                return r;
        for (size_t i = 0; i < members->count; i++) {
                const struct raft_member *member = &members->members[i];

                limited += member->guest || member->witness;
                if (all[i].state == SURVIVOR_SILENT)
                        continue;
                print_member(keys[all[i].state], replica, member);
                running += member->standing == RAFT_VOTER;
                if (is_newer(all[i].end, end)) {
                        end = all[i].end;
                        newest = member;
                }
        }
        if (newest)
                print_member("newer", replica, newest);
        (void)printf("members=%zu\nguests_and_witnesses=%zu\nenough_voters=%d\n", members->count, limited,
                     running > raft_configuration_voters(members) / 2);
        return 0;
}
