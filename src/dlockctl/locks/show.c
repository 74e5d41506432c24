#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "allow.h"
#include "base/cleanup.h"
#include "dlockctl/lost_holder.h"
#include "dlockctl/user_text.h"
#include "last_hold.h"
#include "locks.h"
#include "report/lease_left.h"

struct options {
        bool consistent;
};

/* The most waiters that a person is shown. */
#define QUEUE_SHOWN 20

static void print_line(const char *title, const char *text)
{
        if (!*text)
                return;
        (void)printf("  %-8s", title);
        tool_print_line(text);
}

static void print_fixed_lease(const struct dlock_row *row)
{
        char ttl[48], left[48];

        if (row->expires_ms < 0)
                (void)printf("  %-8sfixed, without an end\n", "lease");
        else
                (void)printf("  %-8sfixed, of %s, ends in %s%s\n", "lease", tool_duration(row->ttl_ms, ttl),
                             tool_duration((uint64_t)row->expires_ms, left),
                             row->broken ? "; broken: it cannot be extended" : " unless extended");
}

/* A lease has the id of its session. */
static void print_life(const struct dlock_row *row)
{
        char ttl[48], left[48], delay[48];

        if (row->lease == DLOCK_LEASE_FIXED) {
                print_fixed_lease(row);
                return;
        }
        if (row->session == 0) {
                /* A script may take any line "lease" for a lease. */
                if (isatty(STDOUT_FILENO))
                        print_line("lease", "none: the lock never expires, and stays held until it is released");
                return;
        }
        if (row->lease)
                (void)printf("  %-8s", "lease");
        else
                (void)printf("  %-8s%" PRIu64 " ", "session", row->session);
        (void)printf("of %s", tool_duration(row->ttl_ms, ttl));
        if (row->expires_ms >= 0)
                (void)printf(", ends in %s%s", tool_duration((uint64_t)row->expires_ms, left), row->broken ? "" : " unless renewed");
        if (row->broken)
                (void)printf("; broken: it cannot be renewed");
        if (row->lock_delay_ms > 0)
                (void)printf("; lock-delay %s", tool_duration(row->lock_delay_ms, delay));
        (void)printf("\n");
}

/* Scripts read the number, so a pipe gets the name in a line of its own. */
static void print_user(const struct dlock_row *row)
{
        char host[USER_TEXT_SIZE];
        const char *name = user_text_name(row->user, user_text_host(row->host, row->host_verified, host));

        print_line("user", isatty(STDOUT_FILENO) ? name : row->user);
        if (!isatty(STDOUT_FILENO) && name != row->user)
                print_line("login", name);
}

static void print_hold(const struct tool *tool, const struct dlock_row *row, const char *state)
{
        char held[48], since[48], host[USER_TEXT_SIZE];
        const char *loss;

        print_line("owner", row->owner);
        (void)printf("  %-8s%" PRIu64 "\n", "token", row->token);
        (void)printf("  %-8s%s, for %s\n", "since", tool_time(row->since_wall_ms, since), tool_duration(row->held_ms, held));
        print_life(row);
        if (row->broken) {
                (void)printf("  %-8s", "free");
                break_print_when(row);
                (void)printf("\n");
                break_print_command(tool, row, "its holder is dead", "          ");
        }
        print_user(row);
        print_line("host", user_text_host(row->host, row->host_verified, host));
        if (row->host_verified == DLOCK_HOST_REMOVED && row->session == 0)
                (void)printf("  %-8sthe host was removed from the cluster, so only \"dlockctl break\" frees the lock\n", "");
        else if ((loss = lost_holder_describe(row)))
                print_line("", loss);
        print_line("unit", row->unit);
        if (row->pid != 0)
                (void)printf("  %-8s%" PRIu32 "\n", "process", row->pid);
        print_line("note", row->note);
        print_line("state", state);
}

