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

        *text = 0;
        return text_add(text, TEXT_BYTES,
                        "a recovery on %.*s has replaced this cluster: "
                        "run \"dlockctl invite\" there, and the printed \"dlockctl join\" here; "
                        "or see \"Undo a recovery\" in dlock-operations(7)",
                        (int)(size > HOST_BYTES_MAX ? strcspn(successor->host, ".") : size), successor->host);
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
struct look {
        struct caller caller;
        struct call call;
        const char *address;
        struct loop_source *timer;
        uint64_t give_up_at_ms;
};

/* Runs every TICK_MS, and drives the connection to the recovered node. If the node has answered with its cluster id,
 * the loop ends. If the connection has failed, this function dials again, at most once in CALL_AGAIN_MS. A failure
 * after give_up_at_ms ends the loop too. */
static void on_timer(void *context, _unused_ uint32_t events)
{
        struct look *look = context;
        uint64_t now = clock_monotonic_ms();

        loop_timer_set(look->timer, now + TICK_MS);
        if (call_tick(&look->call, now) && (!id128_is_null(look->call.cluster) || now >= look->give_up_at_ms))
                loop_exit(look->caller.loop, 0);
        else if (!look->call.is_open && now >= look->call.started_at + CALL_AGAIN_MS)
                call_start(&look->call, &look->caller, look->address, now);
}

/* Returns true if the recovered node answers with its known key, and is in the old cluster again. This function blocks
 * while it dials. */
static bool ask_if_undone(const struct daemon *daemon, const struct successor *successor)
{
        struct look look = { .caller = { .key = daemon->key, .name = daemon->config.name },
                             .address = successor->address,
                             .give_up_at_ms = clock_monotonic_ms() + KEEP_DIALLING_MS };

        if (loop_new(&look.caller.loop) >= 0 && loop_add_timer(look.caller.loop, on_timer, &look, &look.timer) >= 0) {
                on_timer(&look, 0);
                (void)loop_run(look.caller.loop);
        }
        call_done(&look.call);
        (void)loop_source_free(look.timer);
        (void)loop_free(look.caller.loop);
        return id128_equal(look.call.cluster, successor->old_cluster) && digest_equal(&look.call.key, &successor->key);
}

/* False if the file is surely missing. It is also false if the state directory is unusable: opening the database then
 * fails with a better message. */
static bool may_exist(const char *path)
{
        return lstat(path, &(struct stat){ 0 }) == 0 || (errno != ENOENT && errno != ENOTDIR && errno != EACCES);
}

static bool read_successor(const char *path, struct successor *ret_successor)
{
        return file_read(path, ret_successor, sizeof(*ret_successor)) && !id128_is_null(ret_successor->old_cluster) &&
               !ret_successor->address[LIMIT_ADDRESS_BYTES] && !ret_successor->host[LIMIT_HOST_BYTES];
}

int ended_wait_for_undo(struct daemon *daemon)
{
        const char *directory = daemon->config.directory, *path = PATH_IN(directory, FILE_NAME);
        char text[TEXT_BYTES];
        struct successor successor;
        struct id128 cluster;

        if (!may_exist(path))
                return 0;
        const bool is_read = read_successor(path, &successor);
        /* The file is outdated if the database now belongs to another cluster, for example after "dlockctl recover" on
         * this host. */
        if (is_read && store_read_cluster(directory, &cluster) == 0 && !id128_equal(cluster, successor.old_cluster))
                return 0;
        const int r = daemon_take_key(daemon);
        /* Wait until the file is gone or the recovery is undone. If the file is damaged, there is nobody to ask, and
         * only its removal helps. failure_try_again reports the reason, and makes the pause between two attempts. */
        while (r >= 0 && may_exist(path) && !(is_read && ask_if_undone(daemon, &successor))) {
                enum failure_next next =
                        failure_try_again(MESSAGE_REPLACED, is_read ? explain(&successor, text) : UNREADABLE);

                if (next != FAILURE_TRY_AGAIN)
                        return next == FAILURE_STOPPED ? -EINTR : -EPERM;
                /* The wait may last for days. A unit that stays "activating" would keep the boot from finishing. */
                notify_ready();
                notify_watchdog(clock_monotonic_ms());
        }
        if (r >= 0)
                (void)unlink(path);
        return r;
}
