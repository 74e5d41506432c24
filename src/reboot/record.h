/* record.h - what a host remembers of its last reboots. It is a file in $XDG_STATE_HOME, which the unit sets. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct record {
        uint64_t token;    /* the token with which this host last held the reboot lock */
        uint64_t time;     /* when it last rebooted, in seconds of the wall clock */
        unsigned in_a_row; /* those of the reboots in "lately" that came since the host last needed none */
        unsigned lately;   /* the latest reboots, each of which was asked for within an hour of the one before */
};

/* A missing or damaged file gives zeros. */
void record_load(struct record *ret_record);
/* 0 or -errno. */
int record_save(const struct record *record);

/* The record after one more reboot, which was asked for at the time needed_at. */
struct record record_add_reboot(struct record record, uint64_t needed_at, uint64_t now);
/* Call it when the host is back and needs no further reboot. It resets in_a_row, and saves the record. */
void record_end_streak(struct record *record);
/* Detects a reboot loop. Returns the number of reboots in it, or 0. needed_at: when the next one was asked for. */
unsigned record_futile_reboots(const struct record *record, uint64_t needed_at);
