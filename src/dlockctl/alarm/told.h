/* told.h - remembers the problems that an alarm program has announced ("told"), so that no host announces them again.
 *
 * Each program has a lock, which a host holds while it sends a message. The told problems are locks below that name.
 * They have no lease, so they stay held until the end of the problem is announced:
 *
 *     dlock/alarm/mail              the lock of the program "mail" (program_lock)
 *     dlock/alarm/mail/job/backup   a told problem: the folder "job/" gives its topic, and "backup" is its subject
 *
 * The note of such a lock has the subject too. told_state.h describes its state. */
#pragma once

#include "changes.h"
#include "dlockctl/tool.h"

/* Returns true if the harms of a told problem have changed, so that told_write() has work even without a message. */
bool told_is_outdated(const struct changes *changes);

/* These functions return EXIT_YES, or another exit status after they have printed the failure. */

/* Appends the told problems to the list. On the way, it breaks those locks that an untrusted host may hold. The caller
 * frees both arrays, also after a failure. The texts live until its PHRASE_SCOPE ends. */
int told_clean_and_read(const struct tool *tool, const char *program_lock, const struct members *members,
                        struct told_list *list);
/* Makes the cluster remember the problems that began and their present harms, and forget those that ended. */
int told_write(const struct tool *tool, const char *program_lock, const struct changes *changes);
int told_replace_state(const struct tool *tool, const struct told *told, const char *state);
int told_forget(const struct tool *tool, const struct told *told);
int told_forget_all(const struct tool *tool, const char *program_lock);
