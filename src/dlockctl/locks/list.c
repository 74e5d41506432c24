#include <inttypes.h>
#include <string.h>

#include "dlockctl/table.h"
#include "dlockctl/user_text.h"
#include "locks.h"

struct options {
        bool wide;
};

/* "1": exclusive; "4 shared"; "2 of 3". */
static const char *format_holders(const struct dlock_row *row, char buffer[32])
{
        if (row->slots == DLOCK_SHARED)
                (void)snprintf(buffer, 32, "%" PRIu32 " shared", row->holders);
        else if (row->slots > 1)
                (void)snprintf(buffer, 32, "%" PRIu32 " of %" PRIu32, row->holders, row->slots);
        else
                (void)strcpy(buffer, "1");
        return buffer;
}

/* Prints the session or lease. The id of a lease is its token. */
static void print_session(const struct dlock_row *row)
{
        char session[24] = "-", ttl[48] = "-", left[48] = "-", holders[32];

        if (row->lease)
                (void)strcpy(session, "lease");
        else if (row->session != 0)
                (void)snprintf(session, sizeof(session), "%" PRIu64, row->session);
        if (row->session != 0)
                (void)tool_duration(row->ttl_ms, ttl);
        if (row->session != 0 && row->expires_ms >= 0)
                (void)tool_duration((uint64_t)row->expires_ms, left);
        (void)printf("  %10s  %12s  %12s  %7" PRIu32 "  %12s\n", session, ttl, left, row->waiting,
                     format_holders(row, holders));
}

static void print_row(const struct dlock_row *row)
{
        char held[48], since[48];

        tool_print_column(row->lock, 32);
        (void)printf("  ");
        tool_print_column(row->owner, 36);
        (void)printf("  %10" PRIu64 "  %12s  %-19s", row->token, tool_duration(row->held_ms, held),
                     tool_time(row->since_wall_ms, since));
        print_session(row);
}

/* Scripts read these columns: they stay as they are. */
static void print_page(const struct dlock_answer *answer, bool first)
{
        if (first && answer->count > 0)
                (void)printf("%-32s  %-36s  %10s  %12s  %-19s  %10s  %12s  %12s  %7s  %12s\n", "LOCK", "OWNER", "TOKEN",
                             "HELD", "SINCE", "SESSION", "TTL", "LEFT", "WAITING", "HOLDERS");
        for (size_t i = 0; i < answer->count; i++)
                print_row(&answer->rows[i]);
}

static void print_page_for_people(const struct tool *tool, const struct dlock_answer *answer)
{
        const struct options *options = tool->options;
        static const char *const titles[] = { "LOCK", "HOLDER", "SINCE", "WAITING", "NOTE", NULL };
        struct table table = { .titles = titles, .whole = 3 };
        char who[USER_TEXT_SIZE], host[USER_TEXT_SIZE], since[48], waiting[16];

        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];

                (void)tool_time(row->since_wall_ms, since);
                since[sizeof("2026-12-19 18:00") - 1] = 0; /* seconds do not matter here */
                (void)user_text_format(row->user, user_text_host(row->host, row->host_verified, host), who);
                (void)user_text_add_client(who, row->owner);
                (void)snprintf(waiting, sizeof(waiting), "%" PRIu32, row->waiting);
                table_add(&table, (const char *const[]){ row->lock, who, since, waiting, row->note });
        }
        table_print(&table, options->wide ? 0 : table_terminal_columns());
}

/* An empty list, and the loss of the majority, need words. */
static void print_end(struct tool *tool, const char *prefix, bool is_empty)
{
        struct dlock_answer answer;

        if (is_empty && prefix) {
                (void)printf("No lock that begins with ");
                tool_print(stdout, prefix);
                (void)printf(" is held.\n");
        } else if (is_empty) {
                (void)printf("No locks are held.\n");
        }
        if (dlock_status(tool->dlock, &answer) == 0 && answer.outcome == DLOCK_YES && !*answer.status->leader)
                (void)printf("No majority: this list may be old, and no lock can change hands now.\n");
}

static void put_row(const struct dlock_row *row)
{
        struct json_object *object = json_object_new_object();

        tool_json_row(object, row);
        tool_put_json(object);
}

static int command_list(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        bool is_for_people = !tool->json && (options->wide || table_terminal_columns() > 0), first = true;
        char after[DLOCK_NAME_MAX + 1] = "";
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .lock = operands[0], .after = after };
        struct dlock_answer answer;
        int code;

        do {
                code = tool_request(tool, &request, &answer);
                if (code)
                        return code;
                for (size_t i = 0; tool->json && i < answer.count; i++)
                        put_row(&answer.rows[i]);
                if (is_for_people)
                        print_page_for_people(tool, &answer);
                else if (!tool->json)
                        print_page(&answer, first);
                first = first && answer.count == 0;
                if (answer.count > 0) {
                        (void)snprintf(after, sizeof(after), "%s", answer.rows[answer.count - 1].lock);
                        request.after_token = answer.rows[answer.count - 1].token;
                }
        } while (answer.more && !ferror(stdout));
        if (is_for_people)
                print_end(tool, operands[0], first);
        return EXIT_YES;
}

static const struct command_option option_table[] = {
        OPTION({ "wide", VALUE_FLAG, VALUE_IN(struct options, wide) },
               .help = "show long texts whole, as on a very wide terminal"),
};

const struct command list_command = {
        COMMAND("list", "[PREFIX]", 0, 1, "List the locks that are held", command_list, .opens = true,
                .complete = { complete_locks }),
        COMMAND_OPTIONS(option_table, struct options, 0),
        .about = "PREFIX limits the list to locks whose names begin with it.\n"
                 "On a terminal, each line shows the lock, the user and host that hold it, since\n"
                 "when, how many clients wait, and the note. Long texts are cut to fit.\n"
                 "A client id that somebody chose follows the host: root@web1 as alice.\n"
                 "A host with a question mark is what the client reported: no node verified it.\n"
                 "In a pipe, each line has LOCK, OWNER (the client id), TOKEN, HELD, SINCE,\n"
                 "SESSION, TTL, LEFT, WAITING and HOLDERS.\n",
        .notes = "--json: lock, owner, token, held_ms, since_wall_ms, session, ttl_ms,\n"
                 "lock_delay_ms, expires_ms, lease, fixed, broken, user, host, host_verified,\n"
                 "unit, pid, note, waiting, slots, holders, in one object per holder.\n",
};
