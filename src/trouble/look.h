/* look.h - finds the troubles of this host: the reports of its programs, and the units of dlock that are down.
 *
 * Both functions append to a list of format/trouble.h. Any user may call them. */
#pragma once

#include "format/trouble.h"
#include "service/systemd.h"

/* The state between two looks at the units. It begins as all zero. */
struct trouble_units {
        struct systemd systemd;
        struct bytes found;    /* by the last look that systemd answered */
        uint64_t answered_ms;  /* when systemd last listed its units; 0: this host may have no system bus */
        struct restarts *seen; /* of each service */
        size_t seen_count;
};

void trouble_look_at_reports(struct bytes *list);
/* Replaces units->found. It waits up to patience_ms for systemd, and finds nothing without the system bus. */
void trouble_look_at_units(struct trouble_units *units, uint32_t patience_ms);
void trouble_units_done(struct trouble_units *units);

/* Both, for a program that looks once. The caller frees the text. */
char *trouble_look(void);
