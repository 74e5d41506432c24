/* health.h - whether this host works.
 *
 * Each function returns one line for people as a phrase, or NULL if it finds nothing. */
#pragma once

/* Finds a process that installs packages or inhibits the shutdown (systemd-inhibit(1)). */
const char *reboot_find_activity(void);
/* Finds an incomplete boot, a failed unit, or a command in directory that fails. Waits for them, but not forever. */
const char *reboot_find_fault(const char *directory);
