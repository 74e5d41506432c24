#include "own_units.h"

#include <string.h>

/* The exit status of "dlockctl hold" after a lost lease. */
#define EXIT_LOST 120

void own_units_cancel_start(struct systemd *systemd, const struct unit *hold)
{
        if (hold->phase == UNIT_STARTING && hold->is_start_job)
                systemd_cancel(systemd, hold->job);
}

void own_units_reset(struct systemd *systemd, const struct service_units *names, const struct unit *hold)
{
        struct unit address = { .phase = UNIT_INACTIVE };

        (void)strcpy(address.name, names->address);
        if (names->has_address)
                systemd_get_units(systemd, &address, 1);
        if (address.phase == UNIT_FAILED)
                systemd_reset_failed(systemd, address.name);
        /* The restart would wait for the hold unit to start, while that unit may wait for the address unit to stop. */
        if (address.phase == UNIT_RESTARTS)
                systemd_stop(systemd, address.name);
        if (hold->phase == UNIT_FAILED && unit_get_number(systemd, hold->name, "Service.ExecMainStatus") == EXIT_LOST)
                systemd_reset_failed(systemd, hold->name);
}
