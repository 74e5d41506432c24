/* add.h - the state of one "dlockctl service add", which add.c, add_plan.c and add_apply.c share.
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

struct add {
        struct tool *tool;
        const struct service_options *options;
        const struct setup *setup; /* the names of the service, its lock and its units */
        struct systemd systemd;
        struct group group;
        struct drop_ins gated;            /* the units and templates that get a gate */
        const char *gates[2 * GROUP_MAX]; /* gates[i] is the drop-in for gated.units[i] */
        const char *gate_head;            /* the lines with which all gates begin */
        const char *texts[PARTS];         /* the drop-in for each part from PART_HOLD on, or "" if it gets none */
        struct view view;                 /* the last reading from the cluster */
        const struct service *service;    /* the service in that view, with its holders and its waiters ("next") */
        uint32_t ttl_ms;                  /* the ttl to write into the drop-in of the hold */
        struct lease_times times;         /* the times in effect, which the hold's variable OPTIONS can override */
        /* Whether "drain" and "service stop" are in effect, whether a member ran here before this command, and whether
         * this command changes the setup. */
        bool is_drained, is_stopped, was_running, has_changed;
};

/* add_plan.c finds the group, and fills in gated, gates and texts. */
void add_make_plan(struct add *add);

/* add_apply.c compares the plan with the files of this host, and writes it. */
bool add_part_differs(const struct add *add, enum part part);
bool add_plan_differs(struct add *add);
void add_apply_plan(struct add *add);
