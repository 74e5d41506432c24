/* list.c - dlockctl list: prints the locks that are held.
 *
 * A node sends them in pages, sorted by name and token. A page has one row for each holder, so a shared lock has
 * several. Each page is printed when it comes, in one of three formats. A failed request ends dlockctl. */
#include <inttypes.h>

#include "dlockctl/table.h"
#include "locks.h"

struct options {
        bool wide;
};

enum format {
        FORMAT_COLUMNS, /* for scripts, so these columns must stay as they are */
        FORMAT_TABLE,   /* for people */
        FORMAT_JSON,
};

/* --- the columns for scripts --- */

/* Returns "1" for an exclusive lock, "4 shared", or "2 of 3" for a lock that admits three holders. */
static const char *format_holders(const struct dlock_row *row)
{
        if (row->slots == DLOCK_SHARED)
                return phrase("%" PRIu32 " shared", row->holders);
        return row->slots > 1 ? phrase("%" PRIu32 " of %" PRIu32, row->holders, row->slots) : "1";
}

/* A hold expires if it belongs to a session. A lease is a session of one hold. Its id is the token, which has a column
 * of its own. */
static const char *format_session(const struct dlock_row *row)
{
        if (row->lease)
                return "lease";
        return row->session != 0 ? phrase("%" PRIu64, row->session) : "-";
}

static void print_row(const struct dlock_row *row)
{
        const bool expires = row->session != 0;
        const bool is_expiry_known = expires && row->expires_ms >= 0;
        const char *ttl = expires ? words_duration(row->ttl_ms) : "-";
        const char *left = is_expiry_known ? words_duration((uint64_t)row->expires_ms) : "-";

        tool_print_column(row->lock, 32);
        (void)printf("  ");
        tool_print_column(row->owner, 36);
        (void)printf("  %10" PRIu64 "  %12s  %-19s  %10s  %12s  %12s  %7" PRIu32 "  %12s\n", row->token,
                     words_duration(row->held_ms), words_time(row->since_wall_ms), format_session(row), ttl, left,
                     row->waiting, format_holders(row));
}

static void print_columns(const struct dlock_answer *answer, bool with_titles)
{
        if (with_titles && answer->count > 0)
                (void)printf("%-32s  %-36s  %10s  %12s  %-19s  %10s  %12s  %12s  %7s  %12s\n", "LOCK", "OWNER", "TOKEN",
                             "HELD", "SINCE", "SESSION", "TTL", "LEFT", "WAITING", "HOLDERS");
        for (size_t i = 0; i < answer->count; i++)
                print_row(&answer->rows[i]);
}

/* --- the table for people --- */

static void print_table(const struct tool *tool, const struct dlock_answer *answer)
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

static void explain_empty_list(const char *prefix)
{
        if (prefix)
                tool_say("No lock that begins with %s is held.", prefix);
        else
                tool_say("No locks are held.");
}

static void warn_without_majority(struct dlock *dlock)
{
        struct dlock_answer answer;

        if (dlock_status(dlock, &answer) != 0 || answer.outcome != DLOCK_YES)
                return;
        if (answer.status->leader[0] == '\0')
                (void)printf("No majority: this list may be old, and no lock can change hands now.\n");
}

/* --- the command --- */

static void print_page(const struct tool *tool, enum format format, const struct dlock_answer *page, size_t rows_before)
{
        switch (format) {
        case FORMAT_COLUMNS:
                print_columns(page, /* with_titles= */ rows_before == 0);
                break;
        case FORMAT_TABLE:
                print_table(tool, page);
                break;
        case FORMAT_JSON:
                for (size_t i = 0; i < page->count; i++)
                        tool_put_json(tool_json_row(json_object_new_object(), &page->rows[i]));
                break;
        }
}

/* prefix is NULL for all locks. Returns the number of rows. */
static size_t print_all_pages(const struct tool *tool, const char *prefix, enum format format)
{
        /* A page begins after the last row so far. Its name is copied, because the next request frees that row. */
        char last_lock[DLOCK_NAME_MAX + 1] = "";
        uint64_t last_token = 0;
        size_t row_count = 0;
        struct dlock_answer page;

        do {
                PHRASE_SCOPE; /* frees the strings from phrase() after each page */
                const struct dlock_request request = {
                        .operation = DLOCK_OP_LIST,
                        .lock = prefix,
                        .after = last_lock,
                        .after_token = last_token,
                };

                tool_require(tool_request(tool, &request, &page));
                print_page(tool, format, &page, row_count);
                row_count += page.count;

                if (page.count > 0) {
                        const struct dlock_row *last = &page.rows[page.count - 1];

                        (void)snprintf(last_lock, sizeof(last_lock), "%s", last->lock);
                        last_token = last->token;
                }
        } while (page.more && !ferror(stdout));

        return row_count;
}

static enum format choose_format(const struct tool *tool)
{
        const struct options *options = tool->options;

        if (tool->json)
                return FORMAT_JSON;
        if (options->wide || table_terminal_columns() > 0)
                return FORMAT_TABLE;
        return FORMAT_COLUMNS;
}

static int command_list(struct tool *tool, char **operands)
{
        const char *prefix = operands[0];
        const enum format format = choose_format(tool);
        const size_t row_count = print_all_pages(tool, prefix, format);

        if (format == FORMAT_TABLE) {
                if (row_count == 0)
                        explain_empty_list(prefix);
                warn_without_majority(tool->dlock);
        }

        return EXIT_YES;
}

static const struct command_option option_table[] = {
        {
                .value = { .name = "wide", .kind = VALUE_FLAG, VALUE_IN(struct options, wide) },
                .help = "show long texts whole, as on a very wide terminal",
        },
};

const struct command list_command = {
        .name = "list",
        .operands = "[PREFIX]",
        .operands_min = 0,
        .operands_max = 1,
        .summary = "List the locks that are held",
        .run = command_list,
        .opens = true,
        .complete = { complete_locks },
        .options = option_table,
        .option_count = ARRAY_SIZE(option_table),
        .defaults = &(const struct options){ 0 },
        .options_size = sizeof(struct options),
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
