/* join_dlockd.c - runs "dlockd --join", and turns its output into structs.
 *
 * dlockctl cannot speak the protocol between nodes, so dlockd does that for it. dlockd reads the invite code from its
 * standard input, and prints one KEY=VALUE on each line:
 *
 *     standing=member
 *     name=follower-1
 *     runs=yes
 *
 * fields_get() returns the value of such a line, or "". fields_find() tells whether the line is there. */
#include "join_dlockd.h"

#include <string.h>

#include "base/cleanup.h"
#include "dlockctl/host/program.h"
#include "format/lineage.h"

/* The words that dlockd/join/member_query.c prints. */
static const char *const standing_words[] = {
        [STANDING_MEMBER] = "member",
        [STANDING_MOVED] = "moved",
        [STANDING_HALF_JOINED] = "joined",
        [STANDING_REPLACED] = "replaced",
        [STANDING_COPY] = "copy",
        [STANDING_REMOVED] = "removed",
        [STANDING_STRANGER] = "unknown",
        [STANDING_KEYLESS] = "keyless",
        [STANDING_EMPTY] = "none",
        /* dlockd has no word for this one: see is_in_old_cluster(). */
        [STANDING_OLD_CLUSTER] = NULL,
};

/* --- running dlockd --- */

/* The end of the command line, such as "--known follower 2". It ends at the first NULL. */
struct node_arguments {
        const char *option;
        const char *kind;
        const char *number;
};

static struct node_arguments arguments_for_node(const char *option, unsigned number)
{
        if (number == JOIN_LEADER_UNIT)
                return (struct node_arguments){ .option = option, .kind = "leader" };

        return (struct node_arguments){ .option = option, .kind = "follower", .number = phrase("%u", number) };
}

/* Returns 0 if dlockd has succeeded. node_require_success() ends the command for any other result. */
static int run_dlockd(const struct join_request *request, struct node_arguments arguments, const char **ret_output)
{
        const char *argv[] = {
                host_dlockd(),
                phrase("--config-dir=%s", host_config_directory()),
                phrase("--state-dir=%s", host_state_directory()),
                phrase("--join=%s", request->named_address),
                arguments.option,
                arguments.kind,
                arguments.number,
                NULL,
        };
        char buffer[INVITE_CODE_TEXT_BYTES];
        const char *input = invite_code_format(&request->code, buffer);

        return program_run(argv, input, ret_output);
}

/* --- examining a node --- */

/* The id of a restored or recovered cluster shows which cluster it comes from (format/lineage.h). */
static bool is_in_old_cluster(const char *output)
{
        struct id128 inviting;
        struct id128 own;

        if (!id128_parse(fields_get(output, "cluster"), &inviting))
                return false;
        if (!id128_parse(fields_get(output, "own_cluster"), &own))
                return false;

        return lineage_replaces(inviting, own);
}

static enum standing parse_standing(const char *output)
{
        const char *word = fields_get(output, "standing");

        if (is_in_old_cluster(output))
                return STANDING_OLD_CLUSTER;

        for (size_t i = 0; i < ARRAY_SIZE(standing_words); i++)
                if (standing_words[i] && strcmp(word, standing_words[i]) == 0)
                        return (enum standing)i;

        return STANDING_STRANGER;
}

static struct local_node parse_node(const char *output, unsigned number)
{
        const char *directory = fields_get(output, "directory");
        struct local_node node = {
                .number = number,
                .standing = parse_standing(output),
                .runs = strcmp(fields_get(output, "runs"), "yes") == 0,
                .address = fields_get(output, "address"),
                .twin_address = fields_get(output, "twin"),
                .contact_address = fields_get(output, "join"),
                .own_cluster = fields_get(output, "own_cluster"),
                .inviting_cluster = fields_get(output, "cluster"),
                .output = output,
        };

        if (node.standing != STANDING_EMPTY && directory[0] != '\0')
                node.directory = directory;
        if (fields_find(output, "socket"))
                node.socket = fields_get(output, "socket");

        return node;
}

struct local_node join_dlockd_examine(const struct join_request *request, unsigned number)
{
        const char *output;

        node_require_success(run_dlockd(request, arguments_for_node("--known", number), &output));
        return parse_node(output, number);
}

bool join_dlockd_try_examine(const struct join_request *request, unsigned number, struct local_node *ret_node)
{
        const char *output;

        if (run_dlockd(request, arguments_for_node("--known", number), &output) != 0)
                return false;

        *ret_node = parse_node(output, number);
        return true;
}

/* --- the member of this host --- */

static _Noreturn void die_of_missing_field(void)
{
        tool_die(EXIT_USAGE, "%s does not say which node this is: it has another version than dlockctl", host_dlockd());
}

static const char *require_field(const char *output, const char *key)
{
        if (!fields_find(output, key))
                die_of_missing_field();

        return fields_get(output, key);
}

static struct join_member parse_member(const char *output, unsigned number, enum join_origin origin)
{
        return (struct join_member){
                .origin = origin,
                .number = number,
                .name = require_field(output, "name"),
                .role = require_field(output, "role"),
                .address = require_field(output, "address"),
                .cluster = fields_get(output, "cluster"),
                /* The contact is the member of the inviting cluster that has answered. */
                .contact_name = require_field(output, "member"),
                .contact_address = require_field(output, "join"),
        };
}

struct join_member join_dlockd_describe_member(const struct local_node *node)
{
        const enum join_origin origin = node->runs ? JOIN_RUNNING_MEMBER : JOIN_STOPPED_MEMBER;
        struct join_member member = parse_member(node->output, node->number, origin);

        member.has_moved = node->standing == STANDING_MOVED;
        return member;
}

const char *join_dlockd_check_code(const struct join_request *request)
{
        const char *output;

        node_require_success(run_dlockd(request, (struct node_arguments){ .option = "--offer" }, &output));
        return fields_get(output, "cluster");
}

int join_dlockd_make_member(const struct join_request *request, const char **ret_output)
{
        const struct node_arguments no_arguments = { .option = NULL };

        return run_dlockd(request, no_arguments, ret_output);
}

struct join_member join_dlockd_describe_made(const char *output)
{
        uint64_t number;

        if (!parse_u64(fields_get(output, "number"), &number))
                die_of_missing_field();

        const bool was_here_already = fields_find(output, "here") != NULL;
        return parse_member(output, (unsigned)number, was_here_already ? JOIN_RUNNING_MEMBER : JOIN_NEW_NODE);
}

void join_dlockd_move_member(const struct join_request *request, const struct join_member *member)
{
        const char *option = phrase("--peers=%s", member->address);
        const char *ignored_output;

        node_require_success(run_dlockd(request, arguments_for_node(option, member->number), &ignored_output));
}
