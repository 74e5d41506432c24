#include "dlockd/shutdown.h"

#include <errno.h>
#include <fcntl.h>

#include "base/diag.h"
#include "dlockd/daemon.h"
#include "dlockd/troubles.h"
#include "format/serves_on.h"

void shutdown_begin(struct daemon *daemon)
{
        /* The node's own unit repeats the signal right before SIGTERM. */
        if (daemon->host_stops)
                return;
        diag_info("this host is shutting down");
        daemon->host_stops = true;
        replica_step_aside(daemon->replica);
        troubles_tell_now(daemon);
        daemon_want_turn(daemon);
}

static bool create_file(const char *path)
{
        _cleanup_close_ const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

        return fd >= 0;
}

static bool remove_file(const char *path)
{
        return unlink(path) == 0 || errno == ENOENT;
}

void shutdown_tick(struct daemon *daemon)
{
        const bool may_serve_on = replica_may_serve_on(daemon->replica);

        if (may_serve_on == daemon->has_serves_on_file)
                return;

        const char *path = getenv(SERVES_ON_VARIABLE);
        if (!path)
                return;

        /* The file is in memory, so this does not block. After a failure, the next tick tries again. */
        const bool is_done = may_serve_on ? create_file(path) : remove_file(path);
        if (is_done)
                daemon->has_serves_on_file = may_serve_on;
}
