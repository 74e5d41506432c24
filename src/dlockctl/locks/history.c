/* history.c - the entries of the log, for people and for programs.
 *
 * The log does not say which waiter got a released lock, so a node adds the grants to each page. A node before 1.1.0
 * does not. But it remembers the newest grants for DLOCK_OP_WATCH, so this asks for them if a client waited. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "dlockctl/lease/waiting.h"
#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "locks.h"

/* A node without any grant to report answers after this time. */
#define GRANTS_PATIENCE_MS 300

const char history_details[] =
        "\n"
        "NAME limits the list to one lock. The log keeps recent changes only. What\n"
        "operators did stays for 10,000 such entries, and the top says since when.\n"
        "Each line shows when a request came, its kind, the lock, the user and the host.\n"
        "On a terminal, a client id that somebody chose follows: root@web1 as alice.\n"
        "A waiter that gets the lock has a line of its own, \"granted\".\n"
        "\n"
        "  --wide                  show long texts whole, as on a very wide terminal\n"
        "\n"
        "--json: index, term, kind, lock, client, token, detail, cluster_ms, wall_ms,\n"
        "user, host, host_verified, note, granted, in one object per change. granted has\n"
        "lock, owner, token, host, host_verified and note of each waiter that got a lock\n"
        "by this change.\n";

/* A waiter that got a lock by this entry. */
struct grant {
        uint64_t index, token;
        char lock[DLOCK_NAME_MAX + 1], owner[DLOCK_CLIENT_MAX + 1], host[USER_TEXT_SIZE], note[DLOCK_NOTE_MAX + 1];
};

struct grants {
        struct grant *all; /* by index */
        size_t count;
        struct dlock_answer *page; /* of the history; it is kept while an older node is asked for grants */
        bool waited;               /* a client waited, in this page or an earlier one */
};

static void add_grant(struct grants *grants, const struct dlock_change *change)
{
        struct grant *all = reallocarray(grants->all, grants->count + 1, sizeof(all[0])), *grant;

        if (!all)
                return; /* the history is shown without it */
        grants->all = all;
        grant = &all[grants->count++];
        *grant = (struct grant){ .index = change->index, .token = change->token };
        (void)snprintf(grant->lock, sizeof(grant->lock), "%s", change->lock);
        (void)snprintf(grant->owner, sizeof(grant->owner), "%s", change->owner);
        (void)user_text_host(change->host, change->host_verified, grant->host);
        (void)snprintf(grant->note, sizeof(grant->note), "%s", change->note);
}

/* Finds the grants between two indices that the node remembers. */
static void find_grants(const struct tool *tool, const char *lock, uint64_t after, uint64_t last, struct grants *grants)
{
        struct dlock_request request = { .operation = DLOCK_OP_WATCH,
                                         .lock = lock,
                                         .exact = lock != NULL,
                                         .after_index = after,
                                         .timeout_ms = GRANTS_PATIENCE_MS };
        struct dlock_answer answer;

        while (request.after_index < last && dlock_ask(tool->dlock, &request, &answer) == 0 &&
               (answer.outcome == DLOCK_NO || (answer.outcome == DLOCK_YES && answer.count > 0))) {
                for (size_t i = 0; i < answer.count; i++)
                        if (answer.changes[i].kind == DLOCK_CHANGE_GRANTED &&
                            answer.changes[i].token == answer.changes[i].index)
                                add_grant(grants, &answer.changes[i]);
                request.after_index = answer.outcome == DLOCK_YES ? answer.next_after : answer.log_first;
        }
}

/* True: the token of this event is the id of a session. */
static bool is_of_session(const struct dlock_event *event)
{
        return strcmp(event->kind, "open") == 0 ||
               ((strcmp(event->kind, "close") == 0 || strcmp(event->kind, "expire") == 0) && !*event->lock);
}

/* True: the detail says more about the lock, such as the other locks of the request, or who broke it and why. */
static bool is_of_lock(const struct dlock_event *event)
{
        return *event->lock && *event->detail;
}

/* --- in a pipe --- */

