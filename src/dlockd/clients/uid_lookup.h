/* uid_lookup.h - the names of this host's users, without waiting for a name service.
 *
 * Each lookup has a thread, because getpwuid(3) can wait long for LDAP.
 * If a user has no name, or the lookup fails, the name is "uid:1000". No rule can allow that name. */
#pragma once

#include <sys/types.h>

#include "base/name.h"
#include "net/loop.h"

struct uid_lookup;

/* Calls found in the loop whenever a lookup has ended. NULL: there are no descriptors for it. */
struct uid_lookup *uid_lookup_new(struct loop *loop, void (*found)(void *context), void *context);
/* Accepts NULL. Returns NULL. Lookups end by themselves. */
struct uid_lookup *uid_lookup_free(struct uid_lookup *names);

/* The name, if it was looked up a moment ago. Otherwise false, and *ret_name is untouched. */
bool uid_lookup_recall(const struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name);
/* The same, but it begins a lookup if it returns false. */
bool uid_lookup_find(struct uid_lookup *names, uid_t uid, uint64_t now, struct client_id *ret_name);
