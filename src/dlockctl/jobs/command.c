#include "command.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/text.h"
#include "dlockctl/cluster/program.h"
#include "dlockctl/lease/spawn.h"
#include "dlockctl/run/run.h"
#include "dlockctl/suggest.h"

#define SHELL "/bin/sh"
#define BLANKS " \t\n"
#define OPERATORS BLANKS "|&;<>()"
/* With one of these, only a shell knows what a word means. */
#define EXPANSIONS "$`\\\"'*?[~{#=!"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789"
#define SHOWN JOB_COMMAND_SHOWN_BYTES

/* --- words --- */

/* list has a space before and after each word. */
static bool is_one_of(const char *word, const char *list)
{
        char spaced[32] = "";

        return strlen(word) < sizeof(spaced) - 2 && strstr(list, text_add(spaced, sizeof(spaced), " %s ", word));
}

static bool is_shell_word(const char *word)
{
        return is_one_of(
                word,
                " . : alias case cd command eval exec exit export for hash if read readonly set trap type ulimit umask unset until wait while ");
}

static bool is_assignment(const char *word)
{
        size_t size = strspn(word, UPPER_CASE "abcdefghijklmnopqrstuvwxyz");

        return size > 0 && word[size] == '=';
}

/* As cron does. */
static void unescape_percent(char *text)
{
        for (const char *from = text; (*text = *from); text++, from++) {
                if (from[0] == '\\' && from[1] == '%')
                        *text = *++from;
                else if (from[0] == '\\' && from[1] == '\\')
                        *++text = *++from;
        }
}

/* Each word has a space before it. Returns text. */
static char *add_words(char text[SHOWN], const char *const *words)
{
        for (; *words; words++)
                suggest_add_word(text, SHOWN, *words);
        return text;
}

const char *job_command_format(const struct job_command *command, char text[SHOWN])
{
        *text = 0;
        suggest_add_word(text, SHOWN, command->program);
        return add_words(text, command->arguments) + 1;
}

bool job_command_sets_variable(const struct job_command *command)
{
        if (is_assignment(*command->typed) || strcmp(basename(command->program), "env") == 0)
                return true;
        for (char **word = command->typed; *word; word++)
                for (const char *at = *word; *at; at++)
                        if ((at == *word || strchr(OPERATORS, at[-1])) && isupper((unsigned char)*at) &&
                            at[strspn(at, UPPER_CASE)] == '=')
                                return true;
        return false;
}

/* --- the line that was meant --- */

/* "dlockctl job add NAME SCHEDULE --user USER --". Returns text. */
static char *begin_advice(const struct job_command *command, const char *user, char text[SHOWN])
{
        (void)snprintf(text, SHOWN, "dlockctl job add");
        (void)add_words(text, (const char *const[]){ command->name, command->schedule, NULL });
        if (strcmp(user, "root") != 0)
                (void)add_words(text, (const char *const[]){ "--user", user, NULL });
        return text_add(text, SHOWN, " --");
}

/* The typed command as one line for the shell, between two texts. */
static const char *advise_line(const struct job_command *command, const char *before, const char *after,
                               char text[SHOWN])
{
        char line[SHOWN] = "";

        text_add(line, SHOWN, "%s", before);
        if (*command->line)
                text_add(line, SHOWN, " %s", command->line);
        else
                (void)add_words(line, (const char *const *)command->typed);
        text_add(line, SHOWN, "%s", after);
        suggest_add_word(begin_advice(command, command->user->pw_name, text), SHOWN, line + strspn(line, " "));
        return text;
}

static bool is_user(const char *word)
{
        struct passwd entry, *found = NULL;
        char buffer[4096];

        return getpwnam_r(word, &entry, buffer, sizeof(buffer), &found) == 0 && found;
}

