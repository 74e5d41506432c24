/* typed_command.c - finds the program for "job add", and looks for mistakes. Begin with typed_command_resolve().
 *
 * tool_die() and tool_exit() end dlockctl, and so does tool_require() unless its argument is 0. */
#include "typed_command.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/search.h"
#include "base/text.h"
#include "dlockctl/host/program.h"
#include "dlockctl/jobs/shell.h"
#include "dlockctl/suggest.h"
#include "dlockctl/tool.h"

#define SHELL "/bin/sh"
/* These are in the PATH of a job by default. Each has a space on both sides. */
#define SYSTEM_DIRECTORIES " /bin /sbin /usr/bin /usr/sbin /usr/local/bin /usr/local/sbin "
/* They lack < and >, so that ">log" stays one word. */
#define WORD_SEPARATORS SHELL_BLANKS "|&;()"

/* --- corrected command lines for the messages --- */

static const char *quote_words(const char *const *words)
{
        char *text = "";

        for (size_t i = 0; words[i]; i++)
                phrase_join(&text, " ", words_quote(words[i]));

        return text;
}

/* Returns the typed command as one line for a shell. */
static const char *format_as_line(const struct typed_command *typed, const struct job_command *command)
{
        return command->line ? command->line : quote_words(typed->words);
}

/* Returns "dlockctl job add NAME SCHEDULE --user USER OPTIONS -- COMMAND". */
static const char *format_job_add_as(const struct typed_command *typed, const char *user, const char *command)
{
        const char *operands = phrase("%s %s", words_quote(typed->job_name), words_quote(typed->schedule));
        const char *options = typed->options;

        if (strcmp(user, "root") != 0)
                options = phrase(" --user %s%s", words_quote(user), options);

        /* A name that looks like an option needs a "--" of its own. */
        if (typed->job_name[0] == '-')
                return phrase("dlockctl job add%s -- %s -- %s", options, operands, command);
        return phrase("dlockctl job add %s%s -- %s", operands, options, command);
}

static const char *format_job_add(const struct typed_command *typed, const char *command)
{
        return format_job_add_as(typed, typed->user->pw_name, command);
}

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
        const char *all_words = quote_words(typed->words);
        const bool has_rest = rest[0] && rest[0][0] != '\0';

        if (error != ENOENT)
                tool_exit(program_refuse(word, error));

        /* Of "cd /srv && backup" without quotes, only "cd /srv" arrives here. */
        if (shell_is_builtin(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND,
                         "%s needs a shell, and yours has taken what follows && or ;. "
                         "Expected the whole line in quotes: %s",
                         word, format_job_add(typed, words_quote(phrase("%s && COMMAND", all_words))));

        if (shell_is_assignment(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%.*s is a variable, and no program; expected: %s",
                         (int)strcspn(word, "="), word, format_job_add(typed, phrase("env %s", all_words)));

        /* A line of /etc/crontab has a user before its command. */
        if (has_rest && is_user(word))
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%s is a user, and no program; expected: %s", word,
                         format_job_add_as(typed, word, quote_words(rest)));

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

static void require_first_program(const struct typed_command *typed, const char *line)
{
        const struct shell_start start = shell_find_start(line);
        const char *const rest[] = { start.rest, NULL };
        char found[PATH_MAX];

        if (!start.program)
                return; /* only a shell can tell */
        if (shell_is_relative_path(start.program))
                return; /* check_relative_paths() looks at it */

        const int r = search_both_paths(typed, start.program, found);
        if (r < 0)
                die_of_bad_program(typed, start.program, rest, -r);

        tool_require(job_command_check_access(typed->user, found));
        if (start.program[0] != '/' && found[0] == '/')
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
        if (strlen(typed->words[0]) >= JOB_UNIT_TEXT_BYTES)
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
                .typed_program = typed->words[0],
                .arguments = &typed->words[1],
        };
}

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

/* --- relative paths, which may lead nowhere because the job starts in another directory --- */

enum word_role {
        ROLE_PROGRAM, /* only wrappers such as "nice -n 5" have come before the word */
        ROLE_ARGUMENT,
};

/* True for "data/list" and "list.txt". False for "list", and for a program in PATH such as "python3.11". */
static bool looks_like_file(const char *word)
{
        return strchr(word, '/') || (strchr(word, '.') && !suggest_is_program(word));
}

