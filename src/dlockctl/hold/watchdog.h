/* watchdog.h - kills "dlockctl hold" if it hangs (ADD-ONS.md T12, T13).
 *
 * That process must stop the units of a service before its lease ends. If it hangs, it cannot do that. So it is killed,
 * and systemd then runs "dlockctl hold --finish", which stops the units in its place.
 *
 * Normally the watchdog of systemd kills the process. But systemd turns the watchdog off when the hold unit begins to
 * stop. From then on, a timer of the kernel does it.
 *
 * now_ms and kill_ms are times of clock_boottime_ms(). At kill_ms, the units must get SIGKILL. */
#pragma once

#include <stdint.h>

/* Returns the duration for systemd's watchdog, counted from now. The units should get SIGTERM grace_ms before
 * kill_ms. */
uint64_t watchdog_timeout_ms(uint64_t now_ms, uint64_t kill_ms, uint32_t grace_ms);
/* Returns the time to pass to watchdog_kill_at() while the units are being stopped. iteration_ms is the longest time
 * that a healthy process needs until it sets the timer again. */
uint64_t watchdog_stop_ms(uint64_t now_ms, uint64_t kill_ms, uint64_t iteration_ms);
/* Sets the timer, so that the kernel kills this process at that time. 0 turns the timer off. */
void watchdog_kill_at(uint64_t at_ms);