/* word is no program. rest: the words after it. */
static int refuse_first_word(const struct job_command *command, const char *word, const char *const *rest)
{
        char text[SHOWN];

        if (is_shell_word(word))
                return tool_fail(
                        RUN_EXIT_NOT_FOUND,
                        "%s needs a shell, and yours has taken what follows && or ;. Expected the whole line in quotes: %s",
                        word, advise_line(command, "", " && COMMAND", text));
        if (is_assignment(word)) {
                text_add(begin_advice(command, command->user->pw_name, text), SHOWN, " env");
                return tool_fail(RUN_EXIT_NOT_FOUND, "%.*s is a variable, and no program; expected: %s",
                                 (int)strcspn(word, "="), word, add_words(text, (const char *const *)command->typed));
        }
        if (*rest && **rest && is_user(word))
                return tool_fail(RUN_EXIT_NOT_FOUND, "%s is a user, and no program; expected: %s", word,
                                 add_words(begin_advice(command, word, text), rest));
        return run_refuse_command(word, ENOENT);
}

static void warn_of_percent(const struct job_command *command)
{
        char text[SHOWN];

        (void)add_words(begin_advice(command, command->user->pw_name, text), (const char *const *)command->typed);
        if (!strstr(text, "\\%"))
                return;
        unescape_percent(text);
        (void)tool_fail(0,
                        "warning: the command gets the backslash of \\%%, which only a crontab needs; did you mean: %s",
                        text);
}

void job_command_warn_of_timeout(const struct job_command *command, unsigned timeout_ms)
{
        char text[SHOWN], words[SHOWN];

        (void)begin_advice(command, command->user->pw_name, text);
        if (timeout_ms % 60000 == 0)
                text_add(text, SHOWN, " timeout %um", timeout_ms / 60000);
        else
                text_add(text, SHOWN, " timeout %us", timeout_ms / 1000);
        (void)tool_fail(0, "warning: --timeout limits only the wait for the cluster, and no run; did you mean: %s %s",
                        text, job_command_format(command, words));
}

/* --- relative paths --- */

/* The job does not start in the directory in which it was added. may_run: the word stands where a program does. */
static int check_path(const struct job_command *command, const char *word, bool may_run)
{
        char there[PATH_MAX] = "", here[PATH_MAX], change[SHOWN] = "cd", text[SHOWN];
        bool has_dot = strncmp(word, "./", 2) == 0 || strncmp(word, "../", 3) == 0, is_here;
        struct stat status;

        if (*word == '/' || strpbrk(word, EXPANSIONS) ||
            access(text_add(there, PATH_MAX, "%s/%s", command->directory, word), F_OK) == 0)
                return EXIT_YES;
        is_here = stat(word, &status) == 0 && S_ISREG(status.st_mode) && getcwd(here, sizeof(here));
        if (!has_dot && !(is_here && strpbrk(word, "./")))
                return EXIT_YES;
        if ((!is_here && !may_run) || (!strchr(word, '/') && suggest_is_program(word)))
                return EXIT_YES;
        suggest_add_word(change, SHOWN, is_here ? here : "DIRECTORY");
        return tool_fail(may_run ? RUN_EXIT_NOT_FOUND : EXIT_YES,
                         "%sthe job starts in %s, which has no %s; expected: %s",
                         may_run ? "" : "warning: ", command->directory, word,
                         advise_line(command, text_add(change, SHOWN, " &&"), "", text));
}

/* A program may follow this word: it is a wrapper, or an option or a number of one. */
static bool leads_to_program(const char *word)
{
        return *word == '-' || isdigit((unsigned char)*word) || is_assignment(word) ||
               is_one_of(basename(word), " bash chronic env exec ionice nice nohup sh timeout ");
}

static int check_paths(const struct job_command *command)
{
        char words[JOB_COMMAND_BYTES] = "", *rest = NULL;
        bool may_run = true;
        int code = EXIT_YES;

        text_add(words, sizeof(words), "%s", command->program);
        for (const char *const *word = command->arguments; *word; word++) {
                /* A file's name may have spaces, too. */
                bool is_line = word > command->arguments && strcmp(word[-1], "-c") == 0;

                text_add(words, sizeof(words), " %s", is_line || !strpbrk(*word, OPERATORS) ? *word : "?");
        }
        for (char *word = strtok_r(words, BLANKS "|&;()", &rest); word && !code;
             word = strtok_r(NULL, BLANKS "|&;()", &rest)) {
                if (strcmp(word, "cd") == 0 || strncmp(word, "-C", 2) == 0 || strncmp(word, "--chdir", 7) == 0)
                        break;
                if (!strpbrk(word, "<>"))
                        code = check_path(command, word, may_run);
                may_run = may_run && leads_to_program(word);
        }
        return code;
}

