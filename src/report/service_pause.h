/* service_pause.h - how the cluster remembers "dlockctl service pause", and what people are told of it.
 *
 * A pause is a "service stop" with an exception for the host that has the service. It holds the same lock, so every
 * other host stays off, even one whose version knows no pause (ADD-ONS.md V41). The state of that lock names the
 * exception, by the token of its hold and by its name:
 *
 *     paused=1234 web1
 *
 * The token keeps the present holder from stopping, whatever it calls itself. The name lets it return after a loss. */
#pragma once

#include "report/services.h"

/* Returns the state for the lock, as a phrase. */
const char *service_pause_format(const struct service_host *holder);
/* Returns false if this is the state of an ordinary stop. */
bool service_pause_parse(const char *state, struct paused_host *ret_host);
/* Returns true if the pause lets the hold with this token, on the host of this name, have the service. */
bool service_pause_admits(const struct paused_host *host, uint64_t token, const char *name);

/* For a paused service. Returns the holder on which it is paused, or nullptr if that host has lost the lock. */
const struct service_host *service_pause_find_holder(const struct service *service);
/* For a paused service. Returns a phrase such as "db is paused on web1, by root@web2 since today 09:30: upgrade". */
const char *service_pause_describe(const struct service *service);
