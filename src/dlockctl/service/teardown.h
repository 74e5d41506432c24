/* teardown.h - the three ways in which "dlockctl service remove" takes dlock's units away from a service.
 *
 * For a service "app", setup->units[] names these units:
 *
 *   PART_SERVICE  app.service        with its mounts and other companions, it is the "group"
 *   PART_HOLD     dlock-hold@app     the "hold unit", which holds the lock of the service, or waits for it
 *   PART_CHECK    dlock-check@app    the "supervisor", which starts at boot, and starts the others
 *   PART_ADDRESS  dlock-address@app  sets the IP addresses that move with the service
 *
 * Drop-ins "bind" the group to the hold unit: when that stops, systemd stops the group too. So the order of two steps
 * decides what becomes of the service:
 *
 *   teardown_stop(), and then    stops the hold unit, and then unbinds  the service stops
 *   teardown_unbind_stopped()
 *   teardown_and_keep_running()  unbinds, and then stops the hold unit  it goes on, without the lock
 *   teardown_and_keep_hold()     only unbinds                           it follows the administrator's own binding
 *
 * "files" lists the units that have a drop-in of dlock. Each function exits with a message if a step fails. */
#pragma once

#include "files.h"

/* Between these two, the group has stopped, and its drop-ins still keep it from starting. */
void teardown_stop(const struct setup *setup);
void teardown_unbind_stopped(const struct setup *setup, const struct drop_ins *files);

void teardown_and_keep_running(const struct setup *setup, const struct drop_ins *files);

/* For a service that an administrator had bound to the hold unit by hand, before "service add". */
void teardown_and_keep_hold(const struct setup *setup, const struct drop_ins *files);

/* After one of these: returns true if the service is still active. */
bool teardown_left_running(const struct setup *setup);
