/* report.h - how a program of dlock tells that its host needs a person. README.md has the design.
 *
 * A report lasts until trouble_end, or until its process ends. These functions never wait, and cannot fail: a report
 * that could not be written is tried again at the next call. One thread at a time may call them. */
#pragma once

#include "base/cleanup.h"
#include "format/trouble.h"

/* A program that has not called trouble_prove_life for so long hangs. */
#define TROUBLE_HANG_MS 60000
/* It should call that function at least so often. */
#define TROUBLE_LIFE_MS 15000

struct trouble_report {
        const char *key;     /* what is in trouble. The same key replaces the report, and keeps its time */
        const char *command; /* cures the fault on this host, or shows its cause */
        const char *kind;    /* NULL: "host-trouble" */
        uint64_t after_ms;   /* the report shows only so long after the first call, so a short wait is no problem */
};

/* "/run/dlock-trouble", or $DLOCK_TROUBLE_DIRECTORY. */
const char *trouble_directory(void);
/* From now on, reports are files in this subdirectory. The node does not call it, and neither does a program that a
 * person has started. */
void trouble_open(const char *subdirectory);

/* The text follows "On HOST, ". A call that changes nothing writes nothing, so a loop may repeat it. */
void trouble_report(struct trouble_report report, const char *format, ...) _printf_(2, 3);
/* Accepts a key without a report. */
void trouble_end(const char *key);
/* Reports that the process of this unit hangs, unless it calls this function again in time. */
void trouble_prove_life(const char *unit);
/* Appends the reports of this process that are due. */
void trouble_list_own(struct bytes *list);

/* Writes "VERB UNIT" for a shell, and returns command. */
#define TROUBLE_COMMAND_BYTES sizeof(((struct trouble *)NULL)->command)
const char *trouble_command(const char *verb, const char *unit, char command[TROUBLE_COMMAND_BYTES]);