/* Prints how the holders share the lock. */
static void print_mode(const struct dlock_row *row)
{
        if (row->slots == DLOCK_SHARED)
                (void)printf("  %-8sshared, by %" PRIu32 "\n", "held", row->holders);
        else
                (void)printf("  %-8sby %" PRIu32 " of %" PRIu32 "\n", "held", row->holders, row->slots);
        if (row->waiting > 0)
                (void)printf("  %-8s%" PRIu32 "\n", "waiting", row->waiting);
}

static void print_page(const struct tool *tool, const struct dlock_answer *answer, bool first)
{
        const struct dlock_row *row = answer->rows;

        if (first && answer->count == 0) {
                tool_print_check(tool, answer);
                return;
        }
        if (first) {
                tool_print_line(row->lock);
                if (row->slots != 0)
                        print_mode(row);
        }
        for (size_t i = 0; i < answer->count; i++) {
                if (row[i].slots != 0)
                        (void)printf("\n");
                print_hold(tool, &row[i], dlock_answer_state(answer, i));
                if (row[i].slots == 0 && row[i].waiting > 0)
                        (void)printf("  %-8s%" PRIu32 "\n", "waiting", row[i].waiting);
        }
}

static struct json_object *put_state(struct json_object *object, const struct dlock_answer *answer, size_t row)
{
        return JSON_ADD(object, JSON_TEXT("state", dlock_answer_state(answer, row)));
}

/* The fields of the lock and of its first holder. */
static struct json_object *begin_json(const struct dlock_answer *answer)
{
        static const char *const names[] = { "owner", "token", "held_ms", "since_wall_ms", "session", "ttl_ms", "lock_delay_ms", "expires_ms", "lease", "fixed", "broken", "user", "host", "host_verified", "unit", "pid", "note",
                                             "waiting", "slots" };
        struct json_object *object = JSON_OBJECT(JSON_STRING("lock", answer->lock));

        if (answer->count > 0)
                tool_json_row(object, answer->rows);
        for (size_t i = 0; answer->count == 0 && i < ARRAY_SIZE(names); i++)
                json_object_object_add(object, names[i], NULL);
        (void)put_state(object, answer, 0);
        return JSON_ADD(object, { "holders", json_object_new_array() }, JSON_TOKEN("free_in_ms", answer->free_in_ms),
                        { "last", NULL }, { "once_per_free_in_ms", NULL });
}

static void put_page(struct json_object *object, const struct dlock_answer *answer)
{
        struct json_object *holders = json_object_object_get(object, "holders");

        for (size_t i = 0; i < answer->count; i++) {
                struct json_object *hold = tool_json_hold(json_object_new_object(), &answer->rows[i]);

                (void)json_object_array_add(holders, put_state(hold, answer, i));
        }
}

/* "1.  bob, for 3.2 s, shared; ann on web1: what for" */
static void print_waiter(size_t place, const struct dlock_row *row)
{
        char since[48], host[USER_TEXT_SIZE];

        (void)printf("  %-8s%zu. ", place == 1 ? "queue" : "", place);
        tool_print(stdout, row->owner);
        (void)printf(", for %s", tool_duration(row->held_ms, since));
        if (row->slots == DLOCK_SHARED)
                (void)printf(", shared");
        else if (row->slots != 0)
                (void)printf(", one of %" PRIu32 " slots", row->slots);
        (void)printf("; ");
        tool_print(stdout, user_text_name(row->user, user_text_host(row->host, row->host_verified, host)));
        if (*row->host) {
                (void)printf(" on ");
                tool_print(stdout, host);
        }
        if (*row->note) {
                (void)printf(": ");
                tool_print(stdout, row->note);
        }
        (void)printf("\n");
}

