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
/* In a hurry, the guard only waits for its next attempt, which confirms that no process was overlooked. */
#define CONFIRM_MS 50
/* Any program can have the name dlockctl. One that keeps starting new processes must not keep the disk busy. */
#define ATTEMPTS_MAX 10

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
static struct user *note_user(struct users *users, pid_t pid)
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

/* Each process gets SIGTERM at most once, but SIGKILL at each call. Only the first signal of each kind is logged. */
static void send_signal(struct users *users, pid_t pid, int fd, const char *which)
{
        struct user *user = note_user(users, pid);
        const char *who = user_describe(pid);
        bool is_new = user->signal != users->signal;

        if ((is_new || users->signal == SIGKILL) && pidfd_send_signal(fd, users->signal, NULL, 0) == 0 && is_new)
                diag_warning("sent SIG%s to %s, %s kept the disk %s of the service %s busy",
                             sigabbrev_np(users->signal), who, which, users->system->device, users->service);
        user->signal = users->signal;
}

static void signal_descendant(pid_t pid, int fd, void *data)
{
        send_signal(data, pid, fd, "which ran under a dlockctl that");
}

struct search {
        struct users *users;
        bool has_found, has_survivor; /* a survivor has had SIGKILL before */
};

static void kill_unless_dlockctl(pid_t pid, int fd, void *data)
{
        struct search *search = data;

        if (process_is_dlockctl(pid))
                return;
        if (note_user(search->users, pid)->signal == SIGKILL)
                search->has_survivor = true;
        signal_descendant(pid, fd, search->users);
        search->has_found = true;
}

/* V23: without dlockctl, its command would go on while the lock expires. So dlockctl lives until the whole command has
 * ended, also the processes that do not use the disk. It adopts the command's orphans, so they are all below it.
 * Returns true if dlockctl may be killed now. */
static bool kill_command(struct users *users, pid_t dlockctl)
{
        struct search search = { .users = users };
        bool may_run = !tree_visit_below(dlockctl, kill_unless_dlockctl, &search) || search.has_found;
        struct user *user = note_user(users, dlockctl);
        uint64_t now_ms = clock_monotonic_ms();

        if (search.has_survivor || (may_run && ++user->attempts <= ATTEMPTS_MAX) || user->command_ms == 0)
                user->command_ms = now_ms;
        return now_ms >= user->command_ms + (users->must_hurry ? CONFIRM_MS : RELEASE_MS);
}

/* The pid may belong to another process by now. So this opens a pidfd first, and then checks again that the process
 * uses the disk. Processes of the group get no signal here. The hold unit kills them, because it knows which of them
 * are stop commands that must be allowed to finish (V9). */
void users_end_one(pid_t pid, void *data)
{
        PHRASE_SCOPE;
        _cleanup_close_ int fd = pidfd_open(pid, 0);
        struct users *users = data;

        if (pid == 1 || !file_system_confirm_user(users->system, pid) || group_has(users->group, user_find_unit(pid)))
                return;
        if (process_is_dlockctl(pid) && note_user(users, pid)->signal != users->signal) {
                if (users->signal == SIGKILL && !kill_command(users, pid))
                        return;
                (void)tree_visit_below(pid, signal_descendant, users);
        }
        send_signal(users, pid, fd, "which");
}

bool users_end_known(struct users *users)
{
        bool has_users = false;

        for (size_t i = 0; i < users->count; i++)
                if (file_system_is_used_by(users->system, users->all[i].pid)) {
                        users_end_one(users->all[i].pid, users);
                        has_users = true;
                }
        return has_users;
}
