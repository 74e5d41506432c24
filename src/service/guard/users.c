#include "users.h"

#include <string.h>
#include <systemd/sd-login.h>

#include "base/alloc.h"
#include "base/diag.h"
#include "base/os/clock.h"
#include "base/os/pidfd.h"
#include "base/os/tree_list.h"
#include "base/phrase.h"
#include "service/processes.h"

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

/* The result is valid until the next call, because the list moves when it grows. */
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

static int choose_signal(const struct users_pass *pass)
{
        return pass->urgency == URGENCY_TERM ? SIGTERM : SIGKILL;
}

/* Each process gets SIGTERM at most once, but SIGKILL at each call. Only the first signal of each kind is logged.
 * "cause" is only for that message, and says what the process did. */
static void send_signal(const struct users_pass *pass, pid_t pid, int pidfd, const char *cause)
{
        struct user *user = find_or_add_user(pass->known, pid);
        const char *who = user_describe(pid); /* after the signal, the process may be gone */
        const int number = choose_signal(pass);
        const bool is_repeated = user->last_signal == number;

        if (is_repeated && number == SIGTERM)
                return;
        user->last_signal = number;
        if (pidfd_send_signal(pidfd, number, NULL, 0) < 0)
                return;
        if (!is_repeated)
                diag_warning("sent SIG%s to %s, which %s %s of the service %s busy", sigabbrev_np(number), who, cause,
                             pass->disk->device, pass->service);
}

/* --- a dlockctl and its command --- */

/* The data of the two callbacks for tree_visit_below(), which visits all descendants of a process. */
struct tree_search {
        const struct users_pass *pass;
        enum command_state found; /* kill_unless_dlockctl() sets it */
};

static void signal_descendant(pid_t pid, int pidfd, void *data)
{
        const struct tree_search *search = data;

        send_signal(search->pass, pid, pidfd, "ran under a dlockctl that kept the disk");
}

/* "dlockctl run" consists of several processes, and the one that holds the lock is a child. All of them are spared. */
static void kill_unless_dlockctl(pid_t pid, int pidfd, void *data)
{
        struct tree_search *search = data;

        if (process_is_dlockctl(pid))
                return;
        if (find_or_add_user(search->pass->known, pid)->last_signal == SIGKILL)
                search->found = COMMAND_SURVIVES;
        else if (search->found == COMMAND_GONE)
                search->found = COMMAND_MAY_RUN;
        signal_descendant(pid, pidfd, search);
}

/* Kills the whole command of a dlockctl, also the processes that do not use the disk. dlockctl adopts the command's
 * orphans, so they are all below it. */
static enum command_state kill_command(const struct users_pass *pass, pid_t dlockctl)
{
        struct tree_search search = { .pass = pass, .found = COMMAND_GONE };
        const bool has_searched_all = tree_visit_below(dlockctl, kill_unless_dlockctl, &search);

        if (search.found == COMMAND_GONE && !has_searched_all)
                return COMMAND_MAY_RUN;
        return search.found;
}

/* Before a dlockctl gets a signal for the first time, all processes below it get that signal. */
static void signal_tree(const struct users_pass *pass, pid_t dlockctl, int pidfd)
{
        struct tree_search search = { .pass = pass };

        (void)tree_visit_below(dlockctl, signal_descendant, &search);
        send_signal(pass, dlockctl, pidfd, "kept the disk");
}

/* Kills the command now, and dlockctl only if the command has been gone for a while. Otherwise a later pass does. */
static void kill_command_first(const struct users_pass *pass, pid_t dlockctl, int pidfd)
{
        const uint64_t respite_ms = pass->urgency == URGENCY_HURRY ? RESPITE_CONFIRM_MS : RESPITE_RELEASE_MS;
        const enum command_state command = kill_command(pass, dlockctl);
        struct user *user = find_or_add_user(pass->known, dlockctl);
        const uint64_t gone_ms = respite_update(&user->respite, command, clock_monotonic_ms());

        if (gone_ms >= respite_ms)
                signal_tree(pass, dlockctl, pidfd);
}

static void signal_dlockctl(const struct users_pass *pass, pid_t pid, int pidfd)
{
        const int number = choose_signal(pass);
        const int last_signal = find_or_add_user(pass->known, pid)->last_signal;

        if (last_signal == number)
                send_signal(pass, pid, pidfd, "kept the disk"); /* its command has had this signal already */
        else if (number == SIGKILL)
                kill_command_first(pass, pid, pidfd);
        else
                signal_tree(pass, pid, pidfd);
}

/* --- a pass --- */

void users_signal_one(const struct users_pass *pass, pid_t pid)
{
        PHRASE_SCOPE;
        /* The pid may belong to another process by now. So open a pidfd first, and then check the process again. */
        _cleanup_close_ int pidfd = pidfd_open(pid, 0);

        if (pid == 1 || !file_system_confirm_user(pass->disk, pid))
                return;
        /* "dlockctl hold" kills the service's own processes, because it knows which of them are stop commands that must
         * be allowed to finish (ADD-ONS.md V9). */
        if (group_has(pass->group, user_find_unit(pid)))
                return;
        if (process_is_dlockctl(pid))
                signal_dlockctl(pass, pid, pidfd);
        else
                send_signal(pass, pid, pidfd, "kept the disk");
}

bool users_signal_known(const struct users_pass *pass)
{
        bool has_users = false;

        for (size_t i = 0; i < pass->known->count; i++) {
                const pid_t pid = pass->known->all[i].pid;

                if (file_system_is_used_by(pass->disk, pid)) {
                        users_signal_one(pass, pid);
                        has_users = true;
                }
        }
        return has_users;
}

static void signal_found_user(pid_t pid, void *pass)
{
        users_signal_one(pass, pid);
}

pid_t users_signal_all(const struct users_pass *pass)
{
        return file_system_visit_users(pass->disk, signal_found_user, (void *)pass);
}
