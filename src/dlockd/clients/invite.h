/* invite.h - makes the codes that let other hosts join.
 *
 * A code has two parts. The first is the beginning of the hash of this node's public key, by which the joining host
 * recognizes this node. The second is a random secret. Only the operator gets the code. The cluster stores an invite,
 * which has the hash of the secret, and says how often and how long the code may be used.
 *
 * In a request, "node" is the name of a member that the new node will replace, or "". But with is_stem, it is the
 * prefix for the names of new nodes: "web" gives web-1, web-2 and so on. "limit" is the number of uses. A new node is a
 * voter, a "witness" that votes but serves no clients, or a "guest" that serves clients but is not trusted. */
#pragma once

#include "dlockd/daemon.h"
#include "format/invite_code.h"
#include "wire/wire.h"

struct invite_problem {
        const char *message; /* for the operator; NULL if there is no problem */
        uint8_t cause;       /* enum dlock_cause */
};

/* Checks whether this node can make the requested invite, and whether other hosts can join through this node. The
 * message is either a constant or in the buffer "words". Call it before invite_make. */
struct invite_problem invite_check(const struct daemon *daemon, const struct wire_request *request,
                                   char words[LIMIT_REASON_BYTES + 1]);
/* Makes a code with a new secret, and the matching invite. The caller sends the invite to the leader, which stores
 * it. */
void invite_make(const struct daemon *daemon, const struct wire_request *request, struct invite_code *ret_code,
                 struct raft_invite *ret_invite);
/* Writes the answer for the operator: the code, this node's address and the invite's id. Call it after the invite is
 * committed. The parameter "tag" is the tag of the client's request. */
void invite_write(const struct daemon *daemon, struct bytes *out, uint64_t tag, const struct invite_code *code);
/* Counts the codes that were made on the given node and can still be used. Removing that node cancels them. */
unsigned invite_count_of(const struct daemon *daemon, uint64_t node);
/* Writes the answer to WIRE_INVITES: one line for each code that can still be used. */
void invite_write_list(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
