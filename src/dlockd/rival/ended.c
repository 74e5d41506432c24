/* ended.c - writes the file that keeps a replaced node from starting, and checks it at each start. See ended.h. */
#include "dlockd/rival/ended.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/message.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/path.h"
#include "base/text.h"
#include "dlockd/daemon.h"
#include "dlockd/failure.h"
#include "dlockd/notify.h"
#include "store/backup.h"

#define FILE_NAME "replaced"
#define UNREADABLE                                                               \
        "a recovery has replaced this cluster, but the node's file \"" FILE_NAME \
        "\" is damaged or unreadable: see that file in dlockd(8)"
#define TEXT_BYTES 256
/* A longer host name loses its domain, so that the whole message fits into a refusal. */
#define HOST_BYTES_MAX 15
#define TICK_MS 20
/* After a recovery is undone, all nodes may start at the same moment, so the recovered node may not answer yet.
 * ask_if_undone() therefore keeps dialling it for this long. */
#define KEEP_DIALLING_MS 2000
#define CALL_AGAIN_MS 500

/* Writes the message that says why this node does not run. Keep it short, because clients get it too, in a refusal
 * whose size is limited. */
static const char *explain(const struct successor *successor, char text[TEXT_BYTES])
{
        size_t size = strlen(successor->host);

        if (size > HOST_BYTES_MAX)
                size = strcspn(successor->host, ".");
        text[0] = '\0';
        return text_add(text, TEXT_BYTES,
                        "a recovery on %.*s has replaced this cluster: "
                        "run \"dlockctl invite\" there, and the printed \"dlockctl join\" here; "
                        "or see \"Undo a recovery\" in dlock-operations(7)",
                        (int)size, successor->host);
}

void ended_end_node(struct daemon *daemon, const struct successor *successor)
{
        char text[TEXT_BYTES];

        /* A failed write is ignored. Without the file, the node starts next time, but ends again as soon as it reaches
         * the recovered node. */
        (void)file_replace(daemon->config.directory, FILE_NAME, successor, sizeof(*successor), 0600);
        daemon_fail(daemon, MESSAGE_REPLACED, explain(successor, text));
}

/* The state of ask_if_undone() while it dials the recovered node. It has its own event loop, because the main loop of
 * this node does not run yet. */
struct inquiry {
        struct caller caller;
        struct call call;
        const char *address;
        struct loop_source *timer;
        uint64_t give_up_at_ms;
};

/* Runs every TICK_MS, and drives the connection to the recovered node. After a failure, it dials again. */
static void on_timer(void *context, _unused_ uint32_t events)
{
        struct inquiry *inquiry = context;
        const uint64_t now = clock_monotonic_ms();

        loop_timer_set(inquiry->timer, now + TICK_MS);
        const bool has_call_ended = call_tick(&inquiry->call, now);
        const bool has_answer = !id128_is_null(inquiry->call.cluster);
        if (has_call_ended && (has_answer || now >= inquiry->give_up_at_ms)) {
                loop_exit(inquiry->caller.loop, 0);
                return;
        }

        if (!inquiry->call.is_open && now >= inquiry->call.started_at + CALL_AGAIN_MS)
                call_start(&inquiry->call, &inquiry->caller, inquiry->address, now);
}

/* If the loop cannot be set up, the call stays without an answer. The caller frees the loop and the timer. */
static void dial_until_answered(struct inquiry *inquiry)
{
        if (loop_new(&inquiry->caller.loop) < 0)
                return;
        if (loop_add_timer(inquiry->caller.loop, on_timer, inquiry, &inquiry->timer) < 0)
                return;
        on_timer(inquiry, /* events= */ 0);
        (void)loop_run(inquiry->caller.loop);
}

/* Returns true if the recovered node answers with its known key, and is in the old cluster again. This function blocks
 * while it dials. */
static bool ask_if_undone(const struct daemon *daemon, const struct successor *successor)
{
        struct inquiry inquiry = { .caller = { .key = daemon->key, .name = daemon->config.name },
                                   .address = successor->address,
                                   .give_up_at_ms = clock_monotonic_ms() + KEEP_DIALLING_MS };

        dial_until_answered(&inquiry);
        call_done(&inquiry.call);
        (void)loop_source_free(inquiry.timer);
        (void)loop_free(inquiry.caller.loop);
        return id128_equal(inquiry.call.cluster, successor->old_cluster) &&
               digest_equal(&inquiry.call.key, &successor->key);
}

/* False if the file is surely missing. It is also false if the state directory is unusable: opening the database then
 * fails with a better message. */
static bool may_exist(const char *path)
{
        struct stat status;

        if (lstat(path, &status) == 0)
                return true;
        return errno != ENOENT && errno != ENOTDIR && errno != EACCES;
}

/* Returns false if the file is unreadable or damaged. */
static bool read_successor(const char *path, struct successor *ret_successor)
{
        if (!file_read(path, ret_successor, sizeof(*ret_successor)))
                return false;
        if (id128_is_null(ret_successor->old_cluster))
                return false;
        return ret_successor->address[LIMIT_ADDRESS_BYTES] == '\0' && ret_successor->host[LIMIT_HOST_BYTES] == '\0';
}

/* The file is outdated if the database now belongs to another cluster, as after "dlockctl recover" on this host. */
static bool is_outdated(const char *directory, const struct successor *successor)
{
        struct id128 cluster;

        if (store_read_cluster(directory, &cluster) != 0)
                return false;
        return !id128_equal(cluster, successor->old_cluster);
}

/* Reports why the node does not start, and makes the pause between two attempts. Returns 0 if another attempt may
 * follow, -EINTR if the node was told to stop, and otherwise -EPERM. */
static int report_and_pause(const char *reason)
{
        const enum failure_next next = failure_try_again(MESSAGE_REPLACED, reason);

        if (next == FAILURE_STOPPED)
                return -EINTR;
        if (next != FAILURE_TRY_AGAIN)
                return -EPERM;

        /* The wait may last for days. A unit that stays "activating" would keep the boot from finishing. */
        notify_ready();
        notify_watchdog(clock_monotonic_ms());
        return 0;
}

/* A damaged file names nobody to ask, so only its removal helps. */
static int wait_for_removal(const char *path)
{
        while (may_exist(path)) {
                const int r = report_and_pause(UNREADABLE);
                if (r < 0)
                        return r;
        }
        return 0;
}

static int wait_for_undo_or_removal(const struct daemon *daemon, const char *path, const struct successor *successor)
{
        char text[TEXT_BYTES];

        while (may_exist(path)) {
                if (ask_if_undone(daemon, successor))
                        return 0;
                const int r = report_and_pause(explain(successor, text));
                if (r < 0)
                        return r;
        }
        return 0;
}

int ended_wait_for_undo(struct daemon *daemon)
{
        const char *path = PATH_IN(daemon->config.directory, FILE_NAME);
        struct successor successor;

        if (!may_exist(path))
                return 0;
        const bool is_intact = read_successor(path, &successor);
        if (is_intact && is_outdated(daemon->config.directory, &successor))
                return 0;

        int r = daemon_take_key(daemon); /* a call needs this node's key */
        if (r < 0)
                return r;

        if (is_intact)
                r = wait_for_undo_or_removal(daemon, path, &successor);
        else
                r = wait_for_removal(path);
        if (r < 0)
                return r;

        (void)unlink(path);
        return 0;
}
