/* report.h - how a program of dlock reports a fault on its host that needs a person. README.md has the design.
 *
 * Each report is a small file, which the program keeps locked. The node of the host reads these files (look.h), and
 * tells the cluster. A report lasts until trouble_end, or until its process ends.
 *
 * These functions never wait, and return no error. If a report could not be written, the next trouble_report with its
 * key tries again. Only one thread at a time may call them. */
#pragma once

#include "base/cleanup.h"
#include "format/trouble.h"

/* A program counts as hung this long after trouble_prove_life last postponed its report. */
#define TROUBLE_HANG_MS 60000
/* A program should call trouble_prove_life at least this often. */
#define TROUBLE_LIFE_MS 15000

struct trouble_report {
        /* Names what is in trouble, such as a unit. A later report with the same key replaces this one, but the time at
         * which the trouble began is kept. */
        const char *key;
        const char *command; /* a command that cures the fault on this host, or shows its cause */
        const char *kind;    /* the kind of problem; NULL: "host-trouble" */
        /* The report stays hidden until this time has passed since the first trouble_report with this key. So a fault
         * that ends sooner is never shown. */
        uint64_t after_ms;
};

/* Returns $DLOCK_TROUBLE_DIRECTORY, or by default "/run/dlock-trouble". */
const char *trouble_directory(void);
/* After this call, the process writes its reports as files into this subdirectory of trouble_directory(). Without the
 * call, reports stay in memory. The node needs no files, because it gets its own reports from trouble_list_own. So it
 * does not call trouble_open. Commands that a person runs in a shell do not call it either. */
void trouble_open(const char *subdirectory);

/* Begins or updates a report. People see the text after the words "On HOST, ". A call that changes nothing writes
 * nothing, so a loop may repeat it. */
void trouble_report(struct trouble_report report, const char *format, ...) _printf_(2, 3);
/* Ends the report with this key. Does nothing if there is none. */
void trouble_end(const char *key);
/* Works like a watchdog. It makes the report "the process of UNIT hangs", which stays hidden for TROUBLE_HANG_MS.
 * Further calls postpone the report, so it appears only if the program stops calling this function. */
void trouble_prove_life(const char *unit);
/* Appends the reports of this process whose after_ms has passed. */
void trouble_list_own(struct bytes *list);

/* trouble_command writes "VERB UNIT" into the buffer "command", and returns that buffer. An example is "systemctl
 * status nginx.service". If the unit's name has a backslash, the name is quoted for a shell. */
#define TROUBLE_COMMAND_BYTES sizeof(((struct trouble *)NULL)->command)
const char *trouble_command(const char *verb, const char *unit, char command[TROUBLE_COMMAND_BYTES]);
