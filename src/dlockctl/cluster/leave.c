/* leave.c - "dlockctl leave": takes this host out of its cluster.
 *
 * First the host gives up its services and jobs, because only a member can hand them over. Then its nodes are removed
 * from the cluster, and at last they are disabled. Each step does only what is left, so the command can be repeated. */
#include <poll.h>
#include <string.h>

#include "base/text.h"
#include "dlockctl/host/job_units.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/jobs/hosts.h"
#include "dlockctl/locks/allow.h"
#include "format/hold_unit.h"
#include "node.h"

#define TRIES 5
#define RETRY_MS 200

struct options {
        bool yes;
};

struct leave {
        enum {
                LEAVE_GONE,      /* no node of this host is a member, or can start */
                LEAVE_NO_ANSWER, /* no node answers here, as on the host of a witness */
                LEAVE_GUEST,     /* it may not remove its own node */
                LEAVE_MEMBER,
        } standing;
        const char *node; /* that answers */
        char *others;     /* the other members on this host, with a space between them */
        char *units;      /* the enabled units of dlock that are no nodes, in the same way */
};

static bool has_node_in_use(void)
{
        for (unsigned number = 0; number < UNITS_NODES; number++)
                if (units_may_run(number) && units_is_in_use(number))
                        return true;
        return false;
}

/* Ends the command if the other hosts could not work without this one. The cluster would refuse the removal too, but
 * only after this host has given up its work. */
static void set_standing_or_refuse(struct leave *leave, const struct members *members)
{
        int voters = 0, working = 0, servers = 0;

        for (const struct member *member = members->all; member < members->all + members->count; member++) {
                if (strcmp(member->name, leave->node) == 0) {
                        leave->standing = member->link.guest ? LEAVE_GUEST : LEAVE_MEMBER;
                } else if (strcmp(member->link.kind, "this-host") == 0) {
                        phrase_join(&leave->others, " ", member->name);
                } else if (member->voter) {
                        voters++;
                        working += member_is_working(member);
                        servers += !member->witness;
                }
        }
        if (leave->standing != LEAVE_MEMBER)
                return;
        if (servers == 0)
                tool_die(EXIT_USAGE,
                         "no other host votes and serves clients: add one with \"dlockctl invite\" first; "
                         "to uninstall the last host, only purge the packages");
        if (working <= voters / 2)
                tool_die(EXIT_USAGE,
                         "without this host, only %d of %d voters would work: start or remove the others first",
                         working, voters);
}

static void find_standing(struct tool *tool, struct leave *leave)
{
        _cleanup_members_ struct members *members = NULL;
        struct dlock_answer answer;

        if (!has_node_in_use())
                return;
        leave->standing = LEAVE_NO_ANSWER;
        tool->servers = "local";
        tool_require(tool_open(tool));
        /* A node that was removed a moment ago does not know it yet. */
        for (unsigned tries = 0; tries < TRIES; tries++) {
                if (dlock_status(tool->dlock, &answer) < 0 || answer.outcome != DLOCK_YES)
                        return;
                leave->node = phrase("%s", answer.status->node);
                if (TEXT_IS_ONE_OF(answer.status->role, "removed", "joining")) {
                        leave->standing = LEAVE_GONE;
                        return;
                }
                if (node_has_caught_up(tool->dlock) && (members = members_ask(tool->dlock))) {
                        set_standing_or_refuse(leave, members);
                        return;
                }
                (void)poll(NULL, 0, RETRY_MS);
        }
        tool_die(EXIT_UNREACHABLE,
                 "the node of this host has no majority, so it cannot leave: to disable it anyway, "
                 "run \"" UNITS_STOP_ALL "\" and this command again");
}

static void show_plan(const struct leave *leave)
{
        if (leave->standing == LEAVE_GUEST || leave->standing == LEAVE_MEMBER)
                tool_say("This drains this host, and drops it from its jobs. A job that runs here now is stopped.");
        if (leave->standing == LEAVE_MEMBER)
                tool_say("It removes %s%s%s from the cluster.", leave->node, *leave->others ? " " : "", leave->others);
        if (*leave->units)
                tool_say("It disables %s.", leave->units);
        tool_say("It disables the nodes of this host, and renames their state directories.");
}

/* The service of a job is stopped together with its timer. Otherwise a start that is still waiting would record this
 * host in the job again. */
static void disable_units(const struct leave *leave)
{
        char *rest = phrase("%s", leave->units);

        for (const char *unit; *leave->units && (unit = strsep(&rest, " "));) {
                int size = (int)(strlen(unit) - strlen(".timer"));

                if (text_after(unit, JOB_UNIT_PREFIX) && strcmp(unit + size, ".timer") == 0)
                        tool_require(SYSTEMCTL("stop", unit, phrase("%.*s.service", size, unit)));
                tool_require(SYSTEMCTL("stop", unit));
                tool_require(SYSTEMCTL("disable", unit));
        }
        /* A hold is not enabled itself, and would go on waiting for its service. */
        tool_require(SYSTEMCTL("stop", HOLD_UNIT_PREFIX "*.service"));
        systemctl_sync();
}

