/* typed_command.c - finds the program for "job add", and looks for mistakes. Begin with typed_command_resolve().
 *
 * tool_die() and tool_exit() end dlockctl, and so does tool_require() unless its argument is 0. */
#include "typed_command.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/os/search.h"
#include "base/text.h"
#include "dlockctl/host/program.h"
#include "dlockctl/syntax/shell.h"
#include "dlockctl/tool.h"
#include "correction.h"
#include "relative_paths.h"

#define SHELL "/bin/sh"
/* These are in the PATH of a job by default. Each has a space on both sides. */
#define SYSTEM_DIRECTORIES " /bin /sbin /usr/bin /usr/sbin /usr/local/bin /usr/local/sbin "

/* --- finding the program --- */

static bool is_user(const char *word)
{
        struct passwd entry, *found = NULL;
        char buffer[4096];

        return getpwnam_r(word, &entry, buffer, sizeof(buffer), &found) == 0 && found;
}

/* Ends dlockctl, because the search for the first word has failed with this errno. If there is no such program, the
 * message guesses what was meant. rest has the words after it, and then NULL. */
static _Noreturn void die_of_bad_program(const struct typed_command *typed, const char *word, const char *const *rest,
                                         int error)
{
        const char *all_words = correction_quote(typed->words);
        const bool has_rest = rest[0] && rest[0][0] != '\0';

        if (error != ENOENT)
                tool_exit(program_refuse(word, error));

        /* Of "cd /srv && backup" without quotes, only "cd /srv" arrives here. */
        if (shell_is_builtin(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND,
                         "%s needs a shell, and yours has taken what follows && or ;. "
                         "Expected the whole line in quotes: %s",
                         word, correction_format(typed, words_quote(phrase("%s && COMMAND", all_words))));

        if (shell_is_assignment(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%.*s is a variable, and no program; expected: %s",
                         (int)strcspn(word, "="), word, correction_format(typed, phrase("env %s", all_words)));

        /* A line of /etc/crontab has a user before its command. */
        if (has_rest && is_user(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%s is a user, and no program; expected: %s", word,
                         correction_format_as(typed, word, correction_quote(rest)));

        tool_exit(program_refuse(word, ENOENT));
}

/* Searches the PATH that the job's variables set, and then that of this process. Returns 0 or -errno. */
static int search_both_paths(const struct typed_command *typed, const char *word, char ret_path[PATH_MAX])
{
        if (typed->variables.path && search_program_in(typed->variables.path, word, ret_path) == 0)
                return 0;

        return search_program(word, ret_path);
}

/* The program was found at this absolute path, but the job's shell will search for it again, in the job's PATH. */
static void warn_if_not_in_job_path(const struct typed_command *typed, const char *word, const char *found)
{
        const char *directory = phrase("%.*s", (int)(strrchr(found, '/') - found), found);
        const char *job_path = typed->variables.path;
        char ignored[PATH_MAX];

        if (job_path && search_program_in(job_path, word, ignored) < 0)
                tool_warn("warning: PATH= in the job's variables lacks %s; expected %s/%s", directory, directory, word);
        if (!job_path && !strstr(SYSTEM_DIRECTORIES, phrase(" %s ", directory)))
                tool_warn("warning: the PATH of a job lacks %s by default; expected %s/%s", directory, directory, word);
}

/* Ends dlockctl if the line begins with a program that the job's user cannot run. */
static void require_first_program(const struct typed_command *typed, const char *line)
{
        const struct shell_start start = shell_find_start(line);
        const char *const rest[] = { start.rest, NULL };
        char found[PATH_MAX];

        if (!start.program)
                return; /* only a shell can tell */
        if (shell_is_relative_path(start.program))
                return; /* relative_paths_check() looks at it */

        const int r = search_both_paths(typed, start.program, found);
        if (r < 0)
                die_of_bad_program(typed, start.program, rest, -r);

        tool_require(job_command_check_access(typed->user, found));

        const bool was_found_by_path = start.program[0] != '/' && found[0] == '/';
        if (was_found_by_path)
                warn_if_not_in_job_path(typed, start.program, found);
}

/* As in cron, \% becomes a percent sign. A pair of backslashes stays, and escapes nothing. */
static const char *unescape_percent(const char *from)
{
        char *text = "";

        while (*from != '\0') {
                if (text_after(from, "\\%")) {
                        phrase_add(&text, "%c", '%');
                        from += 2;
                } else if (text_after(from, "\\\\")) {
                        phrase_add(&text, "\\\\");
                        from += 2;
                } else {
                        phrase_add(&text, "%c", *from);
                        from += 1;
                }
        }

        return text;
}

static struct job_command make_shell_command(const struct typed_command *typed)
{
        if (strlen(typed->words[0]) >= JOB_COMMAND_BYTES)
                tool_die(EXIT_USAGE, JOB_COMMAND_TOO_LONG);

        const char *line = unescape_percent(typed->words[0]);
        if (line[strspn(line, SHELL_BLANKS)] == '\0')
                tool_die(EXIT_USAGE, "the command is empty: expected a program, or a line for the shell");

        require_first_program(typed, line);
        return (struct job_command){ .program = SHELL, .line = line };
}

static struct job_command make_direct_command(const struct typed_command *typed, const char *found)
{
        const char *program = phrase("%s", found);
        char here[PATH_MAX];

        if (found[0] != '/') {
                if (!getcwd(here, sizeof(here)))
                        tool_exit(program_refuse(typed->words[0], errno));
                program = phrase("%s/%s", here, text_after(found, "./") ?: found);
        }

        tool_require(job_command_check_access(typed->user, program));
        return (struct job_command){
                .program = program,
                .arguments = &typed->words[1],
        };
}

/* A file wins over a line for the shell: "/opt/my tool" is a program if it exists. */
static struct job_command make_command(const struct typed_command *typed)
{
        const char *first = typed->words[0];
        const bool looks_like_shell_line = !typed->words[1] && strpbrk(first, SHELL_DELIMITERS "$~");
        char found[PATH_MAX];
        const int r = search_both_paths(typed, first, found);

        if (r == 0)
                return make_direct_command(typed, found);
        if (r == -ENOENT && looks_like_shell_line)
                return make_shell_command(typed);

        die_of_bad_program(typed, first, &typed->words[1], -r);
}

/* --- habits from a crontab --- */

static void warn_of_shell_variable(const struct typed_command *typed, const struct job_command *command)
{
        const char *shell = typed->variables.shell;

        if (!shell || TEXT_IS_ONE_OF(basename(shell), "sh", basename(command->program)))
                return;

        const char *meant = phrase("%s -c %s", words_quote(shell), words_quote(correction_shell_line(typed, command)));
        tool_warn(
                "warning: SHELL= in the job's variables does not choose the shell, as it does in a crontab; "
                "did you mean: %s",
                correction_format(typed, meant));
}

static void warn_of_percent(const struct typed_command *typed)
{
        const char *text = correction_format(typed, correction_quote(typed->words));

        if (strstr(text, "\\%"))
                tool_warn(
                        "warning: the command gets the backslash of \\%%, which only a crontab needs; did you mean: %s",
                        unescape_percent(text));
}

/* --- the interface --- */

struct job_command typed_command_resolve(const struct typed_command *typed)
{
        const struct job_command command = make_command(typed);

        relative_paths_check(typed, &command);
        job_command_warn_of_work(&command);
        warn_of_shell_variable(typed, &command);
        if (!command.line)
                warn_of_percent(typed);

        return command;
}

void typed_command_warn_of_timeout(const struct typed_command *typed, const struct job_command *command,
                                   unsigned timeout_ms)
{
        const bool is_whole_minutes = timeout_ms % 60000 == 0;
        const char *time = is_whole_minutes ? phrase("%um", timeout_ms / 60000) : phrase("%us", timeout_ms / 1000);
        const char *meant = phrase("timeout %s %s", time, job_command_format(command, words_quote));

        tool_warn("warning: --timeout limits only the wait for the cluster, and no run; did you mean: %s",
                  correction_format(typed, meant));
}
