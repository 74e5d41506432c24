/* watch_exec.c - runs a command for each change, one after the other.
 *
 * The command gets the change only in its environment, never in its text, because clients choose the names and notes of
 * locks. While a command runs, the watch asks the cluster nothing. If the command is so slow that the cluster has
 * forgotten changes meanwhile, the watch begins anew and says so. */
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

#define PAUSE_MS 1000

struct hook {
        const struct tool *tool;
        sigset_t mask; /* for the command */
        struct watch_state state;
        uint64_t skipped; /* number of changes that an earlier watch has done */
        bool anew;        /* the command must be told first that changes are lost */
        bool failed;      /* for at least one change */
};

/* --- the environment --- */

/* 0 becomes empty. */
static void set_number(const char *name, uint64_t value)
{
        tool_setenv(name, value > 0 ? phrase("%" PRIu64, value) : "");
}

static void set_environment(const struct dlock_change *change)
{
        tool_setenv("DLOCK_CHANGE", dlock_change_name(change->kind));
        tool_setenv("DLOCK_NAME", change->lock);
        tool_setenv("DLOCK_OWNER", change->owner);
        set_number("DLOCK_TOKEN", change->token);
        if (change->slots == DLOCK_SHARED)
                tool_setenv("DLOCK_SLOTS", "shared");
        else
                set_number("DLOCK_SLOTS", change->token == 0 ? 0 : MAX(change->slots, 1U));
        tool_setenv("DLOCK_HOST", change->host);
        tool_setenv("DLOCK_UNIT", change->unit);
        set_number("DLOCK_PID", change->pid);
        tool_setenv("DLOCK_NOTE", change->note);
        set_number("DLOCK_INDEX", change->index);
        set_number("DLOCK_WALL_MS", change->wall_ms);
}

/* --- the command --- */

static int run_shell(const struct hook *hook, int *ret_status)
{
        const struct watch_options *options = hook->tool->options;
        char *argv[] = { "/bin/sh", "-c", (char *)options->exec, NULL };
        const struct spawn plan = {
                .argv = argv, .mask = &hook->mask, .group = getpgrp(), .cgroup = "", .output = STDOUT_FILENO
        };
        pid_t pid;
        int r = spawn(&plan, &pid);

        while (r == 0 && waitpid(pid, ret_status, 0) < 0)
                r = errno == EINTR ? 0 : -errno;
        return r;
}

/* The host can lack memory or processes for a while. False: a signal ended this program first. */
static bool run_with_retries(const struct hook *hook, int *ret_status)
{
        bool told = false;
        int r;

        while ((r = run_shell(hook, ret_status)) < 0 && !follow_must_end()) {
                if (!told)
                        tool_warn("cannot run the command: %s; trying again", strerror(-r));
                told = true;
                (void)poll(NULL, 0, PAUSE_MS);
        }
        return r == 0;
}

/* False: the change is not done. A signal can end both the command and this program, and then the command may also exit
 * by itself. */
static bool run_hook(struct hook *hook, const struct dlock_change *change)
{
        PHRASE_SCOPE;
        const char *end;
        int status = 0;

        set_environment(change);
        if (!run_with_retries(hook, &status))
                return false;
        if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
                return true;
        end = WIFSIGNALED(status) ? phrase("was ended by signal %d", WTERMSIG(status))
                                  : phrase("exited with %d", WEXITSTATUS(status));
        (void)tool_fail_explained(0, MESSAGE_COMMAND_FAILED, "the command %s for: %s%s%s", end,
                                  dlock_change_name(change->kind), *change->lock ? " " : "", change->lock);
        hook->failed = true;
        return !follow_must_end();
}

static bool handle_change(_unused_ const struct tool *tool, const struct dlock_change *change, void *data)
{
        struct hook *hook = data;

        if (hook->anew && change->kind != DLOCK_CHANGE_ANEW &&
            !run_hook(hook,
                      &(struct dlock_change){
                              .kind = DLOCK_CHANGE_ANEW, .lock = "", .owner = "", .host = "", .unit = "", .note = "" }))
                return false;
        hook->anew = false;
        if (hook->skipped > 0 && change->kind < DLOCK_CHANGE_LISTED) {
                hook->skipped--;
                /* The node may tell of an entry in between. */
                hook->state.after = change->after;
                return false;
        }
        hook->skipped = 0;
        if (run_hook(hook, change) && hook->state.path)
                watch_state_done(&hook->state, change);
        return change->kind < DLOCK_CHANGE_LISTED;
}

static bool is_ready(void *data)
{
        struct hook *hook = data;

        return !hook->state.path || watch_state_is_written(&hook->state);
}

static void on_passed(uint64_t index, void *data)
{
        struct hook *hook = data;

        if (hook->state.path && hook->skipped == 0)
                watch_state_passed(&hook->state, index);
}

int watch_exec(struct tool *tool, const char *prefix)
{
        const struct watch_options *options = tool->options;
        struct follow_limits limits = options->limits;
        struct hook hook = { .tool = tool };
        int code;

        if (tool->json)
                return tool_fail(EXIT_USAGE,
                                 "contradictory options: with --exec, watch prints nothing; expected no --json");
        if (options->state && options->limits.after_index > 0)
                return tool_fail(EXIT_USAGE, "contradictory options: expected one of --after and --state");
        if (options->state) {
                hook.state = (struct watch_state){ .path = options->state, .prefix = prefix, .dlock = tool->dlock };
                hook.anew = watch_state_begin(&hook.state);
                limits.after_index = hook.state.after;
        }
        hook.skipped = hook.state.after > 0 ? hook.state.done : 0;
        /* An ignored SIGCHLD is inherited, and would lose the exit status of each command. */
        (void)signal(SIGCHLD, SIG_DFL);
        (void)sigprocmask(SIG_SETMASK, NULL, &hook.mask);
        code = follow(tool, &(struct follow){ .limits = limits,
                                              .lock = prefix,
                                              .silent = true,
                                              .ready = is_ready,
                                              .tell = handle_change,
                                              .passed = on_passed,
                                              .state = &hook });
        return code == EXIT_YES && hook.failed ? EXIT_NO : code;
}
