/* need.h - whether this host needs a reboot. A file in /run says so, and the reboot deletes it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Debian's packages write this file. */
#define NEED_FILE_OF_PACKAGES "/run/reboot-required"
/* "dlock-reboot now" writes this one. */
#define NEED_FILE_OF_PERSON NEED_DIRECTORY "/now"
#define NEED_DIRECTORY "/run/dlock-reboot"

bool need_exists(void);
bool need_is_of_person(void);
/* Returns when a package has asked for the reboot. A time soon after the last reboot is a sign of a reboot loop. The
 * request of a person must never look like that, so it gets UINT64_MAX. */
uint64_t need_find_time(void);
/* Returns a phrase that fits the note of a hold, such as "reboot for linux-image-6.1.0-28-amd64, libc6". */
const char *need_describe(void);
/* Writes NEED_FILE_OF_PERSON, with the name of the person. Returns false and sets errno if that fails. */
bool need_add_of_person(void);
