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
 * The node grants a lock before "dlockctl lock" can write the token down. So it first writes down the pid that its
 * request names. The node shows that pid with the hold, which tells whose hold it is in the meantime.
 *
 * The callers end at the leader of the session, and below an interactive shell. The commands of one start of a systemd
 * unit count as one script. */
#pragma once

#include "dlockctl/tool.h"

#define OWN_HOLDS_PID_UNKNOWN 0

enum own_holds_verdict {
        OWN_HOLDS_USABLE, /* the calling script may take the hold for its own */
        OWN_HOLDS_OF_OTHER_SCRIPT,
        OWN_HOLDS_DEPENDS_ON_PID, /* the pid is unknown, and another script has a request without an answer */
};

/* These write down that the calling script asks for this lock, and what it was told. If dlockctl is killed between
 * them, or the outcome is unknown, the script may have a hold whose token it has never seen. It can still release that.
 * If nothing can be written, later commands treat the script like one that has never asked. */
void own_holds_remember_request(const struct tool *tool, const char *lock, uint32_t pid);
void own_holds_remember_answer(const struct tool *tool, const char *lock, const struct dlock_answer *answer);
bool own_holds_has_asked(const struct tool *tool, const char *lock);
/* Takes a hold of this client. The pid is that of its row: the answer to a check has none (ADD-ONS.md T32). */
enum own_holds_verdict own_holds_judge(const struct tool *tool, const char *lock, uint64_t token, uint32_t pid);
