/* links.h - the answer to WIRE_LINKS: what this node knows about each member, for "dlockctl members" and monitors.
 *
 * It has one line for each member. The fields are separated by spaces, and "-" stands for nothing or unknown. Clients
 * read them by position (DLOCK_OP_LINKS in dlock.h), so a new field goes to the end:
 *
 *    1  the member's id                       8  milliseconds of absence
 *    2  the kind of link to it                9  why it withholds its vote
 *    3  the hash of its public key        10-12  the health of its table of locks
 *    4  "guest", if it is not trusted        13  the space on its disk
 *    5  its version                          14  the use of the limits; only in this node's own line
 *    6  the voters that it cannot reach      15  whether its writes finish
 *    7  the name of its host                 16  the troubles that its host reports
 *
 * Field 17 says for how many milliseconds it has been unable to reach a voter of field 6, or one that is not listed yet
 * because the gap is new. Field 18 is the feature level of the cluster. Field 19 is "shutdown" while the member's host
 * shuts down. Field 20 is "too-old" if the member has no link because its program is below LEVEL_FLOOR.
 *
 * A node knows its own state directly. Other members send theirs as "news". */
#pragma once

#include "dlockd/daemon.h"
#include "wire/wire.h"

void links_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);
