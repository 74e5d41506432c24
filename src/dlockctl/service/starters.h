/* starters.h - keeps a service from starting on a host that "dlockctl service remove" has taken it from (ADD-ONS.md
 * V31).
 *
 * The "group" of a service is the service with the units that move with it. Once their start conditions are deleted,
 * they no longer ask for the lock, so the next boot would start them beside another host. A "starter" is a unit outside
 * the group that would do so, such as multi-user.target, a socket, or another service with Wants=. A job with any
 * such dependency is a starter too. */
#pragma once

#include "files.h"

/* All texts are phrases (base/phrase.h). */
struct starters {
        /* The operands of a "systemctl enable" that would undo the disabling, quoted for a shell; "": nothing was
         * enabled */
        const char *disabled;
        const char *remaining; /* a starter that is not dlock's to disable, or NULL */
};

/* Disables the service, the members that a boot would start, and the sockets, timers and paths that trigger a member.
 * Those triggers are also stopped. Call it when the group has stopped. A failure exits with a message. */
struct starters starters_disable(const struct group *group);
