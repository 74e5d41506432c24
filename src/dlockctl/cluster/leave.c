/* leave.c - "dlockctl leave": takes this host out of its cluster.
 *
 * First the host gives up its services and jobs, because only a member can hand them over. Then its nodes are removed
 * from the cluster, and at last they are disabled. Each step does only what is left, so the command can be repeated.
 * A step that fails prints a message and exits.
 *
 * A host can have several nodes. The command talks to the one that serves its clients. A "witness" is a voter without
 * clients, and a "guest" is an untrusted member. */
#include <poll.h>
#include <string.h>

#include "base/text.h"
#include "dlockctl/alarm/alarm.h"
#include "dlockctl/host/job_units.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/locks/allow.h"
#include "format/hold_unit.h"
#include "node.h"

#define LEADER_UNIT 0 /* the number of the node dlock-leader */
#define TRIES 5
#define RETRY_MS 200

struct options {
        bool yes;
};

enum standing {
        LEAVE_GONE,      /* no node of this host is a member, or can start */
        LEAVE_NO_ANSWER, /* no node answers here, as on the host of a witness */
        LEAVE_GUEST,     /* the node is a guest, which may not remove itself */
        LEAVE_MEMBER,    /* the node is a member that can remove itself */
};

/* What this host is to its cluster when the command begins. */
struct membership {
        enum standing standing;
        const char *node;        /* the name of the node that answers, or "" */
        struct members *members; /* the list that the node has given, or NULL; the command frees it */
};

/* --- finding the membership --- */

static void free_membership(struct membership *membership)
{
        members_free(&membership->members);
}

static bool has_node_in_use(void)
{
        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (units_may_run(number) && units_is_in_use(number))
                        return true;
        return false;
}

/* A "sibling" is another member on this host. */
static bool is_sibling(const struct membership *membership, const struct member *member)
{
        return member != members_find(membership->members, membership->node) &&
               strcmp(member->link.kind, "this-host") == 0;
}

/* Ends the command if the other hosts could not work without this one. The cluster would refuse the removal too, but
 * only after this host has given up its work. */
static void require_enough_other_voters(const struct membership *membership)
{
        const struct members *members = membership->members;
        const struct member *own = members_find(members, membership->node);
        int voters = 0, working = 0, servers = 0;

        for (size_t i = 0; i < members->count; i++) {
                const struct member *member = &members->all[i];

                if (member == own || is_sibling(membership, member) || !member->voter)
                        continue;
                voters++;
                if (member_is_working(member))
                        working++;
                if (!member->witness)
                        servers++;
        }
        if (servers == 0)
                tool_die(EXIT_USAGE,
                         "no other host votes and serves clients: add one with \"dlockctl invite\" first; "
                         "to uninstall the last host, only purge the packages");
        if (working <= voters / 2)
                tool_die(EXIT_USAGE,
                         "without this host, only %d of %d voters would work: start or remove the others first",
                         working, voters);
}

/* The result takes the list over. */
static struct membership judge_members(struct members *members, const char *node)
{
        const struct member *own = members_find(members, node);
        struct membership membership = { .standing = LEAVE_MEMBER, .node = node, .members = members };

        if (!own)
                membership.standing = LEAVE_NO_ANSWER;
        else if (own->link.guest)
                membership.standing = LEAVE_GUEST;
        return membership;
}

/* Connects the tool to the node of this host, if there is one. Exits if that node has no majority. */
static struct membership connect_to_own_node(struct tool *tool)
{
        const char *node = "";
        struct dlock_answer answer;

        if (!has_node_in_use())
                return (struct membership){ .standing = LEAVE_GONE, .node = node };

