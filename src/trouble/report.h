/* report.h - how a program of dlock reports a fault on its host that needs a person. README.md has the design.
 *
 * Each report is a small file, which the program keeps locked. The node of the host reads these files (look.h), and
 * tells the cluster. A report lasts until trouble_end, or until its process ends.
 *
 * These functions never wait, and return no error. If a report could not be written, the next call for it tries again.
 * Only one thread at a time may call them. */
#pragma once

#include "base/cleanup.h"
#include "format/trouble.h"

/* A program counts as hung if it has not called trouble_prove_life for this long. */
#define TROUBLE_HANG_MS 60000
/* A program should call trouble_prove_life at least this often. */
#define TROUBLE_LIFE_MS 15000

struct trouble_report {
        /* Names what is in trouble. A report with the same key replaces this one, and keeps its start time. */
        const char *key;
        const char *command; /* a command that cures the fault on this host, or shows its cause */
        const char *kind;    /* the kind of problem; NULL: "host-trouble" */
        /* The report is shown only this long after the first call, so a short wait causes no problem. */
        uint64_t after_ms;
};

/* Returns $DLOCK_TROUBLE_DIRECTORY, or by default "/run/dlock-trouble". */
const char *trouble_directory(void);
/* From now on, this process writes its reports as files into this subdirectory. Without this call, reports stay in
 * memory. The node does not call it, and neither does a program that a person has started. */
void trouble_open(const char *subdirectory);

/* Begins or updates a report. People see the text after the words "On HOST, ". A call that changes nothing writes
 * nothing, so a loop may repeat it. */
void trouble_report(struct trouble_report report, const char *format, ...) _printf_(2, 3);
/* Ends the report with this key. Does nothing if there is none. */
void trouble_end(const char *key);
/* Works like a watchdog. It makes a report that the process of this unit hangs, which is shown only after
 * TROUBLE_HANG_MS. Further calls postpone that report. */
void trouble_prove_life(const char *unit);
/* Appends the reports of this process whose after_ms has passed. */
void trouble_list_own(struct bytes *list);

/* trouble_command writes "VERB UNIT" into command, quoted for a shell, and returns command. */
#define TROUBLE_COMMAND_BYTES sizeof(((struct trouble *)NULL)->command)
const char *trouble_command(const char *verb, const char *unit, char command[TROUBLE_COMMAND_BYTES]);
