/* holder_check.h - corrects what a client says about itself.
 *
 * A request carries a "holder" (struct holder), which describes the client for people, for example by its host and its
 * unit. A local client could use it to pose as a user of another host. So the node writes its own host there. */
#pragma once

#include <sys/types.h>

struct connection;
struct wire_request;

/* Returns true for the user that runs the units dlock-hold@ on this host. It owns HOLD_UNIT_DIRECTORY. */
bool holder_check_is_user_of_holds(uid_t uid);

/* Replaces request->holder. The new holder is in a buffer that all connections share, so it is valid only until the
 * node takes the next request. */
void holder_check_rewrite(struct connection *connection, struct wire_request *request);
