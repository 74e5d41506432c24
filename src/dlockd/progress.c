/* progress.c - notices a hung disk or a stalled log. progress.h says what the result is for.
 *
 * Each tick makes two checks. While the store is writing, its writes must finish. While this node knows of entries that
 * it has not applied, its applied index must rise. */
#include "dlockd/progress.h"

#include <inttypes.h>
#include <string.h>

#include "base/diag.h"
#include "base/message.h"
#include "base/text.h"
#include "dlockd/daemon.h"
#include "replica/compare.h"
#include "replica/damage.h"
#include "replica/reach.h"

/* A disk or a log counts as stalled after this time at the earliest (see stall_limit_ms). It is the default timeout of
 * a client. */
#define STALL_MS 10000
/* A voter that has written nothing for this long writes a page to test its disk. */
#define PROBE_MS 20000
/* At most this much of the time between two ticks counts. A longer gap means that the process was paused, which says
 * nothing about the disk. */
#define STEP_MS 1000

/* Returns the time after which a disk or a log counts as stalled: STALL_MS, or the election timeout if that is longer.
 * An operator who sets such a long timeout expects slower disks. */
static uint64_t stall_limit_ms(const struct daemon *daemon)
{
        return MAX((uint64_t)STALL_MS, daemon->config.timeout_ms);
}

static bool has_stalled(const struct daemon *daemon, const struct stall *stall)
{
        return stall->lasted_ms >= stall_limit_ms(daemon);
}

/* Updates how long "number" has been stuck. step_ms is the time since the last call. The count starts again from zero
 * if the number has changed, or if should_rise is false because there is no work to do. */
static void update_stall(struct stall *stall, uint64_t number, bool should_rise, uint64_t step_ms)
{
        if (should_rise && number == stall->seen)
                stall->lasted_ms += step_ms;
        else
                stall->lasted_ms = 0;
        stall->seen = number;
}

bool progress_is_disk_hung(const struct daemon *daemon, uint64_t node)
{
        const struct peer_news *news = peer_hub_gossip(daemon->hub, node);

        if (node == raft_id(replica_raft(daemon->replica)))
                return has_stalled(daemon, &daemon->progress.disk);
        return news && news->is_disk_hung;
}

static bool is_damaged(const struct daemon *daemon, uint64_t node)
{
        const struct table_report *report = compare_report_of(daemon->replica, node);

        return report && report->is_damaged;
}

/* Returns true if this voter can write entries: it is not absent, and its disk does not hang. */
static bool can_write(const struct daemon *daemon, uint64_t node)
{
        return reach_absent_ms(daemon->replica, node) == 0 && !progress_is_disk_hung(daemon, node);
}

bool progress_is_working(const struct daemon *daemon, uint64_t node)
{
        return can_write(daemon, node) && !is_damaged(daemon, node);
}

/* Returns true if some voter's disk hangs, and the voters that can still write are no majority.
 *
 * If no disk hangs, only absent voters could make the majority fail. But the caller has just checked that the leader
 * hears from a majority, and reports of absence can be older than that. So the result is then false. */
static bool do_hung_disks_take_majority(const struct daemon *daemon)
{
        const struct raft_configuration *configuration = raft_configuration(replica_raft(daemon->replica));
        size_t hung = 0, writing = 0;

        for (size_t i = 0; i < configuration->count; i++) {
                if (configuration->members[i].standing != RAFT_VOTER)
                        continue;
                if (progress_is_disk_hung(daemon, configuration->members[i].id))
                        hung++;
                if (can_write(daemon, configuration->members[i].id))
                        writing++;
        }
        return hung > 0 && writing <= raft_configuration_voters(configuration) / 2;
}

bool progress_can_commit(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct stall *log = &daemon->progress.log;

        if (!raft_has_quorum(raft) || replica_damage(daemon->replica) != DAMAGE_NONE ||
            is_damaged(daemon, raft_leader(raft)))
                return false;
        /* The stall was measured at the last tick. It is already over if an entry has been applied since then. */
        if (has_stalled(daemon, log) && log->seen == replica_applied(daemon->replica))
                return false;
        return !do_hung_disks_take_majority(daemon);
}

static void add_hung_disk(const struct daemon *daemon, const struct raft_member *member, char *text, size_t size)
{
        const char *host = replica_host_name(daemon->replica, member->id);

        if (text[0] != '\0')
                (void)text_add(text, size, ", and ");
        if (host[0] != '\0')
                (void)text_add(text, size, "the disk of %s on %s hangs", member->name, host);
        else
                (void)text_add(text, size, "the disk of %s hangs", member->name);
}

