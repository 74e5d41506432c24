#include "watch_unit.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

static bool matches(const char *text, const char *pattern)
{
        return fnmatch(pattern, text, 0) == 0;
}

/* A name such as "db#5" has none. */
static bool prefix_has_comment(const char *prefix)
{
        return matches(prefix, "#*") ||              /* "#note" */
               matches(prefix, "*[[:blank:]/]#*") || /* "db #note" and "db/#note" */
               matches(prefix, "*#[[:blank:]]*");    /* "db# note" */
}

/* This finds "reload# note". The shell itself understands "reload # note", "## note" and "$# ". */
static bool command_has_comment(const char *command)
{
        return matches(command, "*[![:space:]$#]#[[:blank:]]*");
}

static void warn_of_comment(const char *text)
{
        tool_warn("\"%s\" seems to end with a comment: in /etc/dlock/watch.d, a comment needs its own line", text);
}

int watch_unit_check_comments(const struct command_line *line, const char *command)
{
        const char *prefix = line->count > 0 ? line->operands[0] : "";

        if (!prefix_has_comment(prefix)) {
                if (command && command_has_comment(command))
                        warn_of_comment(command);
                return OPTIONS_GO_ON;
        }
        warn_of_comment(prefix);

        /* A prefix such as "issue #5" may be meant. Further operands cannot be, because watch takes only one. */
        const bool is_surely_comment = line->count > 1 || strstr(prefix, "# ") != NULL;
        /* A person who types the same line is not refused. */
        const bool is_run_by_unit = getenv("COMMAND") != NULL;

        return is_surely_comment && is_run_by_unit ? EXIT_USAGE : OPTIONS_GO_ON;
}
