#include "members.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "dlockctl/lease/waiting.h"
#include "dlockctl/table.h"
#include "dlockctl/tool.h"
#include "report/links.h"

const char members_details[] =
        "\n"
        "Shows the host, role and state of each node, as the answering node sees them.\n"
        "BEHIND is the number of log entries that a node lacks. Only the leader knows it.\n"
        "LINK tells how that node is connected with the answering one: encrypted, within\n"
        "this host, or PLAIN, which others can read and change.\n"
        "VERSION is known of the nodes that are connected with it.\n"
        "\n"
        "  --keys                  list only the names and keys of the nodes: if\n"
        "                          two hosts show the same, nobody sits between them\n"
        "\n"
        "--json: name, id, role (leader, voter, learner), witness, preferred, state\n"
        "(connected, stopped, not connected), behind, address, level, host, link\n"
        "(encrypted, this-host, plain, none), key, guest, version, in one object\n"
        "per node.\n";

void members_host(const struct dlock_member *member, char host[MEMBERS_HOST_SIZE])
{
        const char *address = member->address, *end = strrchr(address, ':');
        size_t size = end ? (size_t)(end - address) : strlen(address);

        if (*address == '[' && size > 2) {   /* of IPv6 */
                address++;
                size -= 2;
        }
        (void)snprintf(host, MEMBERS_HOST_SIZE, "%.*s", (int)size, address);
}

/* Only the leader knows how far the others are behind. */
static bool leader_answered(const struct dlock_answer *answer)
{
        for (size_t i = 0; i < answer->count; i++)
                if (answer->members[i].leader)
                        return answer->members[i].match != 0;
        return false;
}

static const char *role_of(const struct dlock_member *member)
{
        return member->leader ? "leader" : member->voter ? "voter" : "learner";
}

const char *members_duty(const struct dlock_member *member)
{
        return member->leader ? "leads" : member->voter ? "votes" : "learns";
}

const char *members_state(const struct dlock_member *member)
{
        return member->linked ? "connected" : member->away ? "stopped" : "not connected";
}

bool members_behind(const struct dlock_answer *answer, const struct dlock_member *member, uint64_t *ret_behind)
{
        *ret_behind = answer->index > member->match ? answer->index - member->match : 0;
        return member->match != 0 && leader_answered(answer);
}

static bool ask(struct dlock *dlock, struct dlock_answer *ret_members)
{
        return dlock_members(dlock, ret_members) == 0 && ret_members->outcome == DLOCK_YES;
}

/* Only learners can be guests, and it takes a third voter to see that two others miss each other. */
static bool links_may_tell(const struct dlock_answer *members)
{
        for (size_t i = 0; i < members->count; i++)
                if (!members->members[i].voter)
                        return true;
        return members->count > 2;
}

bool members_ask_links(struct dlock *dlock, struct dlock_answer *members, char **ret_links)
{
        *ret_links = NULL;
        if (!links_are_known(members) || !links_may_tell(members))
                return true;
        *ret_links = links_ask(dlock);
        return ask(dlock, members);          /* the other answer took its place */
}

bool members_ask(struct dlock *dlock, struct dlock_answer *ret_members, char **ret_links)
{
        *ret_links = NULL;
        return ask(dlock, ret_members) && members_ask_links(dlock, ret_members, ret_links);
}

static bool misses_voter(const struct dlock_answer *members)
{
        for (size_t i = 0; i < members->count; i++)
                if (members->members[i].voter && !members->members[i].linked && !members->members[i].away)
                        return true;
        return false;
}

#define GAP_LOOK_MS 200

void members_warn_of_gaps(struct dlock *dlock)
{
        for (unsigned i = 0; i < GAP_PATIENCE_MS / GAP_LOOK_MS; i++) {
                _cleanup_free_ char *links = NULL;
                struct dlock_answer members;
                char text[GAP_TEXT_BYTES];
                bool warned = false;

                if (!members_ask(dlock, &members, &links))
                        return;
                for (size_t at = 0; links_next_gap(&members, links, &at, text); warned = true)
                        (void)tool_fail(0, "%s; " GAP_DANGER, text);
                if (warned || !links || !misses_voter(&members))
                        return;
                (void)poll(NULL, 0, GAP_LOOK_MS);
        }
}

/* For people. */
static const char *link_of(const struct member_link *link)
{
        return strcmp(link->kind, "plain") == 0 ? "PLAIN" : strcmp(link->kind, "this-host") == 0 ? "this host" : strcmp(link->kind, "encrypted") == 0 ? "encrypted" : "-";
}

static const char *note_of(const struct dlock_member *member, const struct member_link *link)
{
        if (member->preferred && member->witness)
                return "preferred,witness";
        return member->preferred ? "preferred" : member->witness ? "witness" : link->guest ? "guest" : "";
}

/* Programs before feature level 4 all call themselves 1.0.0. */
static const char *version_of(const struct dlock_member *member, const struct member_link *link)
{
        return *link->version ? link->version : member->level != 0 && member->level < 4 ? "1.0.0" : "-";
}

static void print_member(const struct dlock_answer *answer, const struct dlock_member *member, const char *links)
{
        struct member_link link;
        char number[24] = "-";
        const char *note;
        uint64_t entries;

        if (members_behind(answer, member, &entries))
                (void)snprintf(number, sizeof(number), "%" PRIu64, entries);
        links_find(links, member->id, &link);
        note = note_of(member, &link);
        tool_print_column(member->name, 24);
        (void)printf("  %4" PRIu64 "  %-7s  %-13s  %7s  ", member->id, role_of(member), members_state(member), number);
        tool_print_column(*member->address ? member->address : "-", 21);
        (void)printf("  %-9s  %-9s  %s\n", *note ? note : "-", link_of(&link), version_of(member, &link));
}

