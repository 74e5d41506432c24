/* stall.h - tells people that the reboots of this host have stalled.
 *
 * Most reasons for a delay pass by themselves, such as a running installer. But one that stays would keep the host from
 * its reboot for ever, and nobody would notice. So it is reported as a trouble of this host (trouble/report.h), usually
 * once the reboot is "overdue": it has been needed for a day.
 *
 * There is only one such report, which each new one replaces. People see it only when it has lasted for after_ms. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The key of the report. */
#define STALL_TROUBLE "reboot"

/* It begins as all zero, and only stall.c changes it. */
struct stall {
        int64_t needed_since; /* the wall time in seconds from which a reboot is needed; 0: it has not looked yet */
        bool is_reported;     /* the report names an obstacle, so somebody must check whether that has gone */
};

/* Reports the reason if the reboot is overdue, and otherwise withdraws any earlier report. */
void stall_report_if_overdue(struct stall *stall, const char *reason, uint64_t after_ms);
/* Reports an unfinished package. That never passes by itself, so the reboot need not be overdue. */
void stall_report_package(struct stall *stall, const char *reason, uint64_t after_ms);
/* Shows the text at once. It is for what stops all reboots until a person acts, such as wrong settings. */
void stall_report_stop(const char *text);
void stall_withdraw(struct stall *stall);