/* --- the program --- */

static int check_program(const struct passwd *user, const char *program)
{
        char uid[32], gid[32];
        const char *words[] = { "setpriv", uid, gid, "--init-groups", "test", "-x", program, NULL };

        (void)snprintf(uid, sizeof(uid), "--reuid=%u", user->pw_uid);
        (void)snprintf(gid, sizeof(gid), "--regid=%u", user->pw_gid);
        if (geteuid() == 0 && user->pw_uid != 0 && program_run((char *const *)words, NULL, NULL, 0) != 0)
                return tool_fail(RUN_EXIT_NOT_RUN, "%s cannot be run by the user %s", program, user->pw_name);
        return run_check_interpreter(program);
}

/* Checks the program that the line begins with, if that is known without a shell. */
static int check_line(const struct job_command *command)
{
        const char *begin = command->line + strspn(command->line, BLANKS), *rest = begin + strcspn(begin, OPERATORS);
        _cleanup_free_ char *word = alloc_text(begin, (size_t)(rest - begin));
        char found[PATH_MAX];
        int r;

        if (!*begin)
                return tool_fail(EXIT_USAGE, "the command is empty: expected a program, or a line for the shell");
        rest += strspn(rest, BLANKS);
        if (!word[strspn(word, "0123456789")] && (!*word || strchr("<>", *rest)))
                return EXIT_YES;
        if (*rest == '(' || strpbrk(word, EXPANSIONS) || is_shell_word(word) || (*word != '/' && strchr(word, '/')))
                return EXIT_YES;
        r = spawn_look_up(word, found);
        if (r == -ENOENT)
                return refuse_first_word(command, word, (const char *const[]){ rest, NULL });
        if (r < 0)
                return run_refuse_command(word, -r);
        r = check_program(command->user, found);
        if (r != 0 || *word == '/' || *found != '/')
                return r;
        *strrchr(found, '/') = 0;
        if (!is_one_of(found, " /bin /sbin /usr/bin /usr/sbin /usr/local/bin /usr/local/sbin "))
                (void)tool_fail(0, "warning: the PATH of a job lacks %s by default; expected %s/%s", found, found,
                                word);
        return EXIT_YES;
}

static int take_line(struct job_command *command)
{
        if (strlen(*command->typed) >= sizeof(command->line))
                return tool_fail(EXIT_USAGE, "the command is too long: put it into a script");
        unescape_percent(text_add(command->line, sizeof(command->line), "%s", *command->typed));
        text_add(command->program, PATH_MAX, SHELL);
        command->shell_arguments[0] = "-c";
        command->shell_arguments[1] = command->line;
        command->arguments = command->shell_arguments;
        return check_line(command);
}

static int take_program(struct job_command *command, const char *found)
{
        char directory[PATH_MAX] = "";

        if (*found != '/' && !getcwd(directory, sizeof(directory)))
                return run_refuse_command(*command->typed, errno);
        text_add(command->program, PATH_MAX, "%s%s%s", directory, *directory ? "/" : "",
                 strncmp(found, "./", 2) == 0 ? found + 2 : found);
        return check_program(command->user, command->program);
}

int job_command_prepare(struct job_command *command)
{
        const char *first = *command->typed;
        char found[PATH_MAX];
        int code, r = spawn_look_up(first, found);

        command->arguments = (const char *const *)command->typed + 1;
        command->directory = access(command->user->pw_dir, F_OK) == 0 ? command->user->pw_dir : "/";
        if (r == 0)
                code = take_program(command, found);
        else if (r != -ENOENT)
                code = run_refuse_command(first, -r);
        else if (!command->typed[1] && strpbrk(first, OPERATORS "$~"))
                code = take_line(command);
        else
                code = refuse_first_word(command, first, command->arguments);
        if (code == EXIT_YES)
                code = check_paths(command);
        if (code == EXIT_YES && !*command->line)
                warn_of_percent(command);
        return code;
}
