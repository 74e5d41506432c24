/* dlockctl - asks a dlock cluster for locks. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "alarm/alarm.h"
#include "cluster/cluster.h"
#include "complete.h"
#include "jobs/jobs.h"
#include "jobs/schedule.h"
#include "locks/allow.h"
#include "locks/locks.h"
#include "service/service.h"
#include "tool.h"
#include "user_text.h"

static const char lock_details[] =
        "\n"
        "Prints the fencing token of the lock, which is higher than all tokens before.\n"
        "Refuses a lock that is held, even if you hold it. With several names, up to 8,\n"
        "you get all of the locks or none.\n"
        "\n"
        "  -w TIME, --wait[=TIME]  wait in the queue of a held lock, for TIME or without\n"
        "                          a limit; first come, first served\n"
        "  -n, --try               do not wait (default)\n"
        "  --ttl TIME              make it a lease: the lock expires unless it is renewed\n"
        "                          within TIME (1s to 24h)\n"
        "  --lock-delay TIME       after a lease is lost, nobody can acquire the lock for\n"
        "                          TIME, so that writes of the old holder can finish\n"
        "                          (up to 10min; default: 1 s and 1 % of the ttl)\n"
        "  --once-per TIME         refuse if a request with --once-per got the lock\n"
        "                          within TIME (1s to 366d)\n"
        "  -x, --exclusive         hold the lock alone (default)\n"
        "  --shared                share the lock with other --shared holders\n"
        "  --slots N               share the lock with up to N holders in all, which give\n"
        "                          the same N (1 to 4096)\n"
        "  --hold-for PID          for scripts, with $$: renew the lease until process\n"
        "                          PID ends, then release it; if the lease is lost, send\n"
        "                          SIGTERM to PID and its child processes\n"
        "  --note TEXT             tell people what the lock is for (up to 255 bytes)\n"
        "  --exact-name            accept a name that is easily mistaken for another one:\n"
        "                          not in NFC, with invisible characters, or with a space\n"
        "                          at either end\n"
        "  -q, --quiet             print only the token of an acquired lock\n"
        "  --verbose               on a terminal, also show generated client ids\n"
        "\n"
        "--shared, --slots and --once-per are for a single lock.\n"
        "--json: granted, token, owner, slots, holders, too_soon, free_in_ms, timed_out,\n"
        "reason, session, ttl_ms, deadline_boottime_ms; with several names also locks,\n"
        "and if refused held, with the lock and owner of each held lock.\n";

static const char renew_details[] =
        "\n"
        "TOKEN is the number that lock --ttl printed. A lease that has ended cannot be\n"
        "renewed, and another client may hold the lock.\n"
        "\n"
        "  --ttl TIME              the ttl of the lease, to print when it expires\n"
        "\n"
        "--json: renewed, session, ttl_ms, deadline_boottime_ms.\n";

static const char unlock_details[] =
        "\n"
        "Releases the locks one after the other. Exits with 0 if all of them were\n"
        "released, else with the highest exit status of a single lock.\n"
        "\n"
        "  --token TOKEN           release only the hold with this fencing token; needed\n"
        "                          if you hold a shared lock several times\n"
        "  -q, --quiet             print only errors; the exit status tells the result\n"
        "  --verbose               on a terminal, also show the holder's client id\n"
        "\n"
        "--json: lock, released, token, owner, in one object per lock.\n";

static const char whoami_details[] =
        "\nMakes an id if this user has none on this machine. --json: client, cluster.\n";

static const char forget_cluster_details[] =
        "\n"
        "dlockctl remembers the first cluster that answers at an address, and refuses all\n"
        "others there. This command forgets all addresses. --json: forgotten.\n";

static const char help_details[] =
        "\n"
        "  --all                   list all commands, or all options of COMMAND\n";

static const struct command commands[] = {
        { "lock", "NAME...", 1, INT_MAX, "Acquire a lock, or several at once", lock_details, command_preempt, COMMAND_LOCK, .changes = true, .other_name = "preempt",
          .group = "Locks" },
        { "unlock", "NAME...", 1, INT_MAX, "Release locks that you hold", unlock_details, command_release, COMMAND_UNLOCK, .changes = true, .other_name = "release" },
        { "check", "NAME", 1, 1, "Show who holds a lock", check_details, command_check, .kind = COMMAND_CHECK },
        { "list", "[PREFIX]", 0, 1, "List the locks that are held", list_details, command_list, .kind = COMMAND_LIST },
        { "run", "NAME COMMAND...", 2, INT_MAX, "Run a command while holding a lock", run_details, command_run, .kind = COMMAND_RUN },

        { "show", "NAME", 1, 1, "Show all details of a lock and its holders", show_details, command_show, COMMAND_SHOW, .group = "More about locks" },
        { "renew", "TOKEN", 1, 1, "Renew a lease", renew_details, command_renew, COMMAND_RENEW, .changes = true },
        { "hold", "NAME", 1, 1, "Hold a lock for a service until stopped", hold_details, command_hold, COMMAND_HOLD, .changes = true },
        { "fence", "FILE [COMMAND...]", 1, INT_MAX, "Refuse former holders of a lock", fence_details, command_fence, COMMAND_FENCE, .changes = true },
        { "observe", "NAME", 1, 1, "Show the leader: the holder of a lock, and its note", observe_details, command_observe, .kind = COMMAND_OBSERVE },
        { "watch", "[PREFIX]", 0, 1, "Report changes of locks as they happen", watch_details, command_watch, .kind = COMMAND_WATCH },
        { "top", "", 0, 0, "Show nodes and busy locks, and refresh it", top_details, command_top, .kind = COMMAND_TOP },
        { "history", "[NAME]", 0, 1, "List past changes of locks", history_details, command_history, .kind = COMMAND_HISTORY },

        { "job", "VERB JOB [WORD...]", 0, INT_MAX, "Add a job with a schedule, run it now, or remove it", job_details,
          command_job, COMMAND_JOB, .changes = true, .group = "Jobs" },
        { "jobs", "[JOB]", 0, 1, "Show when and where jobs ran, and how they ended", jobs_details, command_jobs, .kind = COMMAND_JOBS },

        { "service", "[VERB UNIT [HOST]]", 0, 3, "Run a service on one host of several, or list them", service_details,
          command_service, COMMAND_SERVICE, .other_name = "services", .group = "Services" },
        { "drain", "", 0, 0, "Move all services away from this host", drain_details, command_drain, COMMAND_DRAIN,
          .changes = true },
        { "undrain", "", 0, 0, "Let this host run services again", undrain_details, command_undrain, .changes = true },

        { "status", "", 0, 0, "Show the state of a node and its cluster", status_details, command_status, COMMAND_STATUS, .group = "Administration" },
        { "members", "", 0, 0, "List the nodes of the cluster", members_details, command_members, .kind = COMMAND_MEMBERS },
        { "alarm", "VERB [NAME...]", 0, INT_MAX, "Set up messages about problems, or test them", alarm_details,
          command_alarm, .changes = true },
        { "metrics", "", 0, 0, "Show what a node counts, for monitoring", metrics_details, .run = command_metrics },
        { "create", "ADDRESS", 1, 1, "Create a cluster on this host", create_details, command_create, COMMAND_CREATE,
          .changes = true },
        { "invite", "[NODE]", 0, 1, "Let another host join the cluster", invite_details, command_invite, COMMAND_INVITE, .changes = true },
        { "join", "ADDRESS CODE", 2, INT_MAX, "Let this host join a cluster", join_details, command_join, COMMAND_JOIN, .changes = true },
        { "transfer", "NODE", 1, 1, "Make a node the leader", transfer_details, command_transfer, .changes = true },
        { "remove", "NODE", 1, 1, "Remove a node from the cluster", remove_details, command_remove, COMMAND_REMOVE, .changes = true },
        { "allow", "[NAME WHO...]", 0, INT_MAX, "Say who may acquire which locks", allow_details, command_allow, COMMAND_ALLOW,
          .changes = true },
        { "break", "NAME", 1, 1, "Take a lock away from its holder", break_details, command_break, COMMAND_BREAK, .changes = true },
        { "evict", "USER", 1, 1, "Take away everything that a user holds", evict_details, command_evict, COMMAND_EVICT, .changes = true },
        { "reset-period", "NAME", 1, 1, "Let --once-per acquire a lock again now", reset_period_details, command_reset_period, COMMAND_RESET_PERIOD, .changes = true },
        { "backup", "FILE", 1, 1, "Copy the database of a node to a file", backup_details, command_backup, .kind = COMMAND_BACKUP },
        { "bench", "", 0, 0, "Measure how fast locks are acquired and released", bench_details, command_bench, .kind = COMMAND_BENCH },

        { "whoami", "", 0, 0, "Show your client id", whoami_details, command_whoami, .group = "This client" },
        { "forget-cluster", "", 0, 0, "Forget which cluster your locks are in", forget_cluster_details, .run = command_forget_cluster },
        { "help", "[COMMAND]", 0, 1, "Show this help, or that of a command", help_details, .kind = COMMAND_HELP },
        { 0 },
};

/* A descriptor of the library's must not become standard output or error. A command that is run finds closed what was. False: standard
 * output is. */