/* Shows the waiters in order; people see only the first ones. They can be newer than the holders. */
static void show_queue(struct tool *tool, const char *lock, struct json_object *object)
{
        const struct options *options = tool->options;
        const struct dlock_request request = { .operation = DLOCK_OP_QUEUE, .lock = lock, .consistent = options->consistent };
        struct dlock_answer answer;
        size_t count;

        if (object)
                json_object_object_add(object, "queue", NULL);
        if (dlock_ask(tool->dlock, &request, &answer) < 0 || (answer.outcome != DLOCK_YES && answer.outcome != DLOCK_NO))
                return;
        if (object) {
                json_object_object_add(object, "queue", json_object_new_array());
                /* Without a holder, no row has that number. */
                if (!json_object_object_get(object, "waiting") && !answer.more)
                        json_object_object_add(object, "waiting", json_object_new_uint64(answer.count));
        }
        count = object || answer.count <= QUEUE_SHOWN ? answer.count : QUEUE_SHOWN;
        for (size_t i = 0; i < count; i++) {
                if (object)
                        (void)json_object_array_add(json_object_object_get(object, "queue"),
                                                    put_state(tool_json_waiter(&answer.rows[i]), &answer, i));
                else
                        print_waiter(i + 1, &answer.rows[i]);
        }
        if (!object && count < answer.count)
                (void)printf("  %-8s... and %zu%s more\n", "", answer.count - count, answer.more ? " or" : "");
}

static void print_last(const struct last_hold *hold)
{
        char text[USER_TEXT_SIZE], when[48], length[48];

        (void)user_text_format(hold->user, hold->host, text);
        (void)printf("  %-8sheld by ", "last");
        tool_print(stdout, *text ? text : hold->client);
        if (hold->until_wall_ms != 0)
                (void)printf(" until %s", tool_time(hold->until_wall_ms, when));
        if (hold->since_wall_ms != 0 && hold->until_wall_ms >= hold->since_wall_ms)
                (void)printf(", for %s", tool_duration(hold->until_wall_ms - hold->since_wall_ms, length));
        else if (hold->since_wall_ms != 0)
                (void)printf(" from %s", tool_time(hold->since_wall_ms, when));
        (void)printf("\n");
}

static struct json_object *describe_last(const struct last_hold *hold)
{
        struct json_object *object = JSON_OBJECT(JSON_TEXT("owner", hold->client), JSON_TEXT("user", hold->user));

        user_text_put_host(object, hold->host);
        return JSON_ADD(object, JSON_TOKEN("token", hold->token), JSON_TOKEN("since_wall_ms", hold->since_wall_ms),
                        JSON_TOKEN("until_wall_ms", hold->until_wall_ms));
}

/* The cluster remembers a grant for --once-per longer than the log does. */
static void take_grant(struct last_hold *hold, const struct dlock_row *row)
{
        size_t size = strcspn(row->user, "@");

        *hold = (struct last_hold){ .token = row->token, .since_wall_ms = row->since_wall_ms };
        (void)snprintf(hold->client, sizeof(hold->client), "%s", row->owner);
        if (*row->user == '?')
                return;                      /* not known: an old database lacks it */
        (void)snprintf(hold->user, sizeof(hold->user), "%.*s", (int)size, row->user);
        (void)snprintf(hold->host, sizeof(hold->host), "%s", row->user[size] ? row->user + size + 1 : "");
}

/* Shows the last hold of a free lock. object NULL: for people. */
static void show_last(const struct tool *tool, const char *lock, uint64_t index, struct json_object *object)
{
        const struct options *options = tool->options;
        const struct dlock_request request = { .operation = DLOCK_OP_LAST_GRANT, .lock = lock, .consistent = options->consistent };
        struct last_hold hold;
        struct dlock_answer answer;
        bool is_known = last_hold_find(tool, lock, index, &hold), counts = dlock_ask(tool->dlock, &request, &answer) == 0 && answer.outcome == DLOCK_YES;
        char left[48];

        if (counts && (!is_known || hold.token < answer.token))
                take_grant(&hold, answer.rows);
        if (object) {
                json_object_object_add(object, "last", is_known || counts ? describe_last(&hold) : NULL);
                json_object_object_add(object, "once_per_free_in_ms", counts ? json_object_new_int64(answer.rows->expires_ms) : NULL);
                return;
        }
        if (is_known || counts)
                print_last(&hold);
        if (counts)
                (void)printf("  %-8s--once-per allows it again in %s\n", "period", tool_duration((uint64_t)answer.rows->expires_ms, left));
}