        tool->servers = "local";
        tool_require(tool_open(tool));
        for (unsigned tries = 0; tries < TRIES; tries++) {
                if (dlock_status(tool->dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                        return (struct membership){ .standing = LEAVE_NO_ANSWER, .node = node };

                node = phrase("%s", answer.status->node);
                if (TEXT_IS_ONE_OF(answer.status->role, "removed", "joining"))
                        return (struct membership){ .standing = LEAVE_GONE, .node = node };

                /* A node that was removed a moment ago does not know it yet, but it can no longer catch up. */
                if (node_has_caught_up(tool->dlock)) {
                        struct members *members = members_ask(tool->dlock);

                        if (members)
                                return judge_members(members, node);
                }
                (void)poll(NULL, 0, RETRY_MS);
        }
        tool_die(EXIT_UNREACHABLE,
                 "the node of this host has no majority, so it cannot leave: to disable it anyway, "
                 "run \"" UNITS_STOP_ALL "\" and this command again");
}

/* --- the steps ---
 *
 * "units" names the enabled units of dlock that are no nodes, such as timers, with spaces between them. */

static const char *name_own_members(const struct membership *membership)
{
        const struct members *members = membership->members;
        char *names = phrase("%s", membership->node);

        for (size_t i = 0; i < members->count; i++)
                if (is_sibling(membership, &members->all[i]))
                        phrase_add(&names, " %s", members->all[i].name);
        return names;
}

static void show_plan(const struct membership *membership, const char *units)
{
        if (membership->standing == LEAVE_GUEST || membership->standing == LEAVE_MEMBER)
                tool_say("This drains this host, and drops it from its jobs. A job that runs here now is stopped.");
        if (membership->standing == LEAVE_MEMBER)
                tool_say("It removes %s from the cluster.", name_own_members(membership));
        if (units[0] != '\0')
                tool_say("It disables %s.", units);
        tool_say("It disables the nodes of this host, and renames their state directories.");
}

/* The service of a job is stopped together with its timer. Otherwise a start that is still waiting would record this
 * host in the job again. */
static void disable_unit(const char *unit)
{
        const int stem_size = (int)(strlen(unit) - strlen(".timer"));
        const bool is_job_timer = text_after(unit, JOB_UNIT_PREFIX) && strcmp(unit + stem_size, ".timer") == 0;

        if (is_job_timer)
                tool_require(SYSTEMCTL("stop", unit, phrase("%.*s.service", stem_size, unit)));
        tool_require(SYSTEMCTL("stop", unit));
        tool_require(SYSTEMCTL("disable", unit));
}

static void disable_units(const char *units)
{
        char *copy = phrase("%s", units);
        char *rest;

        for (const char *unit = strtok_r(copy, " ", &rest); unit; unit = strtok_r(NULL, " ", &rest))
                disable_unit(unit);
        /* The unit that waits for the lock of a service is not enabled itself, and would go on waiting. */
        tool_require(SYSTEMCTL("stop", HOLD_UNIT_PREFIX "*.service"));
        systemctl_sync();
}

/* Moves the services away, and drops this host from its jobs, which know it by the name "host". */
static void hand_over_work(struct tool *tool, const char *host, const char *units)
{
        char *no_operands[] = { NULL };

        if (command_call(&drain_command, tool, tool->servers, /* options= */ NULL, no_operands) != EXIT_YES)
                tool_die(EXIT_NO,
                         "this host is drained, but stays a member until its services run elsewhere: correct that and "
                         "run this command again, or run \"dlockctl undrain\"");
        disable_units(units);
        hosts_forget_everywhere(tool->dlock, host, /* only_lost_timers= */ false);
        /* Otherwise the cluster would list it as drained for ever. */
        tool_require(command_call(&undrain_command, tool, tool->servers, /* options= */ NULL, no_operands));
}

static void remove_member(struct tool *tool, const char *name)
{
        struct dlock_answer answer;

        allow_warn_of_former(tool, name); /* warns of rules that still name the node */
        tool_require(tool_ask_node(tool, DLOCK_OP_REMOVE, name, &answer));
}

/* The node that answers comes last, because it takes the requests for the others. */
static void remove_members(struct tool *tool, const struct membership *membership)
{
        const struct members *members = membership->members;

        for (size_t i = 0; i < members->count; i++)
                if (is_sibling(membership, &members->all[i]))
                        remove_member(tool, members->all[i].name);
        remove_member(tool, membership->node);
}

static void withdraw(struct tool *tool, const struct membership *membership, const char *units)
{
        switch (membership->standing) {
        case LEAVE_MEMBER:
                hand_over_work(tool, host_own_name(), units);
                remove_members(tool, membership);
                break;
        case LEAVE_GUEST:
                /* A guest is not trusted to name its host, so jobs know it by the name of its node. */
                hand_over_work(tool, membership->node, units);
                break;
        case LEAVE_GONE:
        case LEAVE_NO_ANSWER:
                disable_units(units);
                break;
        }
}

/* A dlock-leader that knows other members never creates a cluster, because it may only have lost its disk. This host
 * has left on purpose, so "dlockctl create" must work again. */
static void forget_members(void)
{
        const struct node_settings leader = node_read_settings(LEADER_UNIT);
        const char *options[] = { phrase("--peers=%s", leader.peers), "--join=none", NULL };

        if (strcmp(leader.join, "none") != 0)
                node_require_success(node_run_dlockd(options, LEADER_UNIT, NULL));
        (void)unlink(phrase("%s/cluster/members", host_config_directory()));
}

/* Disables all nodes, and renames their state directories. Returns false if this host had none. */
static bool end_nodes(void)
{
        bool had_any = has_node_in_use();

        for (unsigned number = 0; number < UNITS_NODES; number++) {
                if (!units_may_run(number))
                        continue;

                const struct node_settings node = node_read_settings(number);
                if (node.database)
                        had_any = true;
                node_end(node.number, /* spared= */ NULL, "before-leave");
        }
        /* The nodes have started this timer, even if it was not enabled. */
        (void)SYSTEMCTL_TRY("stop", ALARM_TIMER);
        forget_members();
        return had_any;
}

/* --- the command --- */

static void print_result(enum standing standing, bool had_units)
{
        const char *state = standing == LEAVE_MEMBER ? "has left the cluster" : "runs no node now";

        tool_say("This host %s. Delete its crontab lines that use dlockctl.", state);
        if (had_units)
                tool_say("If it joins again, repeat \"job add\" or \"job apply\", and \"service add\" here.");
}

/* For a node that could not remove itself. Returns the exit status. */
static int ask_for_removal(const struct membership *membership)
{
        (void)fflush(stdout);
        if (membership->standing == LEAVE_GUEST)
                return tool_fail(EXIT_NO,
                                 "a guest cannot remove its node: run \"dlockctl remove %s\" on a host that votes",
                                 membership->node);
        return tool_fail(EXIT_NO,
                         "no node answered here, so it may still be a member: "
                         "run \"dlockctl remove %s\" on a host that votes",
                         host_own_name());
}

static int command_leave(struct tool *tool, _unused_ char **operands)
{
        const struct options *options = tool->options;

        node_require_root("take a host out");
        const char *units = units_list_others();
        _cleanup_(free_membership) struct membership membership = connect_to_own_node(tool);

        if (membership.standing == LEAVE_MEMBER)
                require_enough_other_voters(&membership);
        if (!tool->json)
                show_plan(&membership, units);
        tool_require(host_ask_to_go_on(tool, options->yes));

        withdraw(tool, &membership, units);
        const bool had_nodes = end_nodes();
        const bool had_units = units[0] != '\0';
        const bool is_out = membership.standing == LEAVE_GONE || membership.standing == LEAVE_MEMBER;

        if (tool->json)
                tool_put_json(JSON_OBJECT(JSON_BOOL("left", is_out), JSON_TEXT("node", membership.node),
                                          JSON_BOOL("changed", had_nodes || had_units)));
        else
                print_result(membership.standing, had_units);
        return is_out ? EXIT_YES : ask_for_removal(&membership);
}

static const struct command_option option_table[] = {
        { .value = { .name = "yes", .kind = VALUE_FLAG, VALUE_IN(struct options, yes) },
          .help = "do it without asking" },
};

const struct command leave_command = {
        .name = "leave",
        .operands = "",
        .operands_min = 0,
        .operands_max = 0,
        .summary = "Take this host out of the cluster",
        .run = command_leave,
        .changes = true,
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "Drains this host, drops it from its jobs, removes its node from the cluster, and\n"
                 "disables all units of dlock, with the alarm. The state directory is renamed.\n"
                 "It shows this first. On a terminal it then asks; elsewhere it needs --yes.\n"
                 "After an interruption, run it again. Only root can do this.\n"
                 "A guest, a witness or a stopped node cannot remove itself. The command then does\n"
                 "the rest, names the command for another host, and exits with 1.\n",
        .notes = "--json: the objects of drain and undrain, and then left, node, changed.\n",
};
