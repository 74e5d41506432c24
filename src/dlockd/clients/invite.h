/* invite.h - makes the codes that let other hosts join. */
#pragma once

#include "dlockd/daemon.h"
#include "format/invite_code.h"
#include "wire/wire.h"

/* Returns why other hosts cannot join through this node, and its cause. NULL: they can. */
const char *invite_problem(const struct daemon *daemon, const struct wire_request *request,
                           char words[LIMIT_REASON_BYTES + 1], uint8_t *ret_cause);
/* Makes a code with a new secret, and the invite for the leader. */
void invite_make(const struct daemon *daemon, const struct wire_request *request, struct invite_code *ret_code,
                 struct raft_invite *ret_invite);
/* Writes the answer after the invite is committed. */
void invite_write(const struct daemon *daemon, struct bytes *out, uint64_t tag, const struct invite_code *code);
/* Counts the open codes that this member made. Its removal cancels them. */
unsigned invite_count_of(const struct daemon *daemon, uint64_t node);
/* The text of WIRE_INVITES. */
void invite_write_list(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
