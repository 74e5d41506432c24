/* turns.h - the hosts reboot in turns.
 *
 * A host that reboots holds the lock until it is back and healthy. So a host that does not come back, or is not healthy
 * then, stops the others. */
#pragma once

#include "settings.h"

/* Present while a reboot is wanted. The first is written by Debian's packages, and the second by "dlock-reboot now". */
#define TURNS_REQUIRED "/run/reboot-required"
#define TURNS_DIRECTORY "/run/dlock-reboot"
#define TURNS_NOW TURNS_DIRECTORY "/now"

/* Creates an empty file, unless it exists. Returns false with errno set if that fails. */
bool turns_create_file(const char *path);

/* Returns 0 when this host neither needs a reboot nor has a turn, or -errno with one line for people in error. Does not
 * return after a reboot has begun. */
int reboot_take_turns(const struct settings *settings, char error[SETTINGS_ERROR_BYTES]);

#define TURNS_TROUBLE "reboot"
/* Reports why this host does not reboot, under the key TURNS_TROUBLE (trouble/report.h).
 * repair: a command that removes the cause; NULL: none is known. */
void turns_report(uint64_t after_ms, const char *text, const char *repair);