/* Logs each change of the set of hung disks. A host whose disk hangs may be unable to write its journal. So each node
 * logs the disks of all voters, and not only its own. */
static void report_hung_disks(struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);
        const struct raft_configuration *configuration = raft_configuration(raft);
        char hung[sizeof(daemon->progress.logged)] = "";

        for (size_t i = 0; i < configuration->count; i++) {
                const struct raft_member *member = &configuration->members[i];
                const bool is_of_interest = member->id == raft_id(raft) || member->standing == RAFT_VOTER;

                if (is_of_interest && progress_is_disk_hung(daemon, member->id))
                        add_hung_disk(daemon, member, hung, sizeof(hung));
        }
        if (strcmp(hung, daemon->progress.logged) == 0)
                return;
        (void)strcpy(daemon->progress.logged, hung);
        if (*hung)
                diag_explained(DIAG_WARNING, MESSAGE_DISK_HUNG, "%s: such a node does not count for the majority",
                               hung);
        else
                diag_notice("no connected node has a hung disk any more");
}

static bool is_active_voter(const struct daemon *daemon)
{
        const struct raft *raft = replica_raft(daemon->replica);

        return !daemon->stopping && raft_configuration_votes(raft_configuration(raft), raft_id(raft));
}

/* Measures how long the current write has lasted, and makes an idle voter test its disk. */
static void check_disk(struct daemon *daemon, uint64_t step_ms)
{
        struct node_progress *progress = &daemon->progress;
        uint64_t last_write = store_durable_token(daemon->store);
        bool is_writing = store_is_writing(daemon->store);
        const bool is_first_tick = progress->probe_at == 0;
        const bool is_tested_by_writes = is_writing || last_write != progress->disk.seen;

        if (is_first_tick || is_tested_by_writes || !is_active_voter(daemon))
                progress->probe_at = daemon->now + PROBE_MS;
        if (daemon->now >= progress->probe_at)
                store_probe(daemon->store);
        update_stall(&progress->disk, last_write, is_writing, step_ms);
}

void progress_note_chunk(struct daemon *daemon)
{
        daemon->progress.chunk_wait_ms = stall_limit_ms(daemon);
}

bool progress_is_snapshot_arriving(const struct daemon *daemon)
{
        return daemon->progress.chunk_wait_ms > 0;
}

/* Measures how long this node has known of newer entries, but applied none. Time without a leader does not count,
 * because members.c has its own warning for that. */
static void check_log(struct daemon *daemon, uint64_t step_ms)
{
        struct node_progress *progress = &daemon->progress;
        uint64_t applied = replica_applied(daemon->replica);
        const bool should_rise = applied < replica_newest_index(daemon->replica);
        const uint64_t led_ms = raft_has_quorum(replica_raft(daemon->replica)) ? step_ms : 0;

        update_stall(&progress->log, applied, should_rise, led_ms);
        progress->chunk_wait_ms -= MIN(progress->chunk_wait_ms, led_ms);
}

/* Warns once of each stall that no snapshot explains, and then logs its end. */
static void report_stalled_log(struct daemon *daemon)
{
        struct node_progress *progress = &daemon->progress;

        if (!has_stalled(daemon, &progress->log)) {
                if (progress->has_warned_of_log)
                        diag_notice("changes are completed again");
                progress->has_warned_of_log = false;
                return;
        }
        if (progress->has_warned_of_log || progress_is_snapshot_arriving(daemon))
                return;
        progress->has_warned_of_log = true;
        diag_explained(DIAG_WARNING, MESSAGE_DISK_HUNG,
                       "there is a leader, but no change has been completed here for %" PRIu64
                       " seconds: run \"dlockctl status --problems\", and check the disks of the voters "
                       "and the MTU of the network",
                       progress->log.lasted_ms / 1000);
}

void progress_tick(struct daemon *daemon)
{
        uint64_t step_ms = MIN(daemon->now - daemon->progress.ticked_at, (uint64_t)STEP_MS);

        daemon->progress.ticked_at = daemon->now;
        check_disk(daemon, step_ms);
        check_log(daemon, step_ms);
        report_stalled_log(daemon);
        report_hung_disks(daemon);
}
