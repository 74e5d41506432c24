/* run_plan.c - the help of dlockctl run, and its options before anything starts. */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "dlockctl/lease/spawn.h"
#include "job.h"
#include "run.h"

const char run_details[] =
        "\n"
        "Acquires the lock as a lease, and renews it while the command runs. Releases it\n"
        "when the command and everything it started have ended. What the command leaves\n"
        "behind has 2 s, or 10 s in a job. Then it gets SIGTERM, and later SIGKILL. If\n"
        "the lease is lost, all of it is stopped before another client gets the lock.\n"
        "If the lock is held, dlockctl names the holder and does not run the command.\n"
        "\n"
        "  -n, --try               do not wait for a held lock (default)\n"
        "  -w TIME, --wait[=TIME]  wait in the queue of a held lock, for TIME or without\n"
        "                          a limit; first come, first served\n" LEASE_HELP
        "                          (default: 1s more than it takes to stop the command)\n"
        "  --kill-after TIME       time from SIGTERM to SIGKILL, up to a quarter of --ttl\n"
        "                          (default: a fifth of --ttl, at most 10s)\n"
        "  --hold-at-least TIME    keep the lock for TIME, even if the command\n"
        "                          ends sooner\n"
        "  --at SCHEDULE           run it on one host for each due time of a crontab's\n"
        "                          five fields; exit 0 if the latest one has had its run\n"
        "  --late-after TIME       with --at: the job is late TIME after a due time\n"
        "                          (default: 1h)\n"
        "  --once-per TIME         skip the command and exit 0 if a run with --once-per\n"
        "                          began within TIME (1s to 366d)\n"
        "  --every TIME            run it on one host every TIME; exit 0 if another host\n"
        "                          runs it or did so. Without a success, the job is late\n"
        "  --until-success         with --at, --every or --once-per: wait while another\n"
        "                          host runs it, and take over if that run fails\n"
        "  --once-for WORD         the same, once for WORD instead of once in a period\n"
        "  --on-lost ACTION        if the lock is lost, send SIGTERM first (TERM, the\n"
        "                          default), send SIGKILL at once (KILL), or run ACTION\n"
        "                          in a shell first; $DLOCK_PID is the command's process\n"
        "  --note TEXT             tell people what the lock is for (up to 255 bytes)\n"
        "  --exact-name            accept a NAME that is easily mistaken for another one\n"
        "  -E, --conflict-exit-code N\n"
        "                          exit with N if the lock is held, or --wait times out\n"
        "  -q, --quiet             do not tell who holds the lock\n"
        "\n"
        "The command has DLOCK_NAME, DLOCK_TOKEN, DLOCK_DEADLINE_BOOTTIME_NS and\n"
        "DLOCK_HELD in its environment. dlockctl passes signals on to it.\n"
        "\n"
        "Exit status: that of the command, 128+N if signal N ended it, or\n"
        "  118  not acquired within the time of --wait\n"
        "  119  held by another client, or three runs in a row failed\n"
        "  120  lost: the command was stopped\n"
        "  121  outcome unknown: the command was not run\n"
        "  122  no server could be reached\n"
        "  125  wrong usage, or refused\n"
        "  126  the command cannot be run\n"
        "  127  the command was not found\n";

/* Signals have the names of kill(1), in any case; all else is a command line. */
static const char *plan_on_lost(const char *text)
{
        const char *name = text && strncasecmp(text, "sig", 3) == 0 ? text + 3 : text;

        if (!text || strcasecmp(name, "term") == 0)
                return "term";
        return strcasecmp(name, "kill") == 0 ? "kill" : text;
}

/* HUP, SIGUSR1 or 9: as a command it would fail when the lock is lost, and nobody would tell the job to stop. */
static bool names_signal(const char *text)
{
        bool has_prefix = strncasecmp(text, "sig", 3) == 0;

        for (int number = 1; number < NSIG; number++) {
                const char *known = sigabbrev_np(number);

                if (known && (strcmp(text, known) == 0 || (has_prefix && strcasecmp(text + 3, known) == 0)))
                        return true;
        }
        return text[strspn(text, "0123456789")] == 0;
}

/* "run my backup -- backup.sh" takes backup for the command. Returns where "--" is, if words of a name may stand before
 * it; else 0. */
