/* own_holds.h - tells the holds of the calling script from those of the same user's other scripts.
 *
 * All scripts of a user on a host are one client, so the cluster cannot tell them apart. If the lease of one has
 * expired and the next has the lock, the name of the lock would lead the first script to the lease of the second.
 *
 * So "dlockctl lock" writes its token down for each process that has called it, from its parent up to the top of the
 * script. A later command asks its own callers, the nearest first. The first that has ever asked for the lock decides:
 * it may name only the holds that it has got. If none has asked, the command may name each hold of its client. That is
 * so for a person, for an ssh command, and for a cron job that cleans up after another one.
 *
 * The callers end at the leader of the session, and below an interactive shell. The commands of one start of a systemd
 * unit count as one script. */
#pragma once

#include "dlockctl/tool.h"

/* These write down that the calling script asks for this lock, and what it was told. If dlockctl is killed between
 * them, or the outcome is unknown, the script may have a hold whose token it has never seen. It can still release that.
 * If nothing can be written, later commands treat the script like one that has never asked. */
void own_holds_remember_request(const struct tool *tool, const char *lock);
void own_holds_remember_answer(const struct tool *tool, const char *lock, const struct dlock_answer *answer);
bool own_holds_has_asked(const struct tool *tool, const char *lock);
/* Takes a hold of this client. Returns true if the calling script must not take it for its own (SAFETY.md T32). */
bool own_holds_is_of_other_script(const struct tool *tool, const char *lock, uint64_t token);
