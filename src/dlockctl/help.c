/* help.c - two short screens for newcomers, and the full help. */
#include "help.h"

#define SUMMARY_COLUMN 27

const char help_of_options[] =
        "Options of all commands:\n"
        "  -s, --server ADDRESS[,ADDRESS...]\n"
        "                          servers to try in turn: a socket's path, host:port, or\n"
        "                          local for the sockets in /run/dlock (default:\n"
        "                          $DLOCK_SERVER, else /etc/dlock/client.ini, else local)\n"
        "  -c, --client ID         act as this client; '' gets a new id from the leader\n"
        "                          (default: $DLOCK_CLIENT, else an id kept for you)\n"
        "  -t, --timeout TIME      how long to wait for an answer (default: 10s)\n"
        "  -j, --json              print JSON, one object on a line\n"
        "  -h, --help              show this help, or that of a command\n"
        "  -V, --version           show the version\n"
        "\n"
        "A TIME is a duration such as 500ms, 10s, 5min, 1h30m or 2d.\n"
        "Options may stand before or after a NAME. Put -- before a NAME that begins\n"
        "with a dash.\n";

static const char exit_help[] =
        "\n"
        "Exit status:\n"
        "  0  yes, or done\n"
        "  1  no: held by another client, not yours, or expired; check and show: free\n"
        "  2  wrong usage, or refused\n"
        "  3  unknown: the request may or may not have taken effect\n"
        "  4  no server could be reached, and nothing has changed\n";

/* The two screens have at most 23 lines, so that the prompt fits below them on a terminal of 24. */
static const char first_screen[] =
        "Usage: dlockctl COMMAND [OPTIONS] [NAME...]\n"
        "\n"
        "Locks:\n"
        "  preempt, lock NAME      Acquire a lock, or several at once\n"
        "  release, unlock NAME    Release locks that you hold\n"
        "  check NAME              Show who holds a lock\n"
        "  show NAME               Show all details of a lock, and who waits\n"
        "  list [PREFIX]           List the locks that are held\n"
        "  run NAME COMMAND...     Run a command while holding a lock\n"
        "\n"
        "Jobs and services, on one host of several:\n"
        "  job add|run|remove JOB  Add a job with a schedule, run it now, or remove it\n"
        "  jobs [JOB]              Show when and where jobs ran, and how they ended\n"
        "  service add UNIT        Run a systemd service, and move it if its host fails\n"
        "\n"
        "The cluster:\n"
        "  status                  Show whether the cluster works (the default)\n"
        "  members                 List the nodes of the cluster\n"
        "  create ADDRESS          Create a cluster on this host\n"
        "  invite [NODE]           Let another host join the cluster\n"
        "  join ADDRESS CODE       Let this host join a cluster\n"
        "More: dlockctl help COMMAND, dlockctl help --all, man dlock\n";

static const char run_screen[] =
        "Usage: dlockctl run [OPTIONS] NAME COMMAND...\n"
        "  dlockctl run --wait deploy -- ./deploy                   # one after another\n"
        "  dlockctl run --at '30 2 * * *' backup -- backup.sh       # nightly, from cron\n"
        "\n"
        "  --at SCHEDULE           if cron starts it by SCHEDULE: only one host runs it\n"
        "  --until-success         with --at: if the run fails, another host tries\n"
        "  --once-for WORD         skip it once it has succeeded for WORD, e.g. a version\n"
        "  -w TIME, --wait[=TIME]  wait for a held lock, for TIME or without a limit\n"
        "  --shared                share the lock with other --shared holders\n"
        "  --slots N               share the lock with up to N holders in all\n"
        "  --ttl TIME              a dead host loses the lock after TIME (default: 30s)\n"
        "  --note TEXT             tell people what the lock is for\n"
        "  -E N                    exit with N if the lock is held\n"
        "  -q, --quiet             do not tell who holds the lock\n"
        "  --every TIME            as --at, for starts that have only an interval\n"
        "\n"
        "Exit status: that of COMMAND, or\n"
        "  119  the lock is held (118: --wait timed out): see dlockctl show NAME\n"
        "  120  the lock was lost, and COMMAND was stopped: check what it left undone\n"
        "  121  the cluster did not answer, and COMMAND did not run: try again\n"
        "  122  no node could be reached, and COMMAND did not run: see dlockctl status\n"
        "All options: dlockctl help --all run. Details: man dlockctl.\n";

/* A long usage gets a line of its own. */
static void print_summary(const struct command *command)
{
        int width = printf("  %s", command->name);

        if (command->other_name)
                width += printf(", %s", command->other_name);
        width += printf(" %s", command->operands);
        if (width + 2 > SUMMARY_COLUMN) {
                (void)putchar('\n');
                width = 0;
        }
        (void)printf("%*s%s\n", SUMMARY_COLUMN - width, "", command->summary);
}

static void print_all_commands(const struct command *commands)
{
        (void)printf(
                "Usage: dlockctl [OPTIONS] COMMAND [OPTIONS] [NAME...]\n\n"
                "Distributed locks for commands, services and scripts on several hosts.\n"
                "Without a command, dlockctl shows the status.\n");
        for (const struct command *command = commands; command->name; command++) {
                if (command->group)
                        (void)printf("\n%s:\n", command->group);
                print_summary(command);
        }
        (void)printf("\ndlockctl help --all COMMAND shows all options of a command.\n\n%s%s", help_of_options,
                     exit_help);
}

static void print_command(const struct command *command)
{
        (void)printf("Usage: dlockctl %s [OPTIONS]%s%s\n\n%s.\n", command->name, *command->operands ? " " : "",
                     command->operands, command->summary);
        if (command->other_name)
                (void)printf("dlockctl %s does the same.\n", command->other_name);
        (void)printf("%s\n%s%s", command->details, help_of_options, command->kind == COMMAND_RUN ? "" : exit_help);
}

void help_print(const struct command *commands, const struct command *command, bool all)
{
        if (!command && all)
                print_all_commands(commands);
        else if (!command)
                (void)fputs(first_screen, stdout);
        else if (command->kind == COMMAND_RUN && !all)
                (void)fputs(run_screen, stdout);
        else
                print_command(command);
}
