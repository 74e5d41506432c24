/* users.c - signals the "users" of a disk: the processes that keep it busy after its service has stopped. dlock-disk
 * calls this file again and again until the disk is free, first with SIGTERM and later with SIGKILL.
 *
 * One kind of user needs care. "dlockctl run" holds a lock for a command. If dlockctl were killed first, the command
 * would go on without its lock. So the command is killed first, and dlockctl only in a later call, when the command has
 * been gone for a moment (V23). */
#include "users.h"

#include <string.h>
#include <systemd/sd-login.h>

#include "base/alloc.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "base/os/pidfd.h"
#include "base/os/tree.h"
#include "base/phrase.h"
#include "processes.h"

/* After the end of its command, dlockctl gets this time to release its lock. */
#define RELEASE_MS 1000
/* If the lease of the service is about to end, dlockctl gets only this time. It is enough for one more search, which
 * confirms that no process of the command was overlooked. */
#define CONFIRM_MS 50
/* Any program can call itself dlockctl, and could put off its own end for ever by starting new processes. So new
 * processes put it off only this many times. */
#define EXTENSIONS_MAX 10

const char *user_find_unit(pid_t pid)
{
        _cleanup_free_ char *unit = NULL;

        return pid > 1 && sd_pid_get_unit(pid, &unit) >= 0 ? phrase("%s", unit) : "";
}

/* A process can choose any name, so the name is cut at the first character that is not printable ASCII. */
const char *user_describe(pid_t pid)
{
        _cleanup_fclose_ FILE *file = fopen(phrase("/proc/%d/comm", pid), "re");
        const char *unit = user_find_unit(pid);
        char program[32] = "";

        if (file)
                (void)!fscanf(file, "%31[ -~]", program);
        return phrase("%s (process %d, %s)", *unit ? unit : "the host", pid, program);
}

/* The result is valid until the next call. */
static struct user *find_or_add_user(struct users *users, pid_t pid)
{
        for (size_t i = 0; i < users->count; i++)
                if (users->all[i].pid == pid)
                        return &users->all[i];
        if (users->count == 0)
                users->first_ms = clock_monotonic_ms();
        ARRAY_RESERVE(users->all, users->capacity, users->count + 1);
        users->all[users->count] = (struct user){ .pid = pid };
        (void)snprintf(users->all[users->count].unit, UNIT_NAME_BYTES, "%s", user_find_unit(pid));
        return &users->all[users->count++];
}

/* Each process gets SIGTERM at most once, but SIGKILL at each call. Only the first signal of each kind is logged.
 * "cause" is only for that message, and says what the process did. */
static void send_signal(struct users *users, pid_t pid, int pidfd, const char *cause)
{
        struct user *user = find_or_add_user(users, pid);
        const char *who = user_describe(pid);
        bool is_repeated = user->last_signal == users->signal;

        if (is_repeated && users->signal != SIGKILL)
                return;
        user->last_signal = users->signal;
        if (pidfd_send_signal(pidfd, users->signal, NULL, 0) == 0 && !is_repeated)
                diag_warning("sent SIG%s to %s, which %s %s of the service %s busy", sigabbrev_np(users->signal), who,
                             cause, users->system->device, users->service);
}

static void signal_descendant(pid_t pid, int pidfd, void *users)
{
        send_signal(users, pid, pidfd, "ran under a dlockctl that kept the disk");
}

/* The result of one pass over the processes of a command. */
struct kill_attempt {
        struct users *users;
        bool has_found_process;
        bool has_survivor; /* a process still exists although it has had SIGKILL before */
};

/* "dlockctl run" consists of several processes, and the one that holds the lock is a child. All of them are spared. */
static void kill_unless_dlockctl(pid_t pid, int pidfd, void *data)
{
        struct kill_attempt *attempt = data;

        if (process_is_dlockctl(pid))
                return;
        attempt->has_found_process = true;
        if (find_or_add_user(attempt->users, pid)->last_signal == SIGKILL)
                attempt->has_survivor = true;
        signal_descendant(pid, pidfd, attempt->users);
}

/* Kills the whole command of a dlockctl, also the processes that do not use the disk. dlockctl adopts the command's
 * orphans, so they are all below it. Returns true if dlockctl has had its time, and may now be killed too. */
static bool kill_command(struct users *users, pid_t dlockctl)
{
        struct kill_attempt attempt = { .users = users };
        const bool has_searched_all = tree_visit_below(dlockctl, kill_unless_dlockctl, &attempt);
        struct user *user = find_or_add_user(users, dlockctl);
        const uint64_t now_ms = clock_monotonic_ms();

        if (user->wait_began_ms == 0)
                user->wait_began_ms = now_ms;
        if (attempt.has_survivor) {
                /* A process that outlasts SIGKILL restarts the wait any number of times. */
                user->wait_began_ms = now_ms;
        } else if ((attempt.has_found_process || !has_searched_all) && user->extensions < EXTENSIONS_MAX) {
                /* The command has a new process, or the search may have missed one. */
                user->wait_began_ms = now_ms;
                user->extensions++;
        }
        return now_ms - user->wait_began_ms >= (users->must_hurry ? CONFIRM_MS : RELEASE_MS);
}

/* The pid may belong to another process by now. So this opens a pidfd first, and then checks again that the process
 * uses the disk. Processes of the group get no signal here. The hold unit kills them, because it knows which of them
 * are stop commands that must be allowed to finish (V9). */
void users_signal_one(pid_t pid, void *data)
{
        PHRASE_SCOPE;
        _cleanup_close_ int pidfd = pidfd_open(pid, 0);
        struct users *users = data;

        if (pid == 1 || !file_system_confirm_user(users->system, pid) || group_has(users->group, user_find_unit(pid)))
                return;
        /* Before a dlockctl gets a signal for the first time, all processes below it get that signal. */
        if (process_is_dlockctl(pid) && find_or_add_user(users, pid)->last_signal != users->signal) {
                /* SIGKILL goes to the command alone, until a later call finds that it has ended. */
                if (users->signal == SIGKILL && !kill_command(users, pid))
                        return;
                (void)tree_visit_below(pid, signal_descendant, users);
        }
        send_signal(users, pid, pidfd, "kept the disk");
}

bool users_signal_known(struct users *users)
{
        bool has_users = false;

        for (size_t i = 0; i < users->count; i++)
                if (file_system_is_used_by(users->system, users->all[i].pid)) {
                        users_signal_one(users->all[i].pid, users);
                        has_users = true;
                }
        return has_users;
}
