/* join_local.c - waits for the local node while it starts, and reads its status and its members.
 *
 * The "leader unit" is the systemd unit dlock-leader, whose node creates a cluster. It need not lead in Raft.
 * A "trial" is a test cluster whose nodes all listen on loopback. */
#include "join_local.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/file.h"
#include "format/status_line.h"
#include "join.h"

/* A leader unit without data answers nobody for 3 s, while it listens for an existing cluster. */
#define LISTEN_MS 4000
/* Then it makes its own cluster, and the other nodes of a trial join it. On a busy host that may take this long. */
#define SETTLE_MS 20000

/* Returns true if the leader unit has made a cluster or may still make one. Only its status line in systemd shows when
 * it has given that up, and just waits to be admitted to an existing cluster. */
static bool may_leader_unit_make_cluster(void)
{
        PHRASE_SCOPE;
        const char *text = node_read_status(units_of(JOIN_LEADER_UNIT).service);

        return text[0] != '\0' && status_line_parse(text).role != STATUS_JOINING;
}

/* Returns true if the node may soon be in a working cluster, so that it is worth asking again. */
static bool is_still_starting(const struct dlock_status *status, uint64_t waited_ms)
{
        const bool is_member = strcmp(status->role, "joining") != 0;
        const bool is_about_to_elect_itself = status->members == 1 && status->leader[0] == '\0';
        const bool has_received_members = status->members > 0;

        if (waited_ms >= SETTLE_MS)
                return false;
        if (is_member)
                return is_about_to_elect_itself;
        /* A node that has lost its database may wait for ever. So after LISTEN_MS, go on only if a cluster has sent its
         * list of members, or if this host may be about to make one. */
        return waited_ms < LISTEN_MS || has_received_members || may_leader_unit_make_cluster();
}

/* Returns true if this host has a leader unit whose settings make it listen on loopback. */
static bool may_have_trial(void)
{
        const bool has_unit = units_is_enabled(JOIN_LEADER_UNIT) || file_may_exist(units_directory(JOIN_LEADER_UNIT));
        struct node_settings settings;
        struct address address;

        if (!has_unit || node_try_settings(JOIN_LEADER_UNIT, &settings) != 0)
                return false;

        return address_parse(settings.peers, 0, &address) && address_is_local(&address);
}

/* Asks for the status until the node has finished starting. Returns false if it does not answer. */
static bool wait_for_status(struct dlock *dlock, uint32_t timeout_ms, struct dlock_answer *ret_answer)
{
        const struct dlock_request request = { .operation = DLOCK_OP_STATUS, .timeout_ms = timeout_ms };
        uint64_t began_at_ms = clock_boottime_ms();

        while (dlock_ask(dlock, &request, ret_answer) == 0 && ret_answer->outcome == DLOCK_YES) {
                if (!is_still_starting(ret_answer->status, clock_boottime_ms() - began_at_ms))
                        return true;
                (void)poll(NULL, 0, NODE_POLL_MS);
        }
        return false;
}

/* Only a trial that is just starting is worth a long wait. Any other node may never answer, because people often run
 * this command on a host whose node is damaged or out of date. */
static uint32_t choose_timeout_ms(void)
{
        return may_have_trial() ? SETTLE_MS : LISTEN_MS;
}

static struct members *ask_members(struct dlock *dlock)
{
        const struct dlock_request request = { .operation = DLOCK_OP_MEMBERS, .timeout_ms = NODE_ANSWER_MS };
        struct dlock_answer answer;

        if (dlock_ask(dlock, &request, &answer) < 0)
                return NULL;

        struct members *members = members_take(dlock);
        members_ask_links(members, dlock);
        return members;
}

struct local_cluster local_cluster_open(const struct tool *tool)
{
        struct local_cluster cluster = { .id = "", .node_name = "" };
        struct dlock_answer answer;

        if (tool_new_handle(tool, tool->servers ? tool->servers : "local", &cluster.dlock) != 0)
                return cluster;

        if (!wait_for_status(cluster.dlock, choose_timeout_ms(), &answer))
                return cluster;

        /* The next request overwrites the answer, so its strings are copied. */
        cluster.id = phrase("%s", answer.status->cluster);
        cluster.node_name = phrase("%s", answer.status->node);
        if (answer.status->leader[0] != '\0')
                cluster.members = ask_members(cluster.dlock);
        return cluster;
}

void local_cluster_close(struct local_cluster *cluster)
{
        members_free(&cluster->members);
        cluster->dlock = dlock_free(cluster->dlock);
}
