/* hold_unit.h - the name of the unit that holds the lock of a service: "dlock-hold@nginx.service".
 *
 * A host may give its service up to another hold unit that waits for the lock. But each client reports the name of its
 * own unit, so any user could claim to be one. If the client runs as the wrong user, its node "doubts" the name, and
 * appends a "?". The result is not the name of a hold unit any more. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

#define HOLD_UNIT_PREFIX "dlock-hold@"
/* The unit that stops only when the disks of a service are free. */
#define DISK_UNIT_PREFIX "dlock-disk@"
/* The unit whose stop waits for the runs of the jobs that follow a service. The disks are unmounted after it. */
#define RUNS_UNIT_PREFIX "dlock-runs@"
/* With this signal, the hold tells these two that the lease is about to end. A process without a handler ignores it. */
#define DISK_UNIT_HURRY SIGURG
#define HOLD_UNIT_BYTES (LIMIT_UNIT_BYTES + 1)
/* The runtime directory of all hold units. It belongs to their user. */
#define HOLD_UNIT_DIRECTORY "/run/dlock-hold"
/* A list with only_services has each lock with waiters. With this after_token, the node may leave out those for which
 * no hold unit waits. As no token is higher, the page begins with the lock behind "after". */
#define HOLD_UNIT_LIST_TOKEN (UINT64_MAX - 1)

/* service: without ".service". Returns unit. */
const char *hold_unit_format(const char *service, char unit[HOLD_UNIT_BYTES]);
/* False: it is no hold unit, or a node doubts it. ret_service has HOLD_UNIT_BYTES, or is NULL. */
bool hold_unit_parse(const char *unit, char *ret_service);
/* The same for an instance of another template, such as "dlock-hold-boot@". */
bool hold_unit_parse_instance(const char *unit, const char *template, char *ret_service);

/* The name begins like that of a hold unit, so a node must check who reports it. */
bool hold_unit_is_claimed(const char *unit);
/* Appends the "?". In a name of full length, it replaces the last character. */
void hold_unit_doubt(char unit[HOLD_UNIT_BYTES]);
