/* uid_lookup.h - finds the names of this host's users, without blocking the event loop.
 *
 * getpwuid(3) can wait long for LDAP, so each lookup runs in a thread. The result is cached for a second. If a user has
 * no name, or the lookup fails, the result is a text such as "uid:1000". Such a text is not a valid user name in a
 * rule, so no rule can allow this user by name. */
#pragma once

#include <sys/types.h>

#include "base/name.h"
#include "net/loop.h"

struct uid_lookup;

/* The event loop calls the callback "found" whenever a lookup has ended. Returns NULL if the socket pair for the
 * threads cannot be set up. */
struct uid_lookup *uid_lookup_new(struct loop *loop, void (*found)(void *context, uint32_t events), void *context);
/* Accepts NULL. Returns NULL. It does not wait for running lookups, whose threads end by themselves. */
struct uid_lookup *uid_lookup_free(struct uid_lookup *names);

/* Gets the name from the cache. If it is not there, this returns false and leaves *ret_name unchanged. */
bool uid_lookup_recall(const struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name);
/* Works like uid_lookup_recall, but also tries to begin a lookup if the name is not in the cache. It still returns
 * false then. Call it again after the callback "found". */
bool uid_lookup_find(struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name);
