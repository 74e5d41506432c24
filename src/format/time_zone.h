/* time_zone.h - converts times in another zone than that of the process.
 *
 * libc converts times only for the zone in the variable TZ. So TIME_ZONE_SCOPE sets TZ, and restores it at the end of
 * the block: a command that is run later must find it unchanged. No other thread may use the environment meanwhile. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/cleanup.h"

/* The zone NULL is that of the host, in /etc/localtime. */
#define TIME_ZONE_SCOPE(zone) _cleanup_(time_zone_leave) _unused_ char *former_zone = time_zone_enter(zone)
char *time_zone_enter(const char *zone);
void time_zone_leave(char **former_zone);

/* Returns the seconds by which the local clock is ahead of UTC at this time, cut to whole minutes. */
int64_t time_zone_offset_s(int64_t time_s);
/* Returns true if tzdata has this zone. The name becomes part of a path, so the caller must have checked it. */
bool time_zone_is_installed(const char *zone);
