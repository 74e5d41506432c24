/* teardown.c - stops and disables dlock's units for a service, and deletes their drop-ins.
 *
 * All three ways keep two rules:
 * - The supervisor is disabled first. Otherwise this host would report that the service runs nowhere.
 * - The drop-in of the hold unit is deleted last. After an interruption, a repeated command finds it, and goes on.
 *
 * service_require() exits if its step has failed, and service_die() always. Both first sync the earlier steps. */
#include "teardown.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "check_file.h"
#include "dlockctl/host/marks.h"
#include "report/words.h"
#include "service.h"

/* --- the steps --- */

static void disable_supervisor(const struct setup *setup)
{
        service_require(SYSTEMCTL("disable", setup->units[PART_CHECK]));
}

static int reset_if_failed(const char *unit)
{
        return systemctl_is(unit, "failed") ? SYSTEMCTL("reset-failed", unit) : EXIT_YES;
}

static int stop_supervisor_and_address(const struct setup *setup)
{
        /* The supervisor stops first, or it would report the end of the address as a failure. */
        int code = SYSTEMCTL("stop", setup->units[PART_CHECK]);
        /* The supervisor may just have started this unit, which would write the gates again. */
        const char *gate_unit = phrase("dlock-gate@%s.service", setup->name);

        if (code == EXIT_YES)
                code = SYSTEMCTL("stop", gate_unit);
        if (code == EXIT_YES)
                code = SYSTEMCTL("stop", setup->units[PART_ADDRESS]);
        /* If one of them has stopped too slowly, it is "failed". It never starts again, so it would stay so. */
        if (code == EXIT_YES)
                code = reset_if_failed(setup->units[PART_CHECK]);
        if (code == EXIT_YES)
                code = reset_if_failed(setup->units[PART_ADDRESS]);
        if (code == EXIT_YES)
                code = reset_if_failed(gate_unit);
        return code;
}

/* Stops the supervisor and the floating address, and deletes the drop-ins. The drop-in of the hold unit stays, but
 * keeps only the times of the lease. Afterwards, a stop of the hold unit stops only units that are bound to it by
 * hand. */
static void unbind_group(const struct setup *setup, const struct drop_ins *files)
{
        const char *hold = setup->units[PART_HOLD];
        const int code = stop_supervisor_and_address(setup);

        /* The supervisor's files about the service are deleted even if that stop has failed. */
        (void)unlink(mark_path(setup->name, UNHEALTHY_MARK));
        (void)unlink(mark_path(setup->name, MARK_STATE));
        (void)unlink(phrase(MARK_ALLOWANCE_PATH, setup->name));
        service_require(code);

        for (size_t i = 0; i < files->count; i++) {
                if (strcmp(files->units[i], hold) == 0)
                        service_require(drop_in_write(hold, drop_in_of_hold(drop_in_read_ttl(hold))));
                else
                        service_require(drop_in_delete(files->units[i]));
        }
        service_require(check_file_delete(setup));
        service_require(SYSTEMCTL("daemon-reload"));
}

/* Ends the command if systemd does not answer, because "" would look like a unit that has stopped. */
static const char *read_property_or_exit(const char *unit, const char *property)
{
        const char *line;

        service_require(systemctl_run((const char *[]){ "show", "--value", "-p", property, unit, NULL }, &line));
        return phrase("%.*s", (int)strcspn(line, "\n"), line);
}

/* If a unit of the group fails to stop, the hold unit waits for a person, and a plain "systemctl stop" would hang
 * without a word. So this polls until systemd's stop job is gone, and exits after such a failure. */
static void wait_until_hold_has_stopped(const struct setup *setup)
{
        for (;;) {
                PHRASE_SCOPE;
                const char *pending_job = read_property_or_exit(setup->units[PART_HOLD], "Job");
                struct service_state state;

                if (pending_job[0] == '\0')
                        return;
                setup_read_state(setup, &state);
                const char *failed_unit = state.faults[FAULT_STOP_FAILED];
                if (failed_unit[0] != '\0')
                        service_die(EXIT_NO,
                                    "%s has failed to stop: undo its work, run \"systemctl reset-failed %s\", "
                                    "and then this command again",
                                    failed_unit, words_quote(failed_unit));
                (void)poll(NULL, 0, SERVICE_POLL_MS);
        }
}

/* Disables and stops the hold unit, and with it all units that are still bound to it. */
static void stop_hold_unit(const struct setup *setup)
{
        /* "disable" also reloads systemd. Without that, a newer systemd would warn "changed on disk" at each stop. */
        service_require(SYSTEMCTL("disable", setup->units[PART_HOLD]));
        service_require(SYSTEMCTL("stop", phrase("dlock-hold-boot@%s.service", setup->name)));
        service_require(SYSTEMCTL("stop", "--no-block", setup->units[PART_HOLD]));
        wait_until_hold_has_stopped(setup);
}

static void delete_drop_in_of_hold(const struct setup *setup)
{
        service_require(drop_in_delete(setup->units[PART_HOLD]));
        service_require(SYSTEMCTL("daemon-reload"));
}

/* --- the three ways --- */

/* The hold unit stops while the group is still bound to it, so the service stops too. */
void teardown_stop(const struct setup *setup)
{
        disable_supervisor(setup);
        stop_hold_unit(setup);
}

void teardown_unbind_stopped(const struct setup *setup, const struct drop_ins *files)
{
        unbind_group(setup, files);
        /* This changes nothing, unless something has started the hold unit again meanwhile. */
        stop_hold_unit(setup);
        delete_drop_in_of_hold(setup);
}

/* The group is unbound before the hold unit stops, so the service keeps running. */
void teardown_and_keep_running(const struct setup *setup, const struct drop_ins *files)
{
        disable_supervisor(setup);
        unbind_group(setup, files);
        stop_hold_unit(setup);
        delete_drop_in_of_hold(setup);
}

void teardown_and_keep_hold(const struct setup *setup, const struct drop_ins *files)
{
        const char *hold = setup->units[PART_HOLD];

        disable_supervisor(setup);
        unbind_group(setup, files);
        /* The supervisor no longer starts the hold unit at boot. */
        service_require(SYSTEMCTL("enable", "--no-reload", hold));
        delete_drop_in_of_hold(setup);

        /* On a standby, the hold unit is "activating". A service that is bound by hand starts at the grant only if it
         * has a pending start job, and none is left from the time of the supervisor. The hold unit wants the service,
         * so starting it once more queues that job. */
        if (systemctl_is(hold, "activating"))
                service_require(SYSTEMCTL("start", "--no-block", hold));
}

bool teardown_left_running(const struct setup *setup)
{
        return strcmp(read_property_or_exit(setup->units[PART_SERVICE], "ActiveState"), "active") == 0;
}
