/* list.c - dlockctl list: prints the locks that are held, page by page. */
#include <inttypes.h>

#include "dlockctl/table.h"
#include "locks.h"

struct options {
        bool wide;
};

/* "1": exclusive; "4 shared"; "2 of 3". */
static const char *format_holders(const struct dlock_row *row)
{
        if (row->slots == DLOCK_SHARED)
                return phrase("%" PRIu32 " shared", row->holders);
        return row->slots > 1 ? phrase("%" PRIu32 " of %" PRIu32, row->holders, row->slots) : "1";
}

/* The id of a lease is its token, which has a column of its own. */
static const char *format_session(const struct dlock_row *row)
{
        if (row->lease)
                return "lease";
        return row->session != 0 ? phrase("%" PRIu64, row->session) : "-";
}

static void print_row(const struct dlock_row *row)
{
        const char *ttl = row->session != 0 ? words_duration(row->ttl_ms) : "-";
        const char *left = row->session != 0 && row->expires_ms >= 0 ? words_duration((uint64_t)row->expires_ms) : "-";

        tool_print_column(row->lock, 32);
        (void)printf("  ");
        tool_print_column(row->owner, 36);
        (void)printf("  %10" PRIu64 "  %12s  %-19s  %10s  %12s  %12s  %7" PRIu32 "  %12s\n", row->token,
                     words_duration(row->held_ms), words_time(row->since_wall_ms), format_session(row), ttl, left,
                     row->waiting, format_holders(row));
}

/* Scripts read these columns: they stay as they are. */
static void print_page(const struct dlock_answer *answer, bool with_titles)
{
        if (with_titles && answer->count > 0)
                (void)printf("%-32s  %-36s  %10s  %12s  %-19s  %10s  %12s  %12s  %7s  %12s\n", "LOCK", "OWNER", "TOKEN",
                             "HELD", "SINCE", "SESSION", "TTL", "LEFT", "WAITING", "HOLDERS");
        for (size_t i = 0; i < answer->count; i++)
                print_row(&answer->rows[i]);
}

static void print_page_for_people(const struct tool *tool, const struct dlock_answer *answer)
{
        const struct options *options = tool->options;
        static const char *const titles[] = { "LOCK", "HOLDER", "SINCE", "WAITING", "NOTE", NULL };
        enum { LOCK = 1, HOLDER, SINCE, WAITING, NOTE };
        /* A narrow terminal never cuts SINCE. It shortens NOTE, and then leaves out WAITING and NOTE. */
        struct table table = { .titles = titles, .whole = SINCE, .prose = NOTE, .spare = { WAITING, NOTE } };

        for (size_t i = 0; i < answer->count; i++) {
                const struct dlock_row *row = &answer->rows[i];
                const char *since = phrase("%.16s", words_time(row->since_wall_ms)); /* without the seconds */

                table_add(&table, (const char *const[]){ row->lock, holder_name(row, row->owner), since,
                                                         phrase("%" PRIu32, row->waiting), row->note });
        }
        table_print(&table, options->wide ? 0 : table_terminal_columns());
}

/* An empty list, and the loss of the majority, need words. */
static void print_end(struct tool *tool, const char *prefix, bool is_empty)
{
        struct dlock_answer answer;

        if (is_empty && prefix)
                tool_say("No lock that begins with %s is held.", prefix);
        else if (is_empty)
                tool_say("No locks are held.");
        if (dlock_status(tool->dlock, &answer) == 0 && answer.outcome == DLOCK_YES && !*answer.status->leader)
                (void)printf("No majority: this list may be old, and no lock can change hands now.\n");
}

static int command_list(struct tool *tool, char **operands)
{
        const struct options *options = tool->options;
        bool is_for_people = !tool->json && (options->wide || table_terminal_columns() > 0), is_empty = true;
        char after[DLOCK_NAME_MAX + 1] = "";
        struct dlock_request request = { .operation = DLOCK_OP_LIST, .lock = operands[0], .after = after };
        struct dlock_answer answer;

        do {
                PHRASE_SCOPE;

                tool_require(tool_request(tool, &request, &answer));
                for (size_t i = 0; tool->json && i < answer.count; i++)
                        tool_put_json(tool_json_row(json_object_new_object(), &answer.rows[i]));
                if (is_for_people)
                        print_page_for_people(tool, &answer);
                else if (!tool->json)
                        print_page(&answer, /* with_titles= */ is_empty);
                is_empty = is_empty && answer.count == 0;
                if (answer.count > 0) {
                        (void)snprintf(after, sizeof(after), "%s", answer.rows[answer.count - 1].lock);
                        request.after_token = answer.rows[answer.count - 1].token;
                }
        } while (answer.more && !ferror(stdout));
        if (is_for_people)
                print_end(tool, operands[0], is_empty);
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
