/* outage.h - announces that the cluster has lost its majority, or that the node of this host has failed.
 *
 * In such an outage, a host can neither take a lock nor record a message in the cluster. So each voter sends its own
 * messages, through each alarm program, such as mail. A timer starts the alarm every five minutes, and one start is a
 * "look". What a host must remember from one look to the next, it keeps in files. */
#pragma once

#include "dlockctl/host/host.h"
#include "report/problems.h"

/* Call it once in each look. If this host's node is a voter that has failed in this look and in the one before, it
 * returns since when, and else 0. A witness never answers. So if the host may be one, silence is not enough: systemd
 * must have seen the failure. */
uint64_t outage_track_node(enum host_role role, bool may_be_witness);

/* These two let the program send a message if the outage has begun or ended, or if it lasts and a reminder is due.
 * "present" describes the outage, and is NULL if there is none now. They return EXIT_YES, or an exit status after
 * printing why. */
int outage_announce_node(const char *program, const struct problems *problems, const struct problem *present);
int outage_announce_majority(const char *program, const struct problems *problems, const struct problem *present,
                             enum host_role role);

/* Forgets which outages the program has announced. */
void outage_forget(const char *program);
