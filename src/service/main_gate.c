/* dlock-gate - gives a gate to each unit that has joined the group of a service since "dlockctl service add"
 * (ADD-ONS.md V28), and deletes that of a unit that has left it (group_leavers.h). It runs as root, in
 * dlock-gate@NAME.service.
 *
 *   dlock-gate NAME
 *
 * The "group" is the service with all units that must run on the same host. A "gate" is a drop-in that lets such a unit
 * start only on the host with the lock (gate.h). A package or a person can add a unit to the group at any time, for
 * example with PartOf=, or a disk with RequiresMountsFor=.
 *
 * Only systemd knows all these relations, because generators make some of them. It also knows a changed file only after
 * a reload or a boot. So this program runs early in each boot, when systemd has loaded the units, but has not started
 * any mount or ordinary service. systemd tests the conditions of a unit when its turn comes, so a gate still applies to
 * a start that is queued already. While the host runs, the supervisor starts this program when it sees such a unit. */
#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/diag.h"
#include "base/os/file.h"
#include "base/phrase.h"
#include "gate.h"
#include "group_leavers.h"

/* How long to wait for each answer of systemd, which is busy during a boot. */
#define SYSTEMD_MS 60000
#define EXIT_USAGE 2

/* Returns 1 if it has changed the file, 0 if nothing was missing, or -errno. */
static int complete_gate(const char *name, const struct gate *gate)
{
        const char *path = gate_path(gate->unit);
        const char *directory = dirname(phrase("%s", path));
        _cleanup_free_ char *old_text = NULL;
        int r = file_read_text(path, &old_text);

        if (r < 0 && r != -ENOENT)
                return r;

        const char *text = gate_complete(name, old_text ?: "", gate->text);

        if (old_text && strcmp(text, old_text) == 0)
                return 0;
        r = file_make_directory(directory, 0755);
        if (r >= 0)
                r = file_replace(directory, GROUP_DROP_IN, text, strlen(text), 0644);
        if (r < 0)
                return r;
        if (!old_text)
                diag_notice("%s has joined the group of %s, so it starts only on the host with the lock", gate->unit,
                            name);
        return 1;
}

static int delete_gate(const char *name, const char *unit)
{
        const char *path = gate_path(unit);

        if (unlink(path) < 0)
                return errno == ENOENT ? 0 : -errno;
        /* This fails if the administrator has other drop-ins there. */
        (void)rmdir(dirname(phrase("%s", path)));
        diag_notice("%s is no longer in the group of %s, and may start on any host", unit, name);
        return 0;
}

/* Returns an exit status. */
static int delete_gates(const char *name, char *units)
{
        FOREACH_LINE(unit, units) {
                const int r = delete_gate(name, unit);

                if (r < 0) {
                        diag_error("cannot delete %s: %s", gate_path(unit), strerror(-r));
                        return EXIT_FAILURE;
                }
        }
        return EXIT_SUCCESS;
}

/* A mount pulls the guard of the disks in when it starts. One that was mounted before it got its gate has not done so.
 * On a standby, the guard's own condition skips this start. */
static void start_guard_if_mounted(struct systemd *systemd, const char *name, const struct gates *gates)
{
        for (size_t i = 0; i < gates->count; i++)
                if (unit_is_kind(gates->all[i].unit, ".mount") && strstr(gates->all[i].text, DISK_UNIT_PREFIX) &&
                    unit_has(systemd, gates->all[i].unit, "ActiveState", "active"))
                        systemd_start(systemd, phrase(DISK_UNIT_PREFIX "%s.service", name));
}

static int fail_to_reach(const struct systemd *systemd, const char *name)
{
        diag_error("cannot complete the group of %s: systemd does not answer: %s", name, strerror(-systemd->error));
        return EXIT_FAILURE;
}

static int complete_group(struct systemd *systemd, const char *name)
{
        const bool has_address = file_may_exist(gate_path(phrase("dlock-address@%s.service", name)));
        struct group group;

        group_find(systemd, phrase("%s.service", name), &group);

        const struct gates gates = gates_plan(systemd, name, &group, has_address);
        char *leavers = group_list_leavers(systemd, &group);
        /* An earlier run may have ended between its writes and its reload. */
        bool must_reload = group_find_newcomer(systemd, &group)[0] != '\0' || leavers[0] != '\0';
        int status = EXIT_SUCCESS;

        if (systemd->error)
                return fail_to_reach(systemd, name);
        for (size_t i = 0; i < gates.count; i++) {
                const int r = complete_gate(name, &gates.all[i]);

                if (r > 0)
                        must_reload = true;
                if (r < 0) {
                        diag_error("cannot write %s: %s", gate_path(gates.all[i].unit), strerror(-r));
                        status = EXIT_FAILURE;
                }
        }
        /* An instance that stays in the group may need its new gate before that of its template goes. */
        if (status == EXIT_SUCCESS)
                status = delete_gates(name, leavers);
        if (must_reload) {
                systemd_reload(systemd);
                start_guard_if_mounted(systemd, name, &gates);
        }
        return systemd->error ? fail_to_reach(systemd, name) : status;
}

int main(int argc, char **argv)
{
        /* Early in a boot, the system bus does not run yet. */
        _cleanup_(systemd_done) struct systemd systemd = { .patience_ms = SYSTEMD_MS, .is_direct = true };

        if (argc != 2) {
                diag_error("expected the name of a service");
                return EXIT_USAGE;
        }
        return complete_group(&systemd, argv[1]);
}