/* Scripts read these columns: they stay as they are, and new ones follow them. */
static void print_members(const struct dlock_answer *answer, const char *links)
{
        (void)printf("%-24s  %4s  %-7s  %-13s  %7s  %-21s  %-9s  %-9s  %s\n", "NAME", "ID", "ROLE", "STATE", "BEHIND", "ADDRESS", "NOTE", "LINK", "VERSION");
        for (size_t i = 0; i < answer->count; i++)
                print_member(answer, &answer->members[i], links);
}

static void print_keys(const struct dlock_answer *answer, const char *links)
{
        struct member_link link;

        for (size_t i = 0; i < answer->count; i++) {
                links_find(links, answer->members[i].id, &link);
                tool_print_column(answer->members[i].name, 24);
                (void)printf("  %s\n", *link.key ? link.key : "-");
        }
}

static void print_for_people(const struct dlock_answer *answer, const char *links)
{
        const char *const titles[] = { "NAME", "HOST", "ROLE", "STATE", "BEHIND", "NOTE", "VERSION", links ? "LINK" : NULL, NULL };
        struct table table = { .titles = titles };
        struct member_link link;
        char host[MEMBERS_HOST_SIZE];

        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_member *member = &answer->members[i];
                char number[24] = "-";
                uint64_t entries;

                if (members_behind(answer, member, &entries))
                        (void)snprintf(number, sizeof(number), "%" PRIu64, entries);
                members_host(member, host);
                links_find(links, member->id, &link);
                table_add(&table, (const char *const[]){ member->name, *host ? host : "-", members_duty(member), members_state(member), number, note_of(member, &link), version_of(member, &link), link_of(&link) });
        }
        table_print(&table, table_terminal_columns());
}

static void put_member(const struct dlock_answer *answer, const struct dlock_member *member, const char *links)
{
        struct json_object *object = json_object_new_object();
        char host[MEMBERS_HOST_SIZE];
        struct member_link link;
        uint64_t entries;
        bool known = members_behind(answer, member, &entries);

        json_object_object_add(object, "name", json_object_new_string(member->name));
        json_object_object_add(object, "id", json_object_new_uint64(member->id));
        json_object_object_add(object, "role", json_object_new_string(role_of(member)));
        json_object_object_add(object, "witness", json_object_new_boolean(member->witness));
        json_object_object_add(object, "preferred", json_object_new_boolean(member->preferred));
        json_object_object_add(object, "state", json_object_new_string(members_state(member)));
        json_object_object_add(object, "behind", known ? json_object_new_uint64(entries) : NULL);
        json_object_object_add(object, "address", tool_json_text(member->address));
        json_object_object_add(object, "level", member->level ? json_object_new_uint64(member->level) : NULL);
        members_host(member, host);
        json_object_object_add(object, "host", tool_json_text(host));
        links_find(links, member->id, &link);
        json_object_object_add(object, "link", tool_json_text(link.kind));
        json_object_object_add(object, "key", tool_json_text(link.key));
        json_object_object_add(object, "guest", json_object_new_boolean(link.guest));
        json_object_object_add(object, "version", tool_json_text(strcmp(version_of(member, &link), "-") == 0 ? NULL : version_of(member, &link)));
        tool_put_json(object);
}

static void print_answer(const struct tool *tool, const struct dlock_answer *answer, const char *links)
{
        for (size_t i = 0; tool->json && i < answer->count; i++)
                put_member(answer, &answer->members[i], links);
        if (tool->json)
                return;
        if (answer->count == 0) {
                (void)printf("the node at %s has not joined a cluster yet\n", answer->server);
                return;
        }
        if (tool->keys) {
                print_keys(answer, links);
                return;
        }
        (table_terminal_columns() > 0 ? print_for_people : print_members)(answer, links);
        if (!leader_answered(answer))
                (void)printf("(this node does not lead, so it does not know how far the others are behind)\n");
}

static int ask_members(const struct tool *tool, struct dlock_answer *ret_answer)
{
        if (waiting_ask(tool, &(struct dlock_request){ .operation = DLOCK_OP_MEMBERS }, ret_answer) < 0)
                return tool_call_failed(tool);
        return tool_outcome(ret_answer);
}

/* Of a cluster that is being upgraded: the node that answers is new enough to be asked for links. */
static bool is_upgraded(const struct tool *tool)
{
        struct dlock_answer answer;

        return dlock_ask(tool->dlock, &(struct dlock_request){ .operation = DLOCK_OP_STATUS }, &answer) == 0 && answer.outcome == DLOCK_YES &&
               strcmp(answer.status->version, "1.0.0") != 0;
}

int command_members(struct tool *tool, char **operands)
{
        struct dlock_answer answer;
        char *links = NULL;
        int code = tool_open(tool);

        (void)operands;
        if (code)
                return code;
        code = ask_members(tool, &answer);
        if (code == EXIT_YES && answer.count > 0) {
                if (links_are_known(&answer) || is_upgraded(tool))
                        links = links_ask(tool->dlock);
                code = ask_members(tool, &answer);   /* the other answers took its place */
        }
        if (code == EXIT_YES)
                print_answer(tool, &answer, links);
        free(links);
        return code;
}
