/* unlock_notice.h - tells the keeper of "lock --hold-for PID" that the script itself releases a lock.
 *
 * All scripts of a user have one client id, so the cluster cannot tell them apart. The keeper has an abstract datagram
 * socket, named after PID and the token. Before a release, "dlockctl unlock" sends the name of the lock to that socket
 * for each of its ancestors. So the notice arrives before the news of the release.
 *
 * Before that, unlock asks whether it may release. A trap may have run it while the script's work goes on. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/un.h>

#include "dlock.h"

/* A keeper lives through upgrades, so these numbers never change. The last two are its answers to UNLOCK_ASKS. */
enum unlock_notice { UNLOCK_BEGINS = 1, UNLOCK_FAILED, UNLOCK_ASKS, UNLOCK_MAY_BEGIN, UNLOCK_IS_EARLY };

struct unlock_message {
        enum unlock_notice notice;
        char lock[DLOCK_NAME_MAX + 1]; /* it is empty if neither this user nor root has sent the message */
        pid_t sender;
        struct sockaddr_un address; /* of the sender */
        socklen_t address_size;
};

/* Returns the socket, or -1. */
int unlock_notice_listen(pid_t script, uint64_t token);
/* Never waits. Returns false if there is no message. */
bool unlock_notice_receive(int fd, struct unlock_message *ret_message);
void unlock_notice_answer(int fd, const struct unlock_message *question, enum unlock_notice answer);

void unlock_notice_send(const char *lock, uint64_t token, enum unlock_notice notice);
/* Returns true if a keeper says that the work of its script still needs the lock. It waits a second at most. */
bool unlock_notice_is_early(const char *lock, uint64_t token);
