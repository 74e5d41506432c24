/* holder.h - the holder of a lock, for people. The answer to a check or a release has only its client id. */
#pragma once

#include "dlockctl/tool.h"

/* Asks for the hold that an answer names. NULL: it has ended, or the node is slow. This invalidates the answer, unless
 * that is a copy. The row is valid until the next request. */
const struct dlock_row *holder_find(const struct tool *tool, const struct dlock_answer *answer);
/* "root@web1 as alice", as a phrase. hold may be NULL. "": nothing is known that helps a person. */
const char *holder_name(const struct dlock_row *hold, const char *client);
/* Prints "LOCK: VERDICT by root@web1 for 4 s, token 9: NOTE" for a terminal. hold may be NULL. */
void holder_print(const struct tool *tool, const struct dlock_answer *answer, const struct dlock_row *hold,
                  const char *verdict);
