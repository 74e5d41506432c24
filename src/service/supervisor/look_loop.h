/* look_loop.h - the main loop of dlock-check, which supervises a service on one host.
 *
 * The loop makes one "look" about every second. It collects facts about the host, lets supervisor_look() act on them,
 * and publishes the results. Then it sleeps, but two events cause the next look at once:
 *
 * - The "check" ends. That is the user's command that tests the service, and it runs in the background.
 * - The "gate" opens or closes (ADD-ONS.md V14). That is the file which lets the service start on this host. The
 *   "hold unit" opens it when it gets the service's lock.
 *
 * After a call to systemd has failed, systemd->error is set, and the later calls of that look do nothing. */
#pragma once

#include "result_files.h"
#include "supervisor.h"

struct loop_settings {
        const char *command; /* the check; "": none */
        const char *unit;    /* the unit that runs dlock-check, whose User= applies to the check */
        const char *gate;    /* the path of the gate, which is a symbolic link */
        const char *record;  /* the path to which that link leads (service/record.h) */
};

/* Runs until a signal ends the process. */
_Noreturn void look_loop_run(const struct loop_settings *settings, struct supervisor *supervisor,
                             struct result_files *files);
/* Makes no look, but only runs the check, waits for its end, and writes the result to NAME.tried. */
void look_loop_check_once(const struct loop_settings *settings, struct supervisor *supervisor,
                          const struct result_files *files);
