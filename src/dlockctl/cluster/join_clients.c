/* join_clients.c - restarts the units of dlock that keep a connection for long. */
#include "join_clients.h"

#include <glob.h>
#include <string.h>
#include <unistd.h>

#include "base/os/file.h"
#include "dlockctl/host/systemctl.h"
#include "dlockctl/watch/watch_file.h"
#include "format/hold_unit.h"

#define DUE_FILE "restart-clients"

static const char *find_due_file(void)
{
        return phrase("%s/" DUE_FILE, host_state_directory());
}

void join_clients_plan_restart(const struct join_plan *plan)
{
        if (!plan->has_own_log)
                return;

        const int r = file_replace(host_state_directory(), DUE_FILE, "", 0, 0644);
        if (r < 0)
                tool_warn("cannot write %s: %s; reboot this host after it has joined", find_due_file(), strerror(-r));
}

void join_clients_cancel_restart(const struct join_plan *plan)
{
        if (plan->has_own_log)
                (void)unlink(find_due_file());
}

/* Its socket stays open, so new connections only wait. */
static void restart_gateway(const char *unit)
{
        if (SYSTEMCTL_TRY("is-active", unit) == 0)
                (void)SYSTEMCTL("try-restart", unit);
}

/* This does not wait, because the start of a hold unit lasts until it has its lock. */
static void restart_units(const char *pattern, const char *state)
{
        const char *list[] = { "list-units", "--plain", "--no-legend", "--full", phrase("--state=%s", state),
                               pattern,      NULL };
        const char *output;
        char *rest;

        if (systemctl_run(list, &output) != EXIT_YES)
                return;
        for (char *line = strtok_r(phrase("%s", output), "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
                (void)SYSTEMCTL("restart", "--no-block", phrase("%.*s", (int)strcspn(line, " "), line));
}

/* The units dlock-watch@ save their index in /var/lib/dlock-watch, so a restart alone would not help them. */
static void drop_positions_of_watches(void)
{
        const char *directory = phrase("%s-watch", host_state_directory());
        _cleanup_(globfree) glob_t found = { 0 };

        (void)glob(phrase("%s/*.state", directory), GLOB_NOSORT, NULL, &found);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                const int r = watch_file_drop_position(directory, strrchr(found.gl_pathv[i], '/') + 1);

                if (r < 0)
                        tool_warn("cannot reset %s: %s; delete it, and restart its watch", found.gl_pathv[i],
                                  strerror(-r));
        }
}

void join_clients_restart(void)
{
        if (!file_may_exist(find_due_file()))
                return;

        restart_gateway("dlock-redis.service");
        restart_gateway("dlock-web.service");
        restart_units("dlock-reboot.service", "active");
        drop_positions_of_watches();
        restart_units("dlock-watch@*.service", "active");
        /* These hold units wait for their locks. One that has its lock loses it, and then restarts by itself. */
        restart_units(HOLD_UNIT_PREFIX "*.service", "activating");

        tool_warn("dlock's own units begin anew; other programs that have used locks here need a restart");
        tool_warn(
                "fence files can hold higher tokens than this cluster gives, and then refuse it: "
                "see CLONES in dlock-cluster(7)");
        (void)unlink(find_due_file());
}
