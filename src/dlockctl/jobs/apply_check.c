/* apply_check.c - finds out whether a job from a file can run here, and whether it is installed already. */
#include "apply_check.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/os/search.h"
#include "base/text.h"
#include "dlockctl/host/program.h"
#include "exec_words.h"
#include "dlockctl/syntax/shell.h"
#include "table/sudo.h"
#include "variables.h"
#include "dlockctl/syntax/quotes.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

/* Returns the value that the applied file gives this variable, or else the fallback. */
static const char *get_variable(const struct job_setup *wanted, const char *name, const char *fallback)
{
        const char *value = crontab_get(&wanted->variables, name);

        return value ? value : fallback;
}

struct job_command apply_get_command(const struct job_setup *wanted)
{
        return (struct job_command){ .program = get_variable(wanted, "SHELL", CRONTAB_SHELL), .line = wanted->line };
}

/* --- whether the job can run --- */

/* systemd takes PATH from three places, and the last one wins: /etc/environment, the applied file, and the
 * administrator's file for this job in /etc/default. */
static const char *find_job_path(const struct job_setup *wanted)
{
        struct job_variables variables = { .path = DEFAULT_PATH };

        variables_read(VARIABLES_OF_HOST, &variables);
        variables.path = get_variable(wanted, "PATH", variables.path);
        variables_read(variables_admin_path(wanted->name), &variables);

        return variables.path;
}

/* Returns 0, or an exit status after a message. */
static int check_program(const struct passwd *user, const char *job_path, const char *program)
{
        char found[PATH_MAX];
        const int r = search_program_in(job_path, program, found);

        if (r == -ENOENT && !strchr(program, '/')) {
                const char *hint = strchr(job_path, '$') ? ", in which no $ is expanded" : "";

                return tool_fail(PROGRAM_EXIT_NOT_FOUND, "there is no program %.80s in the PATH of the job%s", program,
                                 hint);
        }
        if (r < 0)
                return program_refuse(program, -r);

        return job_command_check_access(user, found);
}

/* A word needs no file if it is built into the shell. */
static bool may_be_built_in(const char *shell, const char *word)
{
        if (!shell_is_known(shell))
                return true;
        if (TEXT_IS_ONE_OF(word, "echo", "false", "kill", "printf", "pwd", "test", "true"))
                return true;

        return strcmp(shell, "bash") == 0 &&
               TEXT_IS_ONE_OF(word, "builtin", "declare", "function", "let", "pushd", "shopt", "source", "time");
}

/* A job starts in its home directory, or in / if that does not exist. */
static const char *make_absolute(const char *home, const char *relative_path)
{
        if (access(home, F_OK) == 0)
                return phrase("%s/%s", home, relative_path);

        return phrase("/%s", relative_path);
}

static bool check_programs(const struct job_setup *wanted, const struct passwd *user, const char *job_path)
{
        const char *shell = apply_get_command(wanted).program;

        if (check_program(user, job_path, shell) != 0)
                return false;

        /* Only the first program of the line is checked, and only if it is known without running a shell. */
        const char *program = shell_find_start(wanted->line).program;
        if (!program || may_be_built_in(basename(shell), program))
                return true;
        if (shell_is_relative_path(program))
                program = make_absolute(get_variable(wanted, "HOME", user->pw_dir), program);

        return check_program(user, job_path, program) == 0;
}

bool apply_check_job(const struct job_setup *wanted)
{
        const struct passwd *user = getpwnam(wanted->user);
        const char *job_path = find_job_path(wanted);

        if (!user) {
                tool_warn("%.80s follows the schedule, but is no user; a file without users needs --user USER",
                          wanted->user);
                return false;
        }
        if (strstr(wanted->line, "dlockctl run --at")) {
                tool_warn("a job has its own run --at, so this one would skip the work; write only its command");
                return false;
        }
        if (!wanted->table)
                return check_programs(wanted, user, job_path);

        /* The author of a table must not learn which paths exist in other people's directories. */
        sudo_become_user(user);
        const bool can_run = check_programs(wanted, user, job_path);
        sudo_become_root();

        return can_run;
}

/* --- comparing it with an installed job --- */

/* True if the line is one that "job export" may print for the installed job. That is either the plain line, such as
 * dump | gzip, or the whole call of the shell, such as /bin/sh -c 'dump | gzip'. */
static bool is_exported_line(const struct job_setup *installed, const char *line)
{
        return TEXT_IS_ONE_OF(line, installed->line, exec_words_to_shell(installed->exec_words));
}

/* Returns the program of the installed job if a search for this one could find it, and otherwise this one. */
static const char *guess_full_path(const struct job_setup *installed, const char *job_path, const char *program)
{
        const char *words = installed->exec_words;
        const char *full_path = exec_words_take(&words);
        const char *slash = strrchr(full_path, '/');

        if (!slash || strcmp(slash + 1, program) != 0)
                return program;

        const char *directory = phrase(":%.*s:", (int)(slash - full_path), full_path);
        return strstr(phrase(":%s:", job_path), directory) ? full_path : program;
}

/* "job add" stores a program with its full path. So "gzip log" in a file matches an installed "/usr/bin/gzip log". */
static bool matches_with_full_path(const struct job_setup *installed, const struct job_setup *wanted)
{
        const char *arguments = wanted->line;
        const char *program = quotes_take_word(&arguments);
        const char *job_path = get_variable(wanted, "PATH", DEFAULT_PATH);
        char found[PATH_MAX];
        char *full_line;

        /* A search by root would tell the author of a table which private directories exist (ADD-ONS.md L59). */
        if (wanted->table)
                full_line = phrase("%s", guess_full_path(installed, job_path, program));
        else if (search_program_in(job_path, program, found) == 0)
                full_line = phrase("%s", found);
        else
                return false;

        if (arguments[0] != '\0')
                phrase_add(&full_line, " %s", arguments);

        return strcmp(exec_words_to_shell(installed->exec_words), full_line) == 0;
}

bool apply_is_same_work(const struct job_setup *installed, const struct job_setup *wanted)
{
        if (strcmp(installed->user, wanted->user) != 0)
                return false;
        if (strcmp(installed->exec_words, wanted->exec_words) == 0)
                return true;

        /* Two lines from files need no slow comparison, of which two large tables would make very many. */
        if (installed->sets_shell)
                return strcmp(installed->line, wanted->line) == 0;

        return is_exported_line(installed, wanted->line) || matches_with_full_path(installed, wanted);
}

bool apply_keeps_installed_command(const struct job_setup *installed, const struct job_setup *wanted)
{
        const bool began_with_job_add = !installed->sets_shell;
        const bool has_own_shell = crontab_get(&wanted->variables, "SHELL") != NULL;

        return began_with_job_add && !has_own_shell && is_exported_line(installed, wanted->line);
}
