/* resilience.h - how many more failures a cluster would survive, and what weakens it.
 *
 * A cluster works while a majority of its voters can elect a leader. A voter is of no use for that if it does not
 * answer, if its disk hangs, or if its table of locks ("map") is damaged. The cluster is also weakened by a "gap",
 * which is a pair of voters that run, but cannot reach each other.
 *
 * These functions only read the list of members.h. There, member->link has what a member reports about itself. Returned
 * texts live until the caller's PHRASE_SCOPE ends. */
#pragma once

#include <stdbool.h>
#include <stddef.h>

struct member;
struct members;

bool member_has_hung_disk(const struct member *member);
bool member_is_damaged(const struct member *member);
/* Returns true while the member's host shuts down, and its node still answers. */
bool member_is_shutting_down(const struct member *member);
/* Returns true for a voter that answers, has neither of these faults, and is not shutting down. Only such a voter
 * counts when people are told how many may fail (ADD-ONS.md O35). */
bool member_is_working(const struct member *member);

/* Describes the next gap, or returns NULL after the last one. The cursor *at begins with 0. names_hosts adds the names
 * of both hosts, which scripts do not expect. */
const char *members_next_gap(const struct members *members, size_t *at, bool names_hosts);

struct member_warning {
        enum { WARNING_GAP, WARNING_HUNG_DISK } kind;
        const struct member *member; /* NULL for a gap */
        const char *text;
};

/* Finds the next reason why the cluster would survive less than it promises. "dlockctl status" prints each as a
 * warning, and the list of problems has each. The arguments are those of members_next_gap. False: there are no more. */
bool members_next_warning(const struct members *members, size_t *at, bool names_hosts,
                          struct member_warning *ret_warning);
/* Returns how many more voters may fail, so that the others still elect a leader. -1: they cannot even now. If
 * "without" is not NULL, the result is for a cluster from which that member was removed. */
int members_spare(const struct members *members, const struct member *without);
