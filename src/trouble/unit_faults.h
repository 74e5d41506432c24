/* unit_faults.h - finds the faults of one of dlock's own systemd units, which no program can report about itself.
 *
 * A unit may have failed, be stopped, keep restarting, or have lost its socket file. Each fault becomes a "trouble"
 * (format/trouble.h): a sentence for a person, and a command that helps. look.c examines all units again and again, and
 * one such pass is a "look". */
#pragma once

#include "bus/systemd.h"
#include "format/trouble.h"

/* What one look remembers about a service, so that later ones can recognize a restart loop. */
struct restart_count {
        char unit[UNIT_NAME_BYTES]; /* "": nothing is remembered */
        uint64_t count;             /* its NRestarts= */
        unsigned rises;             /* how many looks in a row have found that count increased */
};

/* Appends the unit's trouble to the list, if it has one. Returns what the next look must pass as "last" for this unit.
 * At the first look, "last" is NULL. Both results are valid only if systemd->error is 0 afterwards. */
struct restart_count unit_faults_find(struct systemd *systemd, const struct unit *unit,
                                      const struct restart_count *last, struct bytes *list);
