/* watchdog.h - ends a hold that hangs, so that "dlockctl hold --finish" can stop its units in time (T12, T13).
 *
 * While the hold keeps the lock, the watchdog of systemd does that. systemd turns it off when the unit begins to stop.
 * From then on, a timer of the kernel does it. */
#pragma once

#include <stdint.h>

/* The time for WATCHDOG_USEC=. The units must get SIGKILL at kill_ms, and SIGTERM grace_ms before. Never 0. */
uint64_t watchdog_timeout_ms(uint64_t now_ms, uint64_t kill_ms, uint32_t grace_ms);
/* When a hold that stops its units has hung. It needs up to turn_ms between two looks. 0: it has killed them. */
uint64_t watchdog_stop_ms(uint64_t now_ms, uint64_t kill_ms, uint64_t turn_ms);
/* The kernel kills this process at that time of clock_boottime_ms. It replaces the last time. 0: never. */
void watchdog_kill_at(uint64_t at_ms);
