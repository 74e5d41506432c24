/* health.h - whether this host works.
 *
 * Each function writes one line for people if the answer is no. */
#pragma once

#include <stdbool.h>

#define HEALTH_TEXT_BYTES 256 /* as long as a note of a lock */

/* No process installs packages or inhibits the shutdown (systemd-inhibit(1)). */
bool reboot_is_quiet(char problem[HEALTH_TEXT_BYTES]);
/* The boot is complete, no unit has failed, and the commands in directory succeed. Waits for them, but not forever. */
bool reboot_is_healthy(const char *directory, char problem[HEALTH_TEXT_BYTES]);
