/* members.h - where the members of a cluster are. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "dlock.h"

#define MEMBERS_HOST_SIZE 256

/* The host in a member's address, without the port. "": not known. */
void members_host(const struct dlock_member *member, char host[MEMBERS_HOST_SIZE]);
/* "leads", "votes" or "learns": a verb, because a node that follows may be called "leader". */
const char *members_duty(const struct dlock_member *member);
/* "connected", "stopped" or "not connected". */
const char *members_state(const struct dlock_member *member);
/* How many committed log entries the member lacks. False: not known. */
bool members_behind(const struct dlock_answer *answer, const struct dlock_member *member, uint64_t *ret_behind);
/* Asks for the links of these members if they may tell something, and then renews *members. The caller frees
 * *ret_links, which may be NULL. False: there is no answer. */
bool members_ask_links(struct dlock *dlock, struct dlock_answer *members, char **ret_links);
/* The same, but it first asks for the members. */
bool members_ask(struct dlock *dlock, struct dlock_answer *ret_members, char **ret_links);
/* For a node that has just got its vote: waits until it is linked to all voters, and warns of those that it cannot reach. */
void members_warn_of_gaps(struct dlock *dlock);
