#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockctl/lease/waiting.h"
#include "dlockctl/tool.h"
#include "members.h"
#include "report/links.h"

const char status_details[] =
        "\n"
        "Shows whether there is a majority, the node that answers, its role, and the\n"
        "leader. Without a majority, no lock can be acquired or released. Voters that\n"
        "cannot reach each other are named, with the port to open.\n"
        "\n"
        "  --check                 exit with 1 if there is no majority\n"
        "\n"
        "--json: node, role (leader, candidate, follower, learner, joining, removed),\n"
        "term, commit, applied, leader, leader_age_ms, cluster, log_first, log_last,\n"
        "locks, voters, members, version, server, majority, voters_connected, no_grants,\n"
        "host, leader_host, guest, may_fail, warnings.\n";

/* From the list of members. */
struct surroundings {
        int connected;                       /* voters that are connected to the leader, itself included; -1: only the leader knows */
        int spare;                           /* how many of them may fail */
        struct json_object *warnings;        /* texts about voters that cannot reach each other */
        char no_grants[512];                 /* why the cluster grants no locks now; "": it does, as far as is known */
        char host[MEMBERS_HOST_SIZE], leader_host[MEMBERS_HOST_SIZE];
        bool guest;                          /* the node that answers */
};

static void print_text(const char *label, const char *text)
{
        (void)printf("%-9s", label);
        tool_print(stdout, text);
        (void)printf("\n");
}

static void print_node(const char *label, const char *name, const char *host)
{
        (void)printf("%-9s", label);
        tool_print(stdout, name);
        (void)printf("%s", *host ? " on " : "");
        tool_print(stdout, host);
        (void)printf("\n");
}

/* In words, because a node that follows may be called "leader". */
static void print_role(const struct dlock_status *status, bool guest)
{
        (void)printf("%-9s", "role");
        tool_print(stdout, status->role);
        if (strcmp(status->role, "leader") == 0)
                (void)printf(" (this node leads)");
        else if (strcmp(status->role, "follower") == 0)
                (void)printf(" (another node leads)");
        else if (guest)
                (void)printf(" (this host is a guest: it uses locks, but never votes or leads)");
        (void)printf("\n");
}

/* Scripts read the line of the majority up to "may fail". */
static void print_health(const struct dlock_status *status, const struct surroundings *around)
{
        size_t warnings = json_object_array_length(around->warnings);

        (void)printf("%-9s%s", "majority", *status->leader ? "yes" : "no: no lock can be acquired or released now");
        if (*status->leader && around->connected >= 0) {
                (void)printf(": %d of %" PRIu64 " voters are connected, ", around->connected, status->voters);
                if (warnings > 0 && around->spare == 0)
                        (void)printf("but the loss of one can stop the cluster");
                else
                        (void)printf("and %d more may fail without stopping the cluster", around->spare);
        }
        (void)printf("\n");
        for (size_t i = 0; i < warnings; i++)
                print_text("warning", json_object_get_string(json_object_array_get_idx(around->warnings, i)));
        if (*around->no_grants)
                print_text("grants", around->no_grants);
}

static void print_status(const struct dlock_status *status, const char *server, const struct surroundings *around)
{
        char age[64];

        print_health(status, around);
        print_node("node", status->node, around->host);
        print_role(status, around->guest);
        if (*status->leader)
                print_node("leader", status->leader, around->leader_host);
        else
                print_text("leader", "none known");
        if (status->leader_age_ms != 0)
                print_text("", tool_age(status->leader_age_ms, age));
        print_text("cluster", *status->cluster ? status->cluster : "none: this node has not joined one yet");
        (void)printf("%-9s%" PRIu64 "\n", "term", status->term);
        (void)printf("%-9s%" PRIu64 "\n", "commit", status->commit);
        (void)printf("%-9s%" PRIu64 "\n", "applied", status->applied);
        (void)printf("%-9s%" PRIu64 " to %" PRIu64 "\n", "log", status->log_first, status->log_last);
        (void)printf("%-9s%" PRIu64 "\n", "locks", status->locks);
        (void)printf("%-9s%" PRIu64 ", of which %" PRIu64 " vote\n", "members", status->members, status->voters);
        print_text("version", status->version);
        print_text("server", server);
}

