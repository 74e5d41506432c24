/* cluster.h - the commands about nodes, and about this client.
 *
 *   to look          status.c, status_problems.c, members.c
 *   the first host   create.c
 *   to add a host    invite.c makes a code, and trial.c ends a test cluster. join/ uses the code
 *                    export.c gives it the work of this host
 *   for operators    transfer.c, remove.c, leave.c, backup.c
 *   after a loss     rescue.c: see rescue_plan.h
 *   this client      whoami.c, forget_cluster.c
 *   remote clients   relay.c
 *
 * node.h has the steps that create and join share. host/units.h knows the units of this host's nodes. */
#pragma once

#include "dlockctl/tool.h"

struct problems;

/* create has the first two. */
struct invite_options {
        int64_t for_ms;
        uint32_t uses;
        const char *stem, *cancelled;
        bool witness, guest, lists;
        bool adds_yes; /* to the printed command; no option sets this */
};

#define INVITE_RANGE .min = 1000, .max = LIMIT_INVITE_MS, .expected = "a duration from 1s to 30d, such as 2h"

/* Prints the first problems, up to most. */
void problems_print(const struct problems *problems, size_t most);
/* The list of problems has a missing member only after LIMIT_AWAY_MS, but a person wants to see it at once. So this
 * prints the members that have been missing for a shorter time, and returns their number. */
size_t problems_print_missing(const struct members *members);
/* "dlockctl status --problems". Returns the exit status. */
int problems_show(struct tool *tool);

/* The table of "dlockctl members" on a terminal. */
void members_print_table(const struct members *members);
