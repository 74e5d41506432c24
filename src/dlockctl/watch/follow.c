#include "follow.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio_ext.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/os/clock.h"

/* A ready pipe takes this many bytes without blocking; the second number leaves room for a line. */
#define OUT_BYTES 4096
#define LINE_BYTES 2560

struct follower {
        struct tool *tool;
        const struct follow *plan;
        struct dlock_watch *watch;
        int signals;
        uint64_t begun, until;               /* UNTIL UINT64_MAX: no end */
        uint64_t counted;
        bool heard;                          /* a server has answered */
        bool silent;                         /* no server answers now, and the user was told */
        bool ended;                          /* by a signal, or because the reader has gone */
};

/* Signals and a closed pipe are a normal end. */
static int hear_signals(const struct follow *plan)
{
        sigset_t ends;

        if (!plan->silent)
                (void)signal(SIGPIPE, SIG_IGN);
        (void)sigemptyset(&ends);
        (void)sigaddset(&ends, SIGINT);
        (void)sigaddset(&ends, SIGTERM);
        (void)sigprocmask(SIG_BLOCK, &ends, NULL);
        return signalfd(-1, &ends, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool follow_must_end(void)
{
        sigset_t came;

        return sigpending(&came) == 0 && (sigismember(&came, SIGINT) == 1 || sigismember(&came, SIGTERM) == 1);
}

/* Nobody will read it. */
static void give_up_output(struct follower *follower)
{
        __fpurge(stdout);
        follower->tool->reader_gone = follower->ended = true;
}

/* A reader that reads nothing must not keep signals from ending this. */
static bool wait_for_reader(struct follower *follower)
{
        struct pollfd ready[] = { { .fd = follower->signals, .events = POLLIN }, { .fd = STDOUT_FILENO, .events = POLLOUT } };

        while (poll(ready, 2, -1) < 0 && errno == EINTR)
                ;
        if (ready[1].revents & POLLERR || !(ready[1].revents & POLLOUT))
                give_up_output(follower);
        return !follower->ended;
}

static void write_out(struct follower *follower)
{
        if (__fpending(stdout) == 0 || !wait_for_reader(follower))
                return;
        errno = 0;
        if (!ferror(stdout) && fflush(stdout) == 0)
                return;
        follower->ended = true;
        if (errno == EPIPE)
                give_up_output(follower);
}

static bool is_counted_out(const struct follower *follower)
{
        return follower->plan->limits.count > 0 && follower->counted >= follower->plan->limits.count;
}

static bool is_ready(const struct follow *plan)
{
        return !plan->ready || plan->ready(plan->state);
}

/* False: this was the last change. */
static bool tell_all(struct follower *follower)
{
        struct dlock_change change;

        while (!follower->ended && !is_counted_out(follower) && is_ready(follower->plan) && dlock_watch_next(follower->watch, &change) > 0) {
                follower->counted += follower->plan->tell(follower->tool, &change, follower->plan->state);
                /* Handling a change can take long. */
                follower->ended = follower->ended || (follower->plan->silent && follow_must_end());
                if (__fpending(stdout) > OUT_BYTES - LINE_BYTES)
                        write_out(follower);
        }
        write_out(follower);
        return !follower->ended && !is_counted_out(follower);
}

static int exit_of(const struct follower *follower)
{
        const char *reason = dlock_watch_get_reason(follower->watch);

        switch (dlock_watch_get_outcome(follower->watch)) {
        case DLOCK_YES:
        case DLOCK_NO:
        case DLOCK_REENTERED:
                return EXIT_YES;
        case DLOCK_UNREACHABLE:
                return tool_fail(EXIT_UNREACHABLE, "%s", reason);
        case DLOCK_REJECTED:
                return tool_fail(EXIT_USAGE, "refused: %s", reason);
        case DLOCK_UNKNOWN:
                break;
        }
        return tool_fail(EXIT_UNKNOWN, "changes are unknown: %s", reason);
}

/* How long to try, in milliseconds, until a server has answered once. */
static int64_t patience_of(const struct tool *tool)
{
        return tool->timeout_ms ? tool->timeout_ms : DLOCK_TIMEOUT_DEFAULT;
}

/* True: give up. */
static bool look_at_server(struct follower *follower, uint64_t now)
{
        enum dlock_outcome outcome = dlock_watch_get_outcome(follower->watch);
        uint64_t patience = (uint64_t)patience_of(follower->tool);

        if (outcome == DLOCK_YES) {
                if (follower->silent)
                        (void)fputs("dlockctl: a server answers again\n", stderr);
                follower->silent = false;
                follower->heard = true;
        } else if (follower->heard && !follower->silent) {
                follower->silent = true;
                (void)tool_fail(0, "cannot watch now, trying again: %s", dlock_watch_get_reason(follower->watch));
        }
        return outcome == DLOCK_REJECTED || (!follower->heard && now - follower->begun >= patience);
}

static int time_left(const struct follower *follower, uint64_t now)
{
        int library = dlock_get_timeout(follower->tool->dlock);
        uint64_t left = follower->until > now ? follower->until - now : 0;

        /* Wakes every second to see whether a server answers. After a suspend, poll(2) would sleep too long. */
        if (library < 0 || library > 1000)
                library = 1000;
        return left < (uint64_t)library ? (int)left : library;
}

static int follow_all(struct follower *follower)
{
        struct dlock *dlock = follower->tool->dlock;

        for (;;) {
                struct pollfd ready[] = { { .fd = dlock_get_fd(dlock), .events = POLLIN }, { .fd = follower->signals, .events = POLLIN }, { .fd = follower->plan->silent ? -1 : STDOUT_FILENO } };
                uint64_t now;

                (void)dlock_process(dlock);
                if (!tell_all(follower))
                        return EXIT_YES;
                if (follower->plan->passed)
                        follower->plan->passed(dlock_watch_get_index(follower->watch), follower->plan->state);
                now = clock_boottime_ms();
                if (look_at_server(follower, now) || now >= follower->until)
                        return exit_of(follower);
                (void)poll(ready, 3, time_left(follower, now));
                if (ready[2].revents & POLLERR)
                        give_up_output(follower);
                if (ready[1].revents || follower->ended)
                        return EXIT_YES;
        }
}

int follow(struct tool *tool, const struct follow *plan)
{
        struct follower follower = { .tool = tool, .plan = plan, .until = UINT64_MAX, .signals = hear_signals(plan) };
        int code;

        if (follower.signals < 0)
                return tool_fail(EXIT_USAGE, "cannot wait for signals: %s", strerror(errno));
        (void)setvbuf(stdout, NULL, _IOFBF, 4 * OUT_BYTES);
        if (plan->limits.for_ms > 0 && plan->limits.for_ms < patience_of(tool))
                (void)dlock_set_timeout(tool->dlock, (uint32_t)plan->limits.for_ms);
        if (dlock_watch_new(&follower.watch, tool->dlock, plan->lock, plan->exact, plan->limits.after_index) < 0)
                return tool_call_failed(tool);
        /* Counted from here, the first request ends earlier, and its answer has the reason. */
        follower.begun = clock_boottime_ms();
        if (plan->limits.for_ms >= 0)
                follower.until = follower.begun + (uint64_t)plan->limits.for_ms;
        code = follow_all(&follower);
        dlock_watch_free(follower.watch);
        (void)close(follower.signals);
        return code;
}