static void put_status(const struct dlock_status *status, const char *server, const struct surroundings *around)
{
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "node", tool_json_text(status->node));
        json_object_object_add(object, "role", tool_json_text(status->role));
        json_object_object_add(object, "term", json_object_new_uint64(status->term));
        json_object_object_add(object, "commit", json_object_new_uint64(status->commit));
        json_object_object_add(object, "applied", json_object_new_uint64(status->applied));
        json_object_object_add(object, "leader", tool_json_text(status->leader));
        json_object_object_add(object, "leader_age_ms", tool_json_age(status->leader_age_ms));
        json_object_object_add(object, "cluster", tool_json_text(status->cluster));
        json_object_object_add(object, "log_first", json_object_new_uint64(status->log_first));
        json_object_object_add(object, "log_last", json_object_new_uint64(status->log_last));
        json_object_object_add(object, "locks", json_object_new_uint64(status->locks));
        json_object_object_add(object, "voters", json_object_new_uint64(status->voters));
        json_object_object_add(object, "members", json_object_new_uint64(status->members));
        json_object_object_add(object, "version", tool_json_text(status->version));
        json_object_object_add(object, "server", tool_json_text(server));
        json_object_object_add(object, "majority", json_object_new_boolean(*status->leader != 0));
        json_object_object_add(object, "voters_connected", around->connected >= 0 ? json_object_new_int(around->connected) : NULL);
        json_object_object_add(object, "no_grants", tool_json_text(around->no_grants));
        json_object_object_add(object, "host", tool_json_text(around->host));
        json_object_object_add(object, "leader_host", tool_json_text(around->leader_host));
        json_object_object_add(object, "guest", json_object_new_boolean(around->guest));
        json_object_object_add(object, "may_fail", around->connected >= 0 ? json_object_new_int(around->spare) : NULL);
        json_object_object_add(object, "warnings", json_object_get(around->warnings));
        tool_put_json(object);
}

static void ask_members(const struct tool *tool, const struct dlock_status *status, struct surroundings *ret_around)
{
        _cleanup_free_ char *links = NULL;
        struct dlock_answer answer;
        struct member_link link;
        char text[GAP_TEXT_BYTES];
        bool leads = false;
        int count = 0;

        *ret_around = (struct surroundings){ .connected = -1, .warnings = json_object_new_array() };
        if (!members_ask(tool->dlock, &answer, &links))
                return;
        (void)snprintf(ret_around->no_grants, sizeof(ret_around->no_grants), "%s", answer.reason);
        for (size_t i = 0; i < answer.count; i++) {
                const struct dlock_member *member = &answer.members[i];

                count += member->voter && member->linked;
                leads = leads || (member->leader && member->match != 0);
                if (strcmp(member->name, status->node) == 0) {
                        members_host(member, ret_around->host);
                        links_find(links, member->id, &link);
                        ret_around->guest = link.guest;
                }
                if (strcmp(member->name, status->leader) == 0)
                        members_host(member, ret_around->leader_host);
        }
        ret_around->connected = leads ? count : -1;
        ret_around->spare = MAX(links_spare(&answer, links, NULL), 0);
        for (size_t at = 0; links_next_gap(&answer, links, &at, text);)
                (void)json_object_array_add(ret_around->warnings, json_object_new_string(text));
}

/* The next request overwrites the texts of an answer. */
static const char *keep(char place[512], const char *text)
{
        (void)snprintf(place, 512, "%s", text);
        return place;
}

int command_status(struct tool *tool, char **operands)
{
        char texts[6][512];
        struct surroundings around;
        struct dlock_status status;
        struct dlock_answer answer;
        const char *server;
        int code = tool_open(tool);

        (void)operands;
        if (code)
                return code;
        if (waiting_ask(tool, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, &answer) < 0)
                return tool_call_failed(tool);
        code = tool_outcome(&answer);
        if (code)
                return code;
        status = *answer.status;
        status.node = keep(texts[0], status.node);
        status.role = keep(texts[1], status.role);
        status.leader = keep(texts[2], status.leader);
        status.cluster = keep(texts[3], status.cluster);
        status.version = keep(texts[4], status.version);
        server = keep(texts[5], answer.server);
        ask_members(tool, &status, &around);
        (tool->json ? put_status : print_status)(&status, server, &around);
        (void)json_object_put(around.warnings);
        return tool->check && !*status.leader ? EXIT_NO : EXIT_YES;
}
