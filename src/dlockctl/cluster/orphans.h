/* orphans.h - finds the locks that a removed host leaves behind.
 *
 * A lock is "orphaned" if a user of a removed host holds it without a lease. Nobody will ever release it.
 *
 * The functions that find them return a JSON array of names, which the caller frees with json_object_put(). If the node
 * stops answering, the array has the names that were found until then. */
#pragma once

#include "dlockctl/tool.h"

/* For a host that is no guest. This works before its removal, too. */
struct json_object *orphans_find_of_host(struct dlock *dlock, const char *host);

/* For all removed guests. The cluster marks the holds of a guest when it removes it, so this works only afterwards. */
struct json_object *orphans_find_of_guests(struct dlock *dlock);

/* Lists them for people, and says how to free them. Prints nothing for NULL or an empty array. */
void orphans_print(struct json_object *locks);