static size_t count_name_words(char **operands)
{
        for (size_t i = 1; operands[i] && !strpbrk(operands[i], "/'"); i++)
                if (operands[i][0] == '-')
                        return strcmp(operands[i], "--") == 0 && i > 1 && operands[i + 1] ? i : 0;
        return 0;
}

int run_refuse_command(const char *command, int problem)
{
        return tool_fail((int)run_exit_of(problem), "%s cannot be run: %s%s", command, strerror(problem),
                         problem == ENOENT && strchr(command, ' ')
                                 ? "; expected the command without quotes, or after sh -c"
                                 : "");
}

int run_check_interpreter(const char *program)
{
        _cleanup_fclose_ FILE *file = fopen(program, "re");
        char line[256], *interpreter = line + strlen("#!");
        int problem;

        if (!file || !fgets(line, sizeof(line), file) || strncmp(line, "#!", strlen("#!")) != 0)
                return 0;
        interpreter += strspn(interpreter, " \t");
        interpreter[strcspn(interpreter, " \t\n")] = 0;
        if (!*interpreter || access(interpreter, X_OK) == 0)
                return 0;
        problem = errno;
        return tool_fail((int)run_exit_of(problem), "%s cannot be run: its interpreter %s: %s", program, interpreter,
                         strerror(problem));
}

/* problem: of spawn_look_up. */
static int refuse_command(char **operands, int problem)
{
        size_t words = count_name_words(operands);
        const char *command = operands[1];
        char name[2 * DLOCK_NAME_MAX] = "";

        for (size_t i = 0; i < words; i++)
                text_add(name, sizeof(name), "%s%s", i > 0 ? " " : "", operands[i]);
        if (words > 0)
                return tool_fail((int)run_exit_of(problem),
                                 "%s cannot be run: %s; expected quotes around a lock name with spaces: '%s'", command,
                                 strerror(problem), name);
        return run_refuse_command(command, problem);
}

int run_make_plan(struct run_plan *plan, struct tool *tool, char **operands)
{
        struct sigaction child;
        static char label[TOOL_LABEL_SIZE], program[PATH_MAX];
        int code;

        *plan = (struct run_plan){ .tool = tool,
                                   .lock = operands[0],
                                   .label = tool_label(tool, operands[0], label),
                                   .command = operands + 1,
                                   .program = program,
                                   .on_lost = plan_on_lost(tool->run.on_lost),
                                   .parent = getpid(),
                                   .group = getpgrp() };
        if (tool->json)
                return tool_fail(LEASE_EXIT_FAILED,
                                 "run does not accept --json: standard output is that of the command");
        if (tool->run.on_lost && plan->on_lost == tool->run.on_lost && names_signal(plan->on_lost))
                return tool_fail(
                        LEASE_EXIT_FAILED,
                        "invalid --on-lost %s: expected TERM, KILL or a shell command, such as 'kill -HUP $DLOCK_PID'",
                        plan->on_lost);
        code = run_job_plan(tool);
        if (code == 0)
                code = lease_plan_times(tool, run_kills_at_once(plan), &plan->times);
        if (code)
                return code;
        /* A new client id, so that two jobs of one user exclude each other. */
        lease_make_client(run_is_job(tool), plan->client);
        /* After the lock was granted, this would use up the period of --once-per for all hosts. */
        code = spawn_look_up(plan->command[0], program);
        if (code < 0 && tool->run.meant)
                return tool_fail((int)run_exit_of(-code),
                                 "%s cannot be run, so the name of the lock is missing: expected %s", plan->command[0],
                                 tool->run.meant);
        if (code < 0)
                return refuse_command(operands, -code);
        /* Cron must mail this: all jobs behind the same wrapper would share one name, and skip each other. */
        if (tool->run.meant)
                (void)tool_fail(
                        0,
                        "warning: the program %s is taken as the name of the lock, and is not run. If the name is "
                        "missing, write: %s. To keep this name, put it before --",
                        plan->lock, tool->run.meant);
        code = tool->run.at ? run_check_interpreter(program) : 0;
        if (code)
                return code;
        plan->shared = mmap(NULL, sizeof(*plan->shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        if (plan->shared == MAP_FAILED)
                return tool_fail(LEASE_EXIT_FAILED, "%s", strerror(errno));
        (void)sigaction(SIGCHLD, NULL, &child);
        plan->ignores_child = child.sa_handler == SIG_IGN;
        return 0;
}
