/* event_detail.h - writes and parses the "detail" of two kinds of event. A detail is a short text in the history.
 *
 *   with b, c                          a request for several locks names its other locks
 *   web1 at 10.0.0.1:7310, stopped     a node has a new address, or has stopped
 *
 * The texts are meant for people. But released nodes send the names in no other form, so dlockctl has to parse them.
 * requester.h has a third such detail. */
#pragma once

#include <stdbool.h>

#include "base/limits.h"

#define EVENT_DETAIL_BYTES (LIMIT_REASON_BYTES + 1)

/* Appends to detail, which begins as "". It may cut the name inside a character. */
void event_detail_add_lock(char detail[EVENT_DETAIL_BYTES], const char *lock);
/* Reads the next lock, and moves *rest behind it. *rest begins as the detail. False: none is left.
 * A name that contains ", " reads as two. */
bool event_detail_next_lock(const char **rest, char ret_lock[LIMIT_LOCK_NAME_BYTES + 1]);

/* Leaves out an address that does not fit. */
void event_detail_format_address(const char *node, const char *address, bool has_stopped,
                                 char detail[EVENT_DETAIL_BYTES]);
/* Reads the name of the node from such a detail, and returns what follows the name. */
const char *event_detail_parse_node(const char *detail, char ret_node[LIMIT_NODE_NAME_BYTES + 1]);