static bool open_missing(void)
{
        bool complete = true;

        for (int fd = 0; fd <= STDERR_FILENO; fd++) {
                if (fcntl(fd, F_GETFD) >= 0)
                        continue;
                if (fd == STDOUT_FILENO || open("/dev/null", (fd == 0 ? O_RDONLY : O_WRONLY) | O_CLOEXEC) != fd)
                        complete = false;
                if (fd == STDOUT_FILENO)
                        (void)open("/dev/null", O_WRONLY | O_CLOEXEC);
        }
        return complete;
}

static bool changes(const struct tool *tool)
{
        return tool->command && tool->command->changes && !tool->invite.lists && !tool->print && !tool->only_lists;
}

/* As in "dlockctl list | head". */
static bool reader_has_left(void)
{
        struct pollfd out = { .fd = STDOUT_FILENO };

        return errno == EPIPE || (poll(&out, 1, 0) > 0 && (out.revents & (POLLERR | POLLHUP)));
}

/* Whoever does not get to read "granted" must not take it for "nothing has happened". */
static int flush(const struct tool *tool, int code)
{
        int failed = ferror(stdout);
        const char *problem;

        if (tool->reader_gone)
                return code;
        errno = 0;
        if (fflush(stdout) == 0 && !failed)
                return code;
        problem = errno ? strerror(errno) : "standard output fails";
        if (!changes(tool) && reader_has_left())
                return code;
        if (changes(tool) && code == EXIT_YES)
                return tool_fail(EXIT_UNKNOWN, "%s succeeded, but the answer cannot be written: %s", tool->command->name, problem);
        return tool_fail(EXIT_USAGE, "cannot write the answer: %s", problem);
}