static void give_up_work(struct tool *tool, const struct leave *leave)
{
        char *no_operands[] = { NULL };

        if (leave->standing == LEAVE_GONE || leave->standing == LEAVE_NO_ANSWER) {
                disable_units(leave);
                return;
        }
        if (command_call(&drain_command, tool, tool->servers, NULL, no_operands) != EXIT_YES)
                tool_die(EXIT_NO,
                         "this host is drained, but stays a member until its services run elsewhere: correct that and "
                         "run this command again, or run \"dlockctl undrain\"");
        disable_units(leave);
        hosts_forget_everywhere(tool->dlock, leave->standing == LEAVE_GUEST ? leave->node : host_own_name(), false);
        /* Otherwise the cluster would list it as drained for ever. */
        tool_require(command_call(&undrain_command, tool, tool->servers, NULL, no_operands));
}

static void remove_members(struct tool *tool, const struct leave *leave)
{
        char *rest = phrase("%s%s%s", leave->others, *leave->others ? " " : "", leave->node);
        struct dlock_answer answer;

        for (const char *name; (name = strsep(&rest, " "));) {
                allow_warn_of_former(tool, name);
                tool_require(tool_ask_node(tool, DLOCK_OP_REMOVE, name, &answer));
        }
}

/* A dlock-leader that knows other members never creates a cluster, because it may only have lost its disk. This host
 * has left on purpose, so "dlockctl create" must work again. */
static void forget_members(void)
{
        const struct node_settings leader = node_read_settings(0);
        const char *options[] = { phrase("--peers=%s", leader.peers), "--join=none", NULL };

        if (strcmp(leader.join, "none") != 0)
                node_require_success(node_run_dlockd(options, 0, NULL));
        (void)unlink(phrase("%s/cluster/members", host_config_directory()));
}

/* False: this host had none. */
static bool end_nodes(void)
{
        bool had_any = has_node_in_use();

        for (struct node_settings node = { 0 }; node_next(&node);) {
                had_any = had_any || node.database;
                node_end(node.number, NULL, "before-leave");
        }
        forget_members();
        return had_any;
}

static int print_result(const struct tool *tool, const struct leave *leave, bool had_nodes)
{
        bool is_out = leave->standing == LEAVE_GONE || leave->standing == LEAVE_MEMBER;

        if (tool->json) {
                tool_put_json(JSON_OBJECT(JSON_BOOL("left", is_out), JSON_TEXT("node", leave->node),
                                          JSON_BOOL("changed", had_nodes || *leave->units)));
        } else {
                tool_say("This host %s. Delete its crontab lines that use dlockctl.",
                         leave->standing == LEAVE_MEMBER ? "has left the cluster" : "runs no node now");
                if (*leave->units)
                        tool_say(
                                "If it joins again, repeat \"job add\" or \"job apply\", "
                                "\"service add\" and \"alarm add\" here.");
        }
        if (is_out)
                return EXIT_YES;
        (void)fflush(stdout);
        return tool_fail(EXIT_NO, "%s: run \"dlockctl remove %s\" on a host that votes",
                         leave->standing == LEAVE_GUEST ? "a guest cannot remove its node"
                                                        : "no node answered here, so it may still be a member",
                         leave->standing == LEAVE_GUEST ? leave->node : host_own_name());
}

static int command_leave(struct tool *tool, _unused_ char **operands)
{
        const struct options *options = tool->options;
        struct leave leave = { .standing = LEAVE_GONE, .node = "", .others = "" };

        node_require_root("take a host out");
        leave.units = units_list_others();
        find_standing(tool, &leave);
        if (!tool->json)
                show_plan(&leave);
        tool_require(host_ask_to_go_on(tool, options->yes));
        give_up_work(tool, &leave);
        if (leave.standing == LEAVE_MEMBER)
                remove_members(tool, &leave);
        return print_result(tool, &leave, end_nodes());
}

static const struct command_option option_table[] = {
        OPTION({ "yes", VALUE_FLAG, VALUE_IN(struct options, yes) }, .help = "do it without asking"),
};

const struct command leave_command = {
        COMMAND("leave", "", 0, 0, "Take this host out of the cluster", command_leave, .changes = true),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "Drains this host, drops it from its jobs, removes its node from the cluster, and\n"
                 "disables all units of dlock, with the alarm. The state directory is renamed.\n"
                 "It shows this first. On a terminal it then asks; elsewhere it needs --yes.\n"
                 "After an interruption, run it again. Only root can do this.\n"
                 "A guest, a witness or a stopped node cannot remove itself. The command then does\n"
                 "the rest, names the command for another host, and exits with 1.\n",
        .notes = "--json: the objects of drain and undrain, and then left, node, changed.\n",
};
