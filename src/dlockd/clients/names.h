/* names.h - the names of this host's users, without waiting for a name service.
 *
 * Each lookup has a thread, because getpwuid(3) can wait long for LDAP.
 * If a user has no name, or the lookup fails, the name is "uid:1000". No rule can allow that name. */
#pragma once

#include <sys/types.h>

#include "base/name.h"
#include "net/loop.h"

struct user_names;

/* Calls found in the loop whenever a lookup has ended. NULL: there are no descriptors for it. */
struct user_names *user_names_new(struct loop *loop, void (*found)(void *context), void *context);
/* Accepts NULL. Returns NULL. Lookups end by themselves. */
struct user_names *user_names_free(struct user_names *names);

/* The name, if it was looked up a moment ago. Otherwise false, and *ret_name is untouched. */
bool user_names_recall(const struct user_names *names, uid_t uid, uint64_t now, struct client_id *ret_name);
/* The same, but it begins a lookup if it returns false. */
bool user_names_find(struct user_names *names, uid_t uid, uint64_t now, struct client_id *ret_name);