int main(int argc, char **argv)
{
        struct tool tool = { .max_age_ms = -1, .lock_delay_ms = -1, .kill_after_ms = -1, .run.conflict_code = -1, .for_ms = -1, .bench = { .clients = "1,16,64,256", .seconds_ms = 5000 } };
        char **operands;
        bool complete;
        int code;

        complete = open_missing();
        if (argc > 2 && strcmp(argv[1], "--complete") == 0) {
                complete_line(commands, argv + 2, argc - 2);
                return EXIT_YES;
        }
        code = options_read(&tool, commands, argc, argv, &operands);
        if (!complete && code <= EXIT_YES && !(code < 0 && tool.command->kind == COMMAND_RUN))
                return tool_fail(tool.command && tool.command->kind == COMMAND_HOLD ? EXIT_USAGE_BESIDE : EXIT_USAGE, "standard output is closed: expected an open one, such as /dev/null");
        if (code < 0) {
                /* The exit status tells the outcome, also if nobody reads. Commands that start others keep the signal. */
                if (!(tool.command->kind & (COMMAND_RUN | COMMAND_WATCH)))
                        (void)signal(SIGPIPE, SIG_IGN);
                user_text_ask_servers(&tool);
                code = tool.command->run(&tool, operands);
        }
        tool.dlock = dlock_free(tool.dlock);
        return flush(&tool, code);
}
