/* links.h - how the node that answers is connected to the members of its cluster. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/gap.h"
#include "base/limits.h"
#include "dlock.h"

struct member_link {
        char kind[16];                       /* "encrypted", "this-host", "plain" or "none"; "": not known */
        char key[65];                        /* SHA-256 of the member's public key; "": not known */
        bool guest;
        char version[32];                    /* of its program; "": not known */
        uint64_t apart[LIMIT_VOTERS];        /* of a voter: other voters that run, but are not linked to it; 0: none */
};

/* Whether the node that answered with these members can be asked. */
bool links_are_known(const struct dlock_answer *members);
/* Returns a text for links_find, which the caller frees. NULL: there is no answer. */
char *links_ask(struct dlock *dlock);
/* links may be NULL. */
void links_find(const char *links, uint64_t member, struct member_link *ret_link);
/* Both vote and run, but they cannot reach each other. */
bool links_are_apart(const char *links, const struct dlock_member *one, const struct dlock_member *other);
/* Finds the next two such members, and describes them. *at begins with 0. False: there are no more. */
bool links_next_gap(const struct dlock_answer *members, const char *links, size_t *at, char text[GAP_TEXT_BYTES]);
/* How many connected voters can fail, whichever they are, so that the others still elect a leader. -1: they cannot
 * even now. without: a member that does not count; or NULL. */
int links_spare(const struct dlock_answer *members, const char *links, const struct dlock_member *without);
