/* invite.h - the code that lets other hosts join, made by the node that is asked for it. */
#pragma once

#include "dlockd/daemon.h"
#include "format/invite_code.h"
#include "wire/wire.h"

/* NULL: this node may invite. Else why other hosts could not join through it, for people. */
const char *invite_problem(const struct daemon *daemon, const struct wire_request *request,
                           char words[LIMIT_REASON_BYTES + 1], uint8_t *ret_cause);
/* Makes a code with a new secret, and the wish of it. */
void invite_make(const struct daemon *daemon, const struct wire_request *request, struct invite_code *ret_code,
                 struct raft_invite *ret_invite);
/* The answer, when the cluster has the invite. */
void invite_write(const struct daemon *daemon, struct bytes *out, uint64_t tag, const struct invite_code *code);
/* How many open codes were made on this member. They go with it. */
unsigned invite_count_of(const struct daemon *daemon, uint64_t node);
/* The text of WIRE_INVITES. */
void invite_write_list(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
