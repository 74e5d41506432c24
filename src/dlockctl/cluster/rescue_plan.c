/* rescue_plan.c - decides whether "dlockctl recover" or "dlockctl restore" makes a new cluster.
 *
 *   the situation                                         the result
 *   an earlier attempt of this command has made one       keep it                choose_action()
 *   the old cluster has a majority, or a successor        exit with a message    refuse_needless_rescue()
 *   recover: starting the node would give it a majority   exit with a message    is_start_enough()
 *   anything else                                         make a new cluster
 *
 * All "facts" come from dlockd, which reads a database or a backup, and asks the members that are listed there. The
 * "local" facts are about the present database of the node that rescue_choose_node() has chosen. */
#include "rescue_plan.h"

#include <inttypes.h>
#include <string.h>

#include "base/os/file.h"
#include "rescue_node.h"

/* --- the note of a restore --- */

/* In the directory of the settings. */
#define NOTE_FILE "restored"

/* Without a note, the values are "" and 0. */
struct note {
        bool exists;
        const char *backup;    /* see name_backup() */
        unsigned number;       /* of the node that was chosen */
        uint64_t tokens_above; /* the new cluster began above this token */
};

/* A backup is known by its cluster and its last entry, whatever its file is called. */
static const char *name_backup(const struct rescue_facts *backup)
{
        return phrase("%s/%" PRIu64, backup->cluster, backup->entry);
}

void rescue_write_note(const struct rescue_plan *plan)
{
        const char *text = phrase("backup=%s\nnumber=%u\ntokens_above=%" PRIu64 "\n", name_backup(&plan->source),
                                  plan->node.number, plan->source.tokens_above);
        int r = file_replace(host_config_directory(), NOTE_FILE, text, strlen(text), 0644);

        if (r < 0)
                tool_die(EXIT_USAGE, "cannot write %s/" NOTE_FILE ": %s", host_config_directory(), strerror(-r));
}

static struct note read_note(void)
{
        const char *text = node_read_file(NOTE_FILE);

        return (struct note){
                .exists = text[0] != '\0',
                .backup = fields_get(text, "backup"),
                .number = (unsigned)fields_get_number(text, "number"),
                .tokens_above = fields_get_number(text, "tokens_above"),
        };
}

/* --- refusals --- */

static bool has_working_cluster(const struct tool *tool)
{
        _cleanup_dlock_ struct dlock *dlock = NULL;

        tool_require(tool_new_handle(tool, tool->servers, &dlock));
        return node_has_caught_up(dlock);
}

/* A rescue must not make a second cluster beside one that works (SAFETY.md B1). */
static void refuse_living_cluster(const struct rescue_facts *facts)
{
        if (facts->member_with_majority[0] != '\0')
                tool_die(EXIT_USAGE,
                         "a majority of the cluster still works, with %s: to give this host a new node, run "
                         "\"dlockctl invite\" there; to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts",
                         facts->member_with_majority);
        if (facts->member_in_new_cluster[0] != '\0')
                tool_die(EXIT_USAGE,
                         "%s is in a new cluster already: run \"dlockctl invite\" there, and the printed command here",
                         facts->member_in_new_cluster);
}

/* Returns true if the node is merely stopped, and its start would bring the old cluster back. */
static bool is_start_enough(const struct rescue_facts *local)
{
        if (local->node_runs)
                return false;
        /* It is the only voter, and is sound. */
        if (!local->needs_rescue)
                return true;
        /* It makes a majority with the voters that run. */
        return local->running_member[0] != '\0' && local->enough_voters && !local->damaged;
}

static void refuse_needless_rescue(const struct rescue_request *request, const struct rescue_plan *plan)
{
        /* A cluster of one node always has a majority. It may still need a rescue, for damage or repeated tokens. */
        const bool is_alone_and_unsound = plan->local.members == 1 && plan->local.needs_rescue;

        refuse_living_cluster(&plan->source);
        refuse_living_cluster(&plan->local);
        if (!is_alone_and_unsound && has_working_cluster(request->tool))
                tool_die(EXIT_USAGE,
                         "a majority of this host's cluster still works: \"dlockctl invite\" adds hosts to it; "
                         "to give it up, first run \"" UNITS_STOP_ALL "\" on all hosts");
        if (!request->backup && is_start_enough(&plan->local))
                tool_die(EXIT_USAGE,
                         "the cluster has a majority with the node of this host: run \"systemctl start %s\"",
                         units_of(plan->node.number).service);
}

static void refuse_bad_plan(const struct rescue_request *request, const struct rescue_plan *plan)
{
        if (plan->node.socket[0] == '\0')
                tool_die(EXIT_USAGE, "%s: expected the path of a socket at the start of clients",
                         units_settings_file(plan->node.number));
        if (plan->action == RESCUE_MAKE_CLUSTER)
                refuse_needless_rescue(request, plan);
}