static void print_event(const struct dlock_event *event)
{
        char when[48];

        (void)printf("%10" PRIu64 "  %s  ", event->index, tool_time(event->wall_ms, when));
        if (!*event->lock && !*event->client && !*event->detail) {
                tool_print(stdout, event->kind);
        } else if (*event->detail && !is_of_lock(event)) {
                tool_print_column(event->kind, 13);
                (void)printf("  ");
                tool_print(stdout, event->detail);
        } else {
                tool_print_column(event->kind, 13);
                (void)printf("  ");
                tool_print_column(event->lock, *event->client ? 32 : 0);
        }
        if (*event->client) {
                (void)printf("  ");
                tool_print(stdout, event->client);
        }
        if (event->token)
                (void)printf("  %s %" PRIu64, is_of_session(event) ? "session" : "token", event->token);
        if (is_of_lock(event)) {
                (void)printf("  ");
                tool_print(stdout, event->detail);
        }
        (void)printf("\n");
}

static void print_grant(const struct dlock_event *event, const struct grant *grant)
{
        char when[48];

        (void)printf("%10" PRIu64 "  %s  %-13s  ", event->index, tool_time(event->wall_ms, when), "granted");
        tool_print_column(grant->lock, 32);
        (void)printf("  ");
        tool_print(stdout, grant->owner);
        (void)printf("  token %" PRIu64, grant->token);
        if (*grant->host) {
                (void)printf("  on ");
                tool_print(stdout, grant->host);
        }
        if (*grant->note) {
                (void)printf("%s", *grant->host ? ": " : "  ");
                tool_print(stdout, grant->note);
        }
        (void)printf("\n");
}

/* --- on a terminal --- */

static const char *name_client(const struct dlock_answer *answer, size_t at, const char *client,
                               char buffer[USER_TEXT_SIZE])
{
        struct user_text who;

        if (!user_text_find(answer, at, client, &who))
                return client;
        (void)user_text_format(who.user, who.host, buffer);
        return user_text_add_client(buffer, client);
}

static void add_event(struct table *table, const struct dlock_answer *answer, size_t at)
{
        const struct dlock_event *event = &answer->events[at];
        char when[48], token[24] = "", buffer[USER_TEXT_SIZE];
        struct user_text who = { .note = event->detail };

        (void)user_text_read_event(event, &who);
        if (event->token != 0)
                (void)snprintf(token, sizeof(token), "%" PRIu64, event->token);
        table_add(table, (const char *const[]){ tool_time(event->wall_ms, when), event->kind, event->lock,
                                                name_client(answer, at + 1, event->client, buffer), token, who.note });
}

static void add_granted(struct table *table, const struct dlock_answer *answer, size_t at, const struct grant *grant)
{
        char when[48], token[24], buffer[USER_TEXT_SIZE];

        (void)snprintf(token, sizeof(token), "%" PRIu64, grant->token);
        table_add(table,
                  (const char *const[]){ tool_time(answer->events[at].wall_ms, when), "granted", grant->lock,
                                         name_client(answer, at + 1, grant->owner, buffer), token, grant->note });
}

/* --- for programs --- */

static struct json_object *describe_grant(const struct grant *grant)
{
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "lock", json_object_new_string(grant->lock));
        json_object_object_add(object, "owner", json_object_new_string(grant->owner));
        json_object_object_add(object, "token", json_object_new_uint64(grant->token));
        user_text_put_host(object, grant->host);
        json_object_object_add(object, "note", tool_json_text(grant->note));
        return object;
}

static struct json_object *describe_event(const struct dlock_event *event)
{
        struct json_object *object = json_object_new_object();
        struct user_text who = { .note = NULL };
        bool is_said = user_text_read_event(event, &who);

        json_object_object_add(object, "index", json_object_new_uint64(event->index));
        json_object_object_add(object, "term", json_object_new_uint64(event->term));
        json_object_object_add(object, "kind", json_object_new_string(event->kind));
        json_object_object_add(object, "lock", tool_json_text(event->lock));
        json_object_object_add(object, "client", tool_json_text(event->client));
        json_object_object_add(object, "token", tool_json_token(event->token));
        json_object_object_add(object, "detail", is_said ? NULL : tool_json_text(event->detail));
        json_object_object_add(object, "cluster_ms", json_object_new_uint64(event->cluster_ms));
        json_object_object_add(object, "wall_ms", json_object_new_uint64(event->wall_ms));
        json_object_object_add(object, "user", tool_json_text(who.user));
        user_text_put_host(object, who.host);
        json_object_object_add(object, "note", tool_json_text(who.note));
        json_object_object_add(object, "granted", json_object_new_array());
        return object;
}

/* --- the command --- */

