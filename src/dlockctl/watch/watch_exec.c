/* watch_exec.c - dlockctl watch --exec: runs a shell command, the "hook", for each change of a lock, one at a time.
 *
 * follow() has the loop, and passes each change to handle_change. A new watch first lists the locks that are held. The
 * rows of that list and the marks around it also arrive as changes.
 *
 * With --state, a file records the progress, and the next watch resumes there. watch_state.h keeps that file.
 *
 * While the hook runs, the watch asks the cluster nothing. If the cluster forgets changes meanwhile, the hook gets the
 * change DLOCK_CHANGE_ANEW, and then a new list. The same happens if the watch cannot resume from the file. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/message.h"
#include "dlockctl/lease/spawn.h"
#include "watch.h"
#include "watch_state.h"

#define RETRY_MS 1000

struct hook {
        const char *command;
        sigset_t mask;             /* the signal mask for the command, saved before follow() blocks signals */
        struct watch_state *state; /* NULL without --state */
        bool must_tell_loss;       /* the watch could not resume from the file, and the hook does not know that yet */
        bool has_failed;           /* the command has failed for at least one change */
};

/* --- the environment --- */

/* Sets the variable to the number, or to "" if the number is 0. */
static void set_number(const char *name, uint64_t value)
{
        tool_setenv(name, value > 0 ? phrase("%" PRIu64, value) : "");
}

/* Clients choose the names and notes of locks. So these go into the environment, and never into the shell's text. */
static void set_environment(const struct dlock_change *change)
{
        tool_setenv("DLOCK_CHANGE", dlock_change_name(change->kind));
        tool_setenv("DLOCK_NAME", change->lock);
        tool_setenv("DLOCK_OWNER", change->owner);
        set_number("DLOCK_TOKEN", change->token);
        if (change->slots == DLOCK_SHARED)
                tool_setenv("DLOCK_SLOTS", "shared");
        else if (change->token == 0) /* the change is about no holder */
                tool_setenv("DLOCK_SLOTS", "");
        else
                set_number("DLOCK_SLOTS", MAX(change->slots, 1U)); /* the library gives 0 for an exclusive lock */
        tool_setenv("DLOCK_HOST", change->host);
        tool_setenv("DLOCK_UNIT", change->unit);
        set_number("DLOCK_PID", change->pid);
        tool_setenv("DLOCK_NOTE", change->note);
        set_number("DLOCK_INDEX", change->index);
        set_number("DLOCK_WALL_MS", change->wall_ms);
}

/* --- the command --- */

/* Returns 0 and the status of waitpid(2), or -errno. */
static int run_shell(const struct hook *hook, int *ret_status)
{
        char *argv[] = { "/bin/sh", "-c", (char *)hook->command, NULL };
        const struct spawn plan = {
                .argv = argv, .mask = &hook->mask, .group = getpgrp(), .cgroup = "", .output = STDOUT_FILENO
        };
        pid_t pid;
        const int r = spawn(&plan, &pid);

        if (r < 0)
                return r;
        while (waitpid(pid, ret_status, 0) < 0)
                if (errno != EINTR)
                        return -errno;
        return 0;
}

/* If the host lacks memory or processes, the shell cannot start, so this tries again. Returns false if SIGINT or
 * SIGTERM ends the watch first. */
static bool run_with_retries(const struct hook *hook, int *ret_status)
{
        for (unsigned failures = 0;; failures++) {
                const int r = run_shell(hook, ret_status);

                if (r == 0)
                        return true;
                if (follow_must_end())
                        return false;
                if (failures == 0)
                        tool_warn("cannot run the command: %s; trying again", strerror(-r));
                (void)poll(NULL, 0, RETRY_MS);
        }
}

/* Returns true if the change is done, even by a command that failed. But if a signal is ending this program, that may
 * have caused the failure, so the next watch must repeat the change. */
static bool run_hook(struct hook *hook, const struct dlock_change *change)
{
        PHRASE_SCOPE;
        int status = 0;

        set_environment(change);
        if (!run_with_retries(hook, &status))
                return false;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
                return true;

        const char *how_it_ended = WIFSIGNALED(status) ? phrase("was ended by signal %d", WTERMSIG(status))
                                                       : phrase("exited with %d", WEXITSTATUS(status));

        (void)tool_fail_explained(0, MESSAGE_COMMAND_FAILED, "the command %s for: %s%s%s", how_it_ended,
                                  dlock_change_name(change->kind), *change->lock ? " " : "", change->lock);
        hook->has_failed = true;
        return !follow_must_end();
}

/* Returns true if the change counts for --count: it is a real change, and was not skipped. */
static bool handle_change(_unused_ const struct tool *tool, const struct dlock_change *change, void *data)
{
        static const struct dlock_change lost_changes = {
                .kind = DLOCK_CHANGE_ANEW, .lock = "", .owner = "", .host = "", .unit = "", .note = ""
        };
        struct hook *hook = data;

        /* The hook hears of the loss before anything else, unless this change tells it anyway. */
        if (hook->must_tell_loss && change->kind != DLOCK_CHANGE_ANEW) {
                if (!run_hook(hook, &lost_changes))
                        return false;
        }
        hook->must_tell_loss = false;
        if (hook->state && watch_state_skip(hook->state, change))
                return false;

        const bool is_done = run_hook(hook, change);

        if (is_done && hook->state)
                watch_state_done(hook->state, change);
        return IS_REAL_CHANGE(change);
}

/* follow() calls this before each change, and holds the change back while the result is false. */
static bool flush_state(void *data)
{
        struct hook *hook = data;

        return !hook->state || watch_state_flush(hook->state);
}

/* follow() calls this when all changes up to this log index are handled, also if there were none. */
static void save_index(uint64_t index, void *data)
{
        struct hook *hook = data;

        if (hook->state)
                watch_state_passed(hook->state, index);
}

int watch_exec(struct tool *tool, const char *prefix)
{
        const struct watch_options *options = tool->options;
        struct follow_limits limits = options->limits;
        struct hook hook = { .command = options->exec };
        struct watch_state state;

        if (tool->json)
                return tool_fail(EXIT_USAGE,
                                 "contradictory options: with --exec, watch prints nothing; expected no --json");
        if (options->state && options->limits.after_index > 0)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --after and --state");
        if (options->state) {
                const struct watch_resumption resumption =
                        watch_state_begin(&state, options->state, prefix, tool->dlock);

                hook.state = &state;
                hook.must_tell_loss = resumption.has_lost_changes;
                limits.after_index = resumption.after_index;
        }
        /* An ignored SIGCHLD is inherited, and would lose the exit status of each command. */
        (void)signal(SIGCHLD, SIG_DFL);
        (void)sigprocmask(SIG_SETMASK, NULL, &hook.mask);

        const int code = follow(tool, &(struct follow){ .limits = limits,
                                                        .lock = prefix,
                                                        .silent = true,
                                                        .ready = flush_state,
                                                        .tell = handle_change,
                                                        .passed = save_index,
                                                        .state = &hook });

        return code == EXIT_YES && hook.has_failed ? EXIT_NO : code;
}