/* --- recognizing a repeated command --- */

/* Returns true if the node is the only member, and its data is sound. That is its state just after a rescue. */
static bool works_alone(const struct rescue_facts *facts)
{
        return facts->members == 1 && !facts->needs_rescue;
}

/* Returns true if the local database is the result of an earlier attempt at this same restore.
 *
 * The note alone does not prove that, because the attempt may have been interrupted before it replaced the database.
 * But a restore with tokens above 5000 makes a log that has reached entry 5000.
 * The log must also have reached --tokens-above, which the user may have raised since. */
static bool is_restored_already(const struct rescue_request *request, const struct note *note,
                                const struct rescue_facts *local, const struct rescue_facts *backup)
{
        const bool is_same_backup = strcmp(note->backup, name_backup(backup)) == 0;
        const bool has_high_tokens = local->entry >= note->tokens_above && local->entry >= request->tokens_above;

        return is_same_backup && has_high_tokens && works_alone(local);
}

static enum rescue_action choose_action(const struct rescue_request *request, const struct rescue_facts *local,
                                        bool is_repeated)
{
        if (!is_repeated)
                return RESCUE_MAKE_CLUSTER;
        if (request->grants_after_ms >= 0 && local->grants_wait)
                return RESCUE_CHANGE_WAIT;
        return RESCUE_KEEP_CLUSTER;
}

/* --- the plan --- */

static struct rescue_plan plan_recovery(const struct rescue_request *request, const struct rescue_choice *choice)
{
        const struct rescue_facts *local = &choice->facts;

        if (!choice->has_node || !rescue_facts_have_data(local))
                tool_die(EXIT_USAGE,
                         "this host has no database to recover from: run this command on a surviving host, "
                         "or \"dlockctl restore FILE\" with a backup");

        const bool is_repeated = local->was_rescued && works_alone(local);
        struct rescue_plan plan = {
                .action = choose_action(request, local, is_repeated),
                .node = choice->node,
                .local = *local,
                .source = *local,
        };

        refuse_bad_plan(request, &plan);
        plan.peers = rescue_choose_address(request, &plan.node, LOOPBACK_IS_MEANT);
        return plan;
}

/* New tokens must be above those of an earlier restore, and those of the local database (SAFETY.md B3). No token of a
 * database is higher than the index of its last entry. If an earlier restore began above 5000, and the local log has
 * reached entry 5200, the floor is 5200, unless --tokens-above is higher. */
static uint64_t choose_token_floor(const struct rescue_request *request, const struct note *note,
                                   const struct rescue_facts *local)
{
        const uint64_t highest_known_token = MAX(note->tokens_above, local->entry);

        return MAX(highest_known_token, request->tokens_above);
}

static struct rescue_facts read_backup_or_exit(const struct rescue_request *request, unsigned number,
                                               uint64_t token_floor)
{
        const char *output;

        node_require_success(rescue_run_restore(request, number, token_floor, RESCUE_PRINT_FACTS, &output));
        return rescue_facts_parse(output);
}

static struct rescue_plan plan_restore(const struct rescue_request *request, const struct rescue_choice *choice)
{
        const struct rescue_facts *local = &choice->facts;
        const struct note note = read_note();
        const bool is_new_host = !choice->has_node && !note.exists;
        /* An interrupted restore may have ended its node already. Without a note, the number is 0, for dlock-leader. */
        const struct node_settings node = choice->has_node ? choice->node : node_read_settings(note.number);
        const uint64_t token_floor = choose_token_floor(request, &note, local);
        const struct rescue_facts backup = read_backup_or_exit(request, node.number, token_floor);
        const bool is_repeated = is_restored_already(request, &note, local, &backup);
        struct rescue_plan plan = {
                .action = choose_action(request, local, is_repeated),
                .node = node,
                .local = *local,
                .source = backup,
                .token_floor = token_floor,
        };

        refuse_bad_plan(request, &plan);
        plan.peers = rescue_choose_address(request, &plan.node, is_new_host ? LOOPBACK_IS_DEFAULT : LOOPBACK_IS_MEANT);
        return plan;
}

struct rescue_plan rescue_make_plan(const struct rescue_request *request)
{
        const struct rescue_choice choice = rescue_choose_node(request);
        struct rescue_plan plan = request->backup ? plan_restore(request, &choice) : plan_recovery(request, &choice);

        plan.moves_node = request->address && strcmp(node_format_address(&plan.peers), plan.node.peers) != 0;
        for (unsigned number = 0; number < UNITS_NODES; number++)
                plan.ends[number] = choice.exists[number] && number != plan.node.number;
        return plan;
}