/* Returns the next waiter that got a lock by this entry, or NULL. *next is the position in grants. */
static const struct grant *next_grant(const struct grants *grants, const struct dlock_event *event, size_t *next)
{
        while (*next < grants->count && grants->all[*next].index < event->index)
                (*next)++;
        /* A preempt entry reports its own grant. */
        if (*next == grants->count || grants->all[*next].index > event->index || strcmp(event->kind, "preempt") == 0)
                return NULL;
        return &grants->all[(*next)++];
}

static void put_page(const struct dlock_answer *answer, const struct grants *grants)
{
        const struct grant *grant;
        size_t next = 0;

        for (size_t i = 0; i < answer->count; i++) {
                struct json_object *object = describe_event(&answer->events[i]);

                while ((grant = next_grant(grants, &answer->events[i], &next)))
                        (void)json_object_array_add(json_object_object_get(object, "granted"), describe_grant(grant));
                tool_put_json(object);
        }
}

static void print_page(const struct tool *tool, const struct dlock_answer *answer, const struct grants *grants)
{
        static const char *const titles[] = { "TIME", "EVENT", "LOCK", "WHO", "TOKEN", "NOTE", NULL };
        struct table table = { .titles = titles, .whole = 1 };
        int columns = table_terminal_columns();
        bool is_for_people = tool->wide || columns > 0;
        const struct grant *grant;
        size_t next = 0;

        for (size_t i = 0; i < answer->count; i++) {
                if (is_for_people)
                        add_event(&table, answer, i);
                else
                        print_event(&answer->events[i]);
                while ((grant = next_grant(grants, &answer->events[i], &next))) {
                        if (is_for_people)
                                add_granted(&table, answer, i, grant);
                        else
                                print_grant(&answer->events[i], grant);
                }
        }
        table_print(&table, tool->wide ? 0 : columns);
}

/* Reads a page, and the waiters that got a lock by its entries. */
static int ask_page(const struct tool *tool, const char *lock, uint64_t after, struct grants *grants,
                    struct dlock_answer *ret_answer)
{
        const struct dlock_request request = {
                .operation = DLOCK_OP_HISTORY, .lock = lock, .after_index = after, .exact = 1
        };

        if (waiting_ask(tool, &request, ret_answer) < 0)
                return -1;
        if (ret_answer->changes) {
                for (const struct dlock_change *change = ret_answer->changes; change->index != 0; change++)
                        add_grant(grants, change);
                return 0;
        }
        for (size_t i = 0; i < ret_answer->count; i++)
                grants->waited = grants->waited || strcmp(ret_answer->events[i].kind, "wait") == 0;
        if (!grants->waited || ret_answer->count == 0)
                return 0;
        (void)dlock_answer_free(grants->page);
        grants->page = dlock_answer_keep(tool->dlock);
        find_grants(tool, lock, after, ret_answer->events[ret_answer->count - 1].index, grants);
        return 0;
}

static void print_span(const struct dlock_answer *answer)
{
        char when[48];

        (void)printf("(entries before %" PRIu64 " are no longer in the log)\n", answer->log_first);
        if (answer->changes)
                (void)printf("(this node has what operators did since %s)\n", tool_time(answer->offset, when));
}

int command_history(struct tool *tool, char **operands)
{
        struct grants grants = { .count = 0 };
        struct dlock_answer answer;
        uint64_t after = 0;
        bool first = true, is_empty = true;
        int code = tool_open(tool);

        if (code)
                return code;
        do {
                grants.count = 0;
                code = ask_page(tool, operands[0], after, &grants, &answer) < 0 ? tool_call_failed(tool)
                                                                                : tool_outcome(&answer);
                if (code)
                        break;
                if (first && answer.log_first > 1 && !tool->json)
                        print_span(&answer);
                first = false;
                is_empty = is_empty && answer.count == 0;
                if (tool->json)
                        put_page(&answer, &grants);
                else
                        print_page(tool, &answer, &grants);
                after = answer.next_after;
        } while (answer.more && !ferror(stdout));
        free(grants.all);
        (void)dlock_answer_free(grants.page);
        /* Not on standard output, where scripts count lines. */
        if (code == EXIT_YES && is_empty && operands[0] && !tool->json)
                (void)tool_fail(0, "%s: the log has no change of this lock; dlockctl history lists those of all locks",
                                operands[0]);
        return code;
}
