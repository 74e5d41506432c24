/* operation.h - what the library knows about each operation of dlock.h.
 *
 * Each operation has one row in operation.c. The row says how the library checks the request, sends it, repeats it and
 * reads its answer. */
#pragma once

#include "dlock.h"
#include "wire/wire.h"

/* The meaning of the fields "lock", "after" and "node" of a struct dlock_request. */
enum operand {
        OPERAND_NONE,
        OPERAND_LOCK,
        OPERAND_LOCK_OR_ALL,
        OPERAND_LOCK_OR_PAGE,   /* a lock, or the locks behind "after" */
        OPERAND_PREFIX_PAGE,    /* the locks with a prefix, behind "after" */
        OPERAND_PREFIX_OR_LOCK, /* a prefix, or with "exact" a lock */
        OPERAND_RULE,           /* "lock" names the rule, and "note" its users */
        OPERAND_NODE,
        OPERAND_NODE_OR_NONE,
        OPERAND_USER, /* in "node" */
};

enum operation_flag {
        /* Once it was sent, it may have taken effect. Without an answer, the outcome is DLOCK_UNKNOWN. */
        OPERATION_ACTS = 1 << 0,
        /* It has a request id, so all its copies take effect once. */
        OPERATION_HAS_ID = 1 << 1,
        /* It changes a lock. After a refusal, the library cancels the other copies. */
        OPERATION_CHANGES_LOCK = 1 << 2,
        OPERATION_NEEDS_TOKEN = 1 << 3,
        /* The request describes the calling process, and has a note. */
        OPERATION_NAMES_HOLDER = 1 << 4,
        OPERATION_HAS_STATE = 1 << 5,
        /* The token in its result is the id of a session. */
        OPERATION_OF_SESSION = 1 << 6,
        /* Its rows belong to one lock. No rows mean no. */
        OPERATION_ROWS_OF_LOCK = 1 << 7,
        /* It has no request id. After one copy took effect, the next one gets a no, or is rejected. */
        OPERATION_REPEAT_IS_NO = 1 << 8,
        OPERATION_REPEAT_IS_REJECTED = 1 << 9,
};

struct operation {
        enum wire_type request;
        enum operand operand;
        unsigned flags;
        /* Completes "this node runs an older version, which ...". NULL: version 1.0.0 has the operation. */
        const char *lack;
        /* The library sends it only to nodes that speak this version of the protocol. 0: to all nodes. */
        uint16_t protocol;
};

/* NULL: there is no such operation. */
const struct operation *operation_find(enum dlock_operation operation);
/* The operation must exist. True: it has at least one of these flags. */
bool operation_has(enum dlock_operation operation, unsigned flags);
