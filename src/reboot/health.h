/* health.h - whether this host works.
 *
 * Each function returns one line for people as a phrase, or NULL if it finds nothing. */
#pragma once

/* dpkg cannot finish a package that lacks files or dependencies, and apt refuses to run after an interrupted dpkg. */
#define REBOOT_DPKG_REPAIR "dpkg --configure -a; apt-get -f install"

/* The owner of the host puts commands here that check its health. */
#define CHECKS_DIRECTORY "/etc/dlock/reboot.d"

/* Finds a process that installs packages. */
const char *reboot_find_installer(void);
/* Finds a package that dpkg has not finished. The host may then be unable to boot: a kernel can lack its initrd. */
const char *reboot_find_unfinished_package(void);
/* Finds one of those two, or a process that inhibits the shutdown (systemd-inhibit(1)). */
const char *reboot_find_activity(void);
/* Finds an incomplete boot, a failed unit, or a command in directory that fails. Waits for them, but not forever. */
const char *reboot_find_fault(const char *directory);