/* If the word is a path that the job would not find, returns the directory that the job should change to. Otherwise
 * returns NULL. Most words are no paths at all, so only a file here or a program such as ./backup counts. */
static const char *find_needed_directory(const struct typed_command *typed, const char *word, enum word_role role)
{
        struct stat status;
        char here[PATH_MAX];

        if (word[0] == '/' || strpbrk(word, SHELL_EXPANSIONS "<>"))
                return NULL;
        if (access(phrase("%s/%s", typed->directory, word), F_OK) == 0)
                return NULL;

        const bool is_file_here = stat(word, &status) == 0 && S_ISREG(status.st_mode);
        if (is_file_here && getcwd(here, sizeof(here)) && looks_like_file(word))
                return phrase("%s", here);

        if (role == ROLE_PROGRAM && (text_after(word, "./") || text_after(word, "../")))
                return "DIRECTORY"; /* the user must fill it in */

        return NULL;
}

/* A missing program ends dlockctl. A missing argument gets a warning. */
static void check_relative_path(const struct typed_command *typed, const struct job_command *command, const char *word,
                                enum word_role role)
{
        const char *directory = find_needed_directory(typed, word, role);

        if (!directory)
                return;

        const char *line = phrase("cd %s && %s", words_quote(directory), format_as_line(typed, command));
        const char *message = phrase("the job starts in %s, which has no %s; expected: %s", typed->directory, word,
                                     format_job_add(typed, words_quote(line)));

        if (role == ROLE_PROGRAM)
                tool_die(PROGRAM_EXIT_NOT_FOUND, "%s", message);
        tool_warn("warning: %s", message);
}

/* Returns true for a wrapper, and for what may be one of its options, numbers or variables. */
static bool may_precede_program(const char *word)
{
        if (word[0] == '-' || isdigit((unsigned char)word[0]) || shell_is_assignment(word))
                return true;

        return TEXT_IS_ONE_OF(basename(word), "bash", "chronic", "env", "exec", "ionice", "nice", "nohup", "sh",
                              "timeout");
}

static bool changes_directory(const char *word)
{
        return strcmp(word, "cd") == 0 || text_after(word, "-C") || text_after(word, "--chdir");
}

/* Checks each word of the command, and each word inside the LINE of "-c LINE". */
static void check_relative_paths(const struct typed_command *typed, const struct job_command *command)
{
        enum word_role role = ROLE_PROGRAM;

        for (size_t i = 0; job_command_word(command, i); i++) {
                const bool is_plain_argument = i > 0 && strcmp(job_command_word(command, i - 1), "-c") != 0;
                char *rest = phrase("%s", job_command_word(command, i));
                const char *word;

                /* An argument such as 'see notes.txt' is only a text for its program. */
                if (is_plain_argument && strpbrk(rest, SHELL_DELIMITERS)) {
                        role = ROLE_ARGUMENT;
                        continue;
                }

                while ((word = strtok_r(rest, WORD_SEPARATORS, &rest))) {
                        if (changes_directory(word))
                                return; /* it is not known where later paths lead */

                        check_relative_path(typed, command, word, role);
                        if (!may_precede_program(word))
                                role = ROLE_ARGUMENT;
                }
        }
}

/* --- habits from a crontab --- */

static void warn_of_shell_variable(const struct typed_command *typed, const struct job_command *command)
{
        const char *shell = typed->variables.shell;

        if (!shell || TEXT_IS_ONE_OF(basename(shell), "sh", basename(command->program)))
                return;

        const char *meant = phrase("%s -c %s", words_quote(shell), words_quote(format_as_line(typed, command)));
        tool_warn(
                "warning: SHELL= in the job's variables does not choose the shell, as it does in a crontab; "
                "did you mean: %s",
                format_job_add(typed, meant));
}

static void warn_of_percent(const struct typed_command *typed)
{
        const char *text = format_job_add(typed, quote_words(typed->words));

        if (strstr(text, "\\%"))
                tool_warn(
                        "warning: the command gets the backslash of \\%%, which only a crontab needs; did you mean: %s",
                        unescape_percent(text));
}

/* --- the interface --- */

struct job_command typed_command_resolve(const struct typed_command *typed)
{
        const struct job_command command = make_command(typed);

        check_relative_paths(typed, &command);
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
                  format_job_add(typed, meant));
}
