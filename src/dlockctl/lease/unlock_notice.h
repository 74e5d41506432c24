/* unlock_notice.h - tells the keeper of "lock --hold-for PID" that the script itself releases a lock.
 *
 * All scripts of a user have one client id, so the cluster cannot tell them apart. The keeper has an abstract datagram
 * socket, named after PID and the token. Before a release, "dlockctl unlock" sends the name of the lock to that socket
 * for each of its ancestors. So the notice arrives before the news of the release. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "dlock.h"

enum unlock_notice { UNLOCK_BEGINS = 1, UNLOCK_FAILED };

/* Returns the socket, or -1. */
int unlock_notice_listen(pid_t script, uint64_t token);
/* Never waits. False: there is no notice. The name is empty if neither this user nor root has sent it. */
bool unlock_notice_receive(int fd, char lock[DLOCK_NAME_MAX + 1], enum unlock_notice *ret_notice);
void unlock_notice_send(const char *lock, uint64_t token, enum unlock_notice notice);
