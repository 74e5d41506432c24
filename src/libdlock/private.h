/* private.h - the operations that only dlock's own programs use. This header is not installed: see README.md. */
#pragma once

#include "dlock.h"

/* Reads what the service or job with this lock uses (format/needs.h). The answer is a text with tabs between its
 * fields. Its first line is the list: the host that has deployed the edition, that edition or 0, the host that has the
 * names, and the names. Each further line is the record of one host.
 *
 * A node of 1.11.0 closes the connection instead. Its level in DLOCK_OP_MEMBERS is below LEVEL_NEEDS. */
constexpr enum dlock_operation DLOCK_OP_NEEDS = (enum dlock_operation)128;

/* Stores the record in "note" for this lock. With a token, the answer is no unless that hold still exists.
 * Only root and the hold units of a member may send it, and none of a guest. It needs LEVEL_NEEDS. */
constexpr enum dlock_operation DLOCK_OP_SET_NEEDS = (enum dlock_operation)129;
