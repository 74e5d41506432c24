/* hold_inherit.h - replaces a running "dlockctl hold" after an upgrade, while its service goes on (ADD-ONS.md V12).
 *
 * The "old process" renews the lease of the service's lock, as the main process of a systemd unit. A reload of that
 * unit runs "dlockctl hold --inherit", the "parent". It forks the "heir", which reports each step through a pipe:
 *
 *   1. The heir reads the old process's record in /run, and renews the lease under the same client id.
 *   2. The parent tells systemd that the heir is the main process.
 *   3. When systemd confirms that, the heir kills the old process with SIGKILL, so that it cannot release the lock.
 *   4. The parent exits, which completes the reload.
 *
 * The old process takes no part in this, so it may be of any version. Until step 3, it still kills the service in time
 * if the lock is lost. A failure in step 1 changes nothing. */
#pragma once

/* The whole state of the command (hold.h). The heir fills it as if it had acquired the lock itself. */
struct hold;

/* Returns in two processes, like fork(2). The parent gets its exit status. The heir gets HOLD_ACQUIRED, and goes on as
 * the holder, or an exit status if it has failed. */
int hold_inherit(struct hold *hold);
