/* look.h - finds the troubles of this host: the reports of its programs, and the units of dlock that are down.
 *
 * A "look" is one such search. The results are lists in the form of format/trouble.h. Any user may look. */
#pragma once

#include "bus/systemd.h"
#include "format/trouble.h"

/* What one look at the units keeps for the next. Zero it before the first look. */
struct trouble_units {
        struct systemd systemd;
        /* The troubles from the last look that systemd answered completely. If systemd stays silent for too long, they
         * are replaced by the single trouble "systemd does not answer". */
        struct bytes found;
        /* The time from which that silence is counted: when systemd last listed its units. If it never has, this is the
         * time of the first timeout. It is 0 before either has happened, as on a host without a system bus. */
        uint64_t silent_since_ms;
        struct restart_count *seen; /* the restart count of each service at the last look */
        size_t seen_count;
};

/* Appends the reports that running programs have written to files (report.h). */
void trouble_look_at_reports(struct bytes *list);
/* Asks systemd about dlock's units, and puts their troubles into units->found. It waits up to patience_ms in all for
 * systemd. On a host without a system bus, it finds nothing. */
void trouble_look_at_units(struct trouble_units *units, uint32_t patience_ms);
void trouble_units_done(struct trouble_units *units);

/* Looks at the reports and at the units, for a program that looks only once. The caller frees the returned list. */
char *trouble_look(void);
