/* turns.h - the hosts reboot in turns.
 *
 * A host that reboots holds the lock until it is back and healthy. So a host that does not come back, or is not healthy
 * then, stops the others. */
#pragma once

#include "settings.h"

/* Returns 0 when this host neither needs a reboot nor has a turn, or -errno with one line for people in error. Does not
 * return after a reboot has begun. */
int reboot_take_turns(const struct settings *settings, char error[SETTINGS_ERROR_BYTES]);
