/* rules.h - serves the requests of clients that concern rules. A rule says which users may acquire which locks.
 *
 * Rules name users, but the kernel gives only a uid, and finding the name takes time. A request that lacks a name is
 * therefore "parked" at the name desk (name_desk.h), which calls it again until it is answered.
 *
 * A struct waiting is a request without an answer yet. dispatch_finish and dispatch_forget unpark it and free it, and
 * so does each function named finish_. The "replica" is this node's copy of the locks and rules. */
#pragma once

#include "dlockd/daemon.h"
#include "wire/wire.h"

struct waiting;

/* RULES: writes all rules, or only the rule for the lock that the request names. */
void rules_write(const struct daemon *daemon, const struct wire_request *request, struct bytes *text);

/* Call it when the replica needs the user's name to apply a rule to a request for a lock. It passes the name on, now or
 * later. The replica then answers the request. */
void rules_name_user(struct waiting *waiting);

/* TEST_RULE: would the rules let this client acquire a lock? Answers and frees the request, now or later. */
void rules_test(struct waiting *waiting);

/* USER_NAME: what is the name of a user such as "uid:1000@web1"? Answers and frees the request, now or later. */
void rules_begin_naming(struct waiting *waiting);

/* PREVIEW: whom would a changed rule refuse (preview.h)? Call these in order. rules_read_log asks the store for a page
 * of the log. rules_take_log gets that page, and asks for the next one. After a failure it gets NULL, and asks for no
 * further page. When it needs no more pages, it answers and frees the request, now or later. */
void rules_prepare_preview(struct waiting *waiting, const struct wire_request *request);
void rules_read_log(const struct waiting *waiting);
void rules_take_log(struct waiting *waiting, const struct store_event *event);
