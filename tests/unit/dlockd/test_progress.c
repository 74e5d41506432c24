/* O10: when a node says that it can get a change done. It leads three voters, and all around it is made up here.
 * cluster/repair/test_hung_disk.py has real nodes. */
#include <check.h>

#include "dlockd/daemon.h"
#include "replica/compare.h"
#include "replica/damage.h"
#include "replica/reach.h"
#include "unit/suite.h"

static struct daemon node;
static struct peer_news news[4];
static uint64_t applied, newest, queued, durable;
static struct raft_configuration voters = {
        .count = 3,
        .members = { { .id = 1, .standing = RAFT_VOTER },
                     { .id = 2, .standing = RAFT_VOTER },
                     { .id = 3, .standing = RAFT_VOTER } },
};

#pragma GCC diagnostic ignored "-Wunused-parameter"
#define STUB(declaration, value) \
        declaration              \
        {                        \
                return value;    \
        }

STUB(struct raft *replica_raft(struct replica *replica), NULL)
STUB(uint64_t raft_id(const struct raft *raft), 1)
STUB(uint64_t raft_leader(const struct raft *raft), 1)
STUB(bool raft_has_quorum(const struct raft *raft), true)
STUB(const struct raft_configuration *raft_configuration(const struct raft *raft), &voters)
STUB(enum damage replica_damage(const struct replica *replica), DAMAGE_NONE)
STUB(const struct table_report *compare_report_of(const struct replica *replica, uint64_t id), NULL)
STUB(uint64_t reach_absent_ms(const struct replica *replica, uint64_t id), 0)
STUB(uint64_t replica_applied(const struct replica *replica), applied)
STUB(uint64_t replica_newest_index(const struct replica *replica), newest)
STUB(const char *replica_host_name(const struct replica *replica, uint64_t id), "")
STUB(const struct peer_news *peer_hub_gossip(const struct peer_hub *hub, uint64_t id), &news[id])
STUB(bool store_is_writing(const struct store *store), queued > durable)
STUB(uint64_t store_durable_token(const struct store *store), durable)

void store_probe(struct store *store)
{
        queued++;
}

static void tick(unsigned count, uint64_t step_ms)
{
        while (count-- > 0) {
                node.now += step_ms;
                progress_tick(&node);
        }
}

TEST(one_hung_disk_leaves_the_majority_and_two_take_it)
{
        news[2].is_disk_hung = true;
        ck_assert(progress_can_commit(&node) && !progress_is_working(&node, 2) && progress_is_working(&node, 3));
        news[3].is_disk_hung = true;
        ck_assert(!progress_can_commit(&node));
}

TEST(a_log_that_stands_still_takes_the_majority_and_a_slow_one_does_not)
{
        for (newest = 5; applied < 4; applied++) {
                tick(9, 1000);
                ck_assert(progress_can_commit(&node));
        }
        tick(11, 1000);
        ck_assert(!progress_can_commit(&node));
        applied++;
        ck_assert(progress_can_commit(&node));
}

TEST(a_snapshot_takes_the_majority_but_causes_a_warning_only_if_it_gets_stuck)
{
        newest = 5;
        for (int chunk = 0; chunk < 3; chunk++) {
                progress_note_chunk(&node);
                tick(9, 1000);
        }
        ck_assert(!progress_can_commit(&node) && !node.progress.has_warned_of_log);
        tick(1, 1000);
        ck_assert(!progress_is_snapshot_arriving(&node) && node.progress.has_warned_of_log);
        applied = newest;
        tick(1, 1000);
        ck_assert(progress_can_commit(&node) && !node.progress.has_warned_of_log);
}

TEST(an_idle_voter_finds_its_hung_disk)
{
        tick(25, 1000);
        ck_assert(queued == 1 && !progress_is_disk_hung(&node, 1));
        tick(10, 1000);
        ck_assert(queued == 1 && progress_is_disk_hung(&node, 1) && progress_can_commit(&node));
        durable++;
        tick(1, 1000);
        ck_assert(!progress_is_disk_hung(&node, 1));
}

TEST(a_pause_of_the_process_is_no_stall)
{
        queued = newest = 1;
        tick(1, 1000);
        tick(1, 3600000);
        ck_assert(!progress_is_disk_hung(&node, 1) && progress_can_commit(&node));
}
