/* user_text_lookup.h - finds the name "ann" of the user "uid:1000" on the host web1.
 *
 * The cluster records only uids, and a uid can mean another user on each host. So the name of a user of another host
 * takes a request to a node, a "lookup". Names are only a convenience: after any failure, the uid is shown.
 *
 * A lookup happens while a command prints an answer, and a new request on the command's handle would free that
 * answer. So each lookup normally opens a handle of its own. Through ssh, that costs a login. To avoid it, a command
 * can lend its handle to the lookups. */
#pragma once

#include "base/cleanup.h"
#include "tool.h"

#define USER_TEXT_SIZE 160

/* Turns lookups on. They go to the same servers as the requests of this tool, which must stay valid. */
void user_text_ask_servers(const struct tool *tool);

/* Returns the name, or the user unchanged if none is found. The name is valid until the next call. */
const char *user_text_name(const char *user, const char *host);

/* Lends the command's handle to the lookups until the end of the block. The handle's last answer is set aside until
 * then, so that they do not free it. Only the macro calls the two functions. */
#define USER_TEXT_LEND(dlock) \
        _cleanup_(user_text_end_loan) _unused_ struct dlock_answer *answer_of_loan = user_text_begin_loan(dlock)
struct dlock_answer *user_text_begin_loan(struct dlock *dlock);
void user_text_end_loan(struct dlock_answer **kept);

/* Returns the lent handle, or else a new one, with a short timeout. Returns NULL if lookups are off, or on failure. */
struct dlock *user_text_open_handle(void);
/* Frees a new handle. A lent one stays open, and gets the command's timeout back. */
void user_text_close_handle(struct dlock *dlock);
