/* break.h - dlockctl break: an operator takes a lock away from its holder.
 *
 * A "hold" is one client's possession of a lock, and has a unique token. A break names that token, so it cannot hit a
 * later holder. A hold without a lease ends at once. But the holder of a lease may trust it until it expires, so a
 * break only keeps that lease from being renewed. A "lock-delay" may follow, in which nobody gets the lock.
 *
 * Say that a lease has 20 s left, and a lock-delay of 5 s. The lock is then free in 25 s, or with --now in 5 s.
 *
 * "dlockctl show" uses these two functions too. */
#pragma once

#include "dlockctl/tool.h"

/* A broken lease still holds its lock. Prints when that is free: "in 59 min, or earlier if ...". */
void break_print_when(const struct dlock_row *hold);
/* Prints two lines that begin with indent. The second one is the command that ends the hold now. */
void break_print_command(const struct tool *tool, const struct dlock_row *hold, const char *reason, const char *indent);
