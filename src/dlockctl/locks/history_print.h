/* history_print.h - prints the entries of "dlockctl history" in one of three formats.
 *
 * An entry is an event of the cluster's log, such as a release, and its "grants": the waiters that got a lock by it.
 * An event has a kind, and may have a lock, a client id, a fencing token and a free text, its "detail". What it lacks
 * is "" or 0. Scripts read the lines and the JSON, so only the table may change. */
#pragma once

#include "dlockctl/table.h"
#include "report/members.h"
#include "history_page.h"

enum history_format {
        HISTORY_LINES, /* for a pipe */
        HISTORY_TABLE, /* for people, with the names of users instead of ids */
        HISTORY_JSON,
};

/* Only history_print.c changes it. */
struct history_printer {
        struct dlock *dlock; /* to look up the names of hosts */
        enum history_format format;
        int width; /* of the table, or 0 for any width */

        struct table table;      /* the rows since the last flush */
        struct members *members; /* NULL until a row has needed them */
        bool has_printed;
};

/* The caller ends with history_printer_flush(), and then history_printer_done(). */
struct history_printer history_printer_make(struct dlock *dlock, enum history_format format, int width);
/* Lines and JSON are printed at once. A table copies the entry, and is printed by the next flush. */
void history_printer_add(struct history_printer *printer, const struct history_entry *entry);
void history_printer_flush(struct history_printer *printer);
void history_printer_done(struct history_printer *printer);
