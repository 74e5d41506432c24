#include "sudo.h"

#include <errno.h>
#include <grp.h>
#include <string.h>
#include <unistd.h>

#include "base/os/child.h"
#include "dlockctl/jobs/cron.h"

#define SUDO_ANSWER_MS 30000
#define SHELL_SYNTAX " !\"#$&'()*;<=>?[\\]^`{|}~"

/* The saved ids stay those of root. They allow the way back, and keep the user from tracing this process. */
void sudo_become_user(const struct passwd *user)
{
        if (user->pw_uid == 0)
                return;
        if (initgroups(user->pw_name, user->pw_gid) < 0 || setresgid(user->pw_gid, user->pw_gid, 0) < 0 ||
            setresuid(user->pw_uid, user->pw_uid, 0) < 0)
                tool_die(EXIT_USAGE, "cannot act as the user %s: %s", user->pw_name, strerror(errno));
}

void sudo_become_root(void)
{
        if (geteuid() == 0)
                return;
        if (setresuid(0, 0, 0) < 0 || setresgid(0, 0, 0) < 0 || setgroups(0, NULL) < 0)
                tool_die(EXIT_USAGE, "cannot act as root again: %s", strerror(errno));
}

/* SUDO_USER also stays set in an administrator's shell after "sudo -s", and in a script that sudoers lets a deploy user
 * run. To tell these apart, this asks sudo whether the caller may have a shell as root. No answer counts as no. */
static bool is_in_shell_of_administrator(const char *caller)
{
        const char *command = getenv("SUDO_COMMAND") ?: "dlockctl";
        const char *program = phrase("%.*s", (int)strcspn(command, " "), command);
        const char *const question[] = { "/usr/bin/sudo", "-n", "-l", "-U", caller, "-u", "root", "/bin/sh", NULL };
        char answer[CHILD_LINE_BYTES];

        /* A line for dlockctl itself may need no password, even if the same user needs one for a shell. */
        if (strcmp(basename(program), "dlockctl") == 0)
                return false;

        return child_run(question, SUDO_ANSWER_MS, answer) == 0;
}

/* Returns who has called sudo, or NULL. Whoever may choose the table or run jobs as root needs no limits. */
static const char *find_deploy_user(const struct tool *tool)
{
        const struct job_options *options = tool->options;
        const char *caller = getenv("SUDO_USER");

        if (!options->table || !options->user || strcmp(options->user, "root") == 0)
                return NULL;
        if (!caller || strcmp(caller, "root") == 0 || is_in_shell_of_administrator(caller))
                return NULL;
        return caller;
}

void sudo_check_options(const struct tool *tool)
{
        if (tool->servers && find_deploy_user(tool))
                tool_die(EXIT_USAGE, "through sudo, --table takes no --server: expected it in /etc/dlock/client.ini");
}

const char *sudo_check_name(const struct tool *tool, const char *job_name)
{
        if (strpbrk(job_name, SHELL_SYNTAX) && find_deploy_user(tool))
                return "through sudo, a name must be safe in a shell: expected letters, digits and _./:@%+,-";
        return NULL;
}

const char *sudo_load_file(const struct tool *tool, const char *path)
{
        const char *name = find_deploy_user(tool);

        if (!name || strcmp(path, "-") == 0)
                return cron_load(path);

        const struct passwd *user = getpwnam(name);
        if (!user)
                tool_die(EXIT_USAGE, "%.80s has called sudo, but is no user", name);

        sudo_become_user(user);
        if (access(path, R_OK) < 0)
                tool_die(EXIT_USAGE, "%s has called sudo, and cannot read %s: %s; give - to read standard input", name,
                         path, strerror(errno));
        const char *text = cron_load(path);
        sudo_become_root();

        return text;
}
