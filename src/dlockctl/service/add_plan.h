/* add_plan.h - the drop-ins that "dlockctl service add" gives a service, so that it runs only where its lock is.
 *
 * The service and the units that must move with it, such as its mounts, are the members of its "group". Each member
 * gets a "gate": a drop-in whose condition is true only while this host has the lock. These units do the rest:
 *
 *   dlock-hold@     the "hold" (PART_HOLD). It is "activating" while it waits for the lock, and "active" with it.
 *   dlock-check@    the "supervisor" (PART_CHECK). It starts the group on the holder, and stops it on a standby.
 *   dlock-address@  sets the floating addresses (PART_ADDRESS).
 *   dlock-disk@     the "guard". It ends the processes that would keep a disk from being unmounted.
 *
 * The first three are the "parts", and each can have a drop-in with its settings. The "plan" is the text of all gates
 * and of these drop-ins. */
#pragma once

#include "service.h"

/* Only add_make_plan() writes this. Nobody frees the strings (base/phrase.h). */
struct add_plan {
        const struct setup *setup;        /* the names of the service, its lock and its units */
        bool is_again;                    /* --again: the service keeps the settings that it has */
        uint32_t ttl_ms;                  /* the ttl in the drop-in of the hold */
        struct group group;               /* its first member is the service; it is empty without systemd */
        struct drop_ins gated;            /* the units and templates that get a gate */
        const char *gates[2 * GROUP_MAX]; /* gates[i] is the drop-in for gated.units[i] */
        const char *leavers;              /* the units and templates that lose their gates, one in each line */
        const char *parts[PARTS];         /* the drop-in for each part from PART_HOLD on, or "" if it gets none */
        const char *check;                /* the command of --check, or ""; --again does not use this */
};

/* Asks systemd for the group, and composes all drop-ins. It changes nothing on the host.
 *
 * It exits with a message if systemd does not answer, if a unit cannot become a member, or if another service has one
 * of the disks. With --again the last two are only warnings, so that the other members still get their gates.
 * But if the service itself is refused, it exits even then. */
struct add_plan add_make_plan(struct systemd *systemd, const struct service_options *options, const struct setup *setup,
                              uint32_t ttl_ms);