static void end_json(struct json_object *object, uint64_t index, int64_t leader_age_ms)
{
        JSON_ADD(object, JSON_NUMBER("index", index), JSON_AGE("leader_age_ms", leader_age_ms));
        tool_put_json(json_object_get(object));
}

/* As tool_request(). A person also gets the rest of a lease. A script may poll, and that would cost a round each time. */
static int ask_for_page(struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer)
{
        const int code = tool_request(tool, request, ret_answer);

        if (code != EXIT_YES || request->consistent || tool->json || !isatty(STDOUT_FILENO) || !lease_left_is_worth_asking(ret_answer))
                return code;

        const struct dlock_request second = lease_left_request(*request);

        if (dlock_ask(tool->dlock, &second, ret_answer) == 0 && ret_answer->outcome == DLOCK_YES)
                return EXIT_YES;
        return tool_request(tool, request, ret_answer); /* the second request has freed the first answer */
}

/* Shows page after page, each as of its own moment. *object must be NULL; the caller frees it. */
static int show_all(struct tool *tool, struct dlock_request *request, struct json_object **object)
{
        struct dlock_answer answer;
        uint64_t index;
        int64_t leader_age_ms;
        int code, first_code = -1;

        do {
                code = ask_for_page(tool, request, &answer);
                if (code > EXIT_NO)
                        return code;
                if (tool->json && !*object)
                        *object = begin_json(&answer);
                if (tool->json)
                        put_page(*object, &answer);
                else
                        print_page(tool, &answer, first_code < 0);
                if (first_code < 0)
                        first_code = code;
                if (answer.more)
                        request->after_token = answer.rows[answer.count - 1].token;
        } while (answer.more && !ferror(stdout));
        index = answer.index;
        leader_age_ms = answer.leader_age_ms;
        show_queue(tool, request->lock, *object);
        if (first_code == EXIT_NO)
                show_last(tool, request->lock, index, *object);
        allow_show_rule(tool, request->lock, *object);
        if (tool->json)
                end_json(*object, index, leader_age_ms);
        else if (first_code == EXIT_YES)
                (void)printf("as of entry %" PRIu64 ", %s\n", index, tool_age(leader_age_ms));
        return first_code;
}

static int command_show(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        struct dlock_request request = { .operation = DLOCK_OP_SHOW, .lock = operands[0], .consistent = options->consistent };
        struct json_object *object = NULL;
        int code = show_all(tool, &request, &object);

        (void)json_object_put(object);
        return code;
}

static const struct command_option option_table[] = {
        OPTION({ "consistent", VALUE_FLAG, VALUE_IN(struct options, consistent) },
               .help = "never give an outdated answer; needs a majority"),
};

const struct command show_command = {
        COMMAND("show", "NAME", 1, 1, "Show all details of a lock and its holders", command_show, .title = "More about locks", .opens = true,
                .complete = { complete_locks }),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "For a held lock, shows the client id, token, user, host, unit and process of\n"
                 "each holder, since when it has held the lock, its note and state, and the rest\n"
                 "of its lease. On a terminal, it also says if the lock never expires.\n"
                 "Then follow the waiters, in their order.\n"
                 "For a free lock, shows the last holder, if the log still has it, and when\n"
                 "--once-per allows the lock again.\n"
                 "A host with a question mark is what the client reported: no node verified it.\n",
        .notes = "--json: lock, owner, token, held_ms, since_wall_ms, session, ttl_ms,\n"
                 "lock_delay_ms, expires_ms, lease, fixed, broken, user, host, host_verified,\n"
                 "unit, pid, note, state, waiting, slots, holders (an object for each),\n"
                 "free_in_ms, last (owner, user, host, host_verified, token, since_wall_ms and\n"
                 "until_wall_ms of the last hold), once_per_free_in_ms, queue, rule, index,\n"
                 "leader_age_ms.\n",
};
