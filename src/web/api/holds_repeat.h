/* holds_repeat.h - makes it safe to send a PUT on /v1/locks/NAME twice.
 *
 * A client may lose the answer to a PUT, and send it again. It would then be refused because of its own lock. To avoid
 * that, it gives itself a name in the field "holder". If that name has the locks already, the PUT only renews them.
 *
 * A struct holding is one HTTP request in progress. */
#pragma once

#include "web/api/holding.h"

/* Renews the locks of the request if its holder has them, and otherwise goes on as with a first PUT.
 * It takes over the holding, so the caller must not use it afterwards. */
void holds_renew_or_acquire(struct holding *holding);
