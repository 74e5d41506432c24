/* news.h - what this node tells the others of its leader and its links, and what it hears of theirs. */
#pragma once

#include "dlockd/daemon.h"

/* The news of all linked members whose word counts (K4). Valid until the next event. */
struct hearsay {
        const struct peer_news *news[LIMIT_MEMBERS];
        size_t count;
};

void hearsay_collect(const struct daemon *daemon, struct hearsay *ret_hearsay);
/* Another member follows this node, or is this node and leads. */
bool hearsay_leads(const struct hearsay *hearsay, uint64_t node);
/* Another member is linked with this node. */
bool hearsay_is_linked(const struct hearsay *hearsay, uint64_t node);
/* Where another member has found this node, if that is not at the known address, which may be NULL. NULL: nowhere. */
const char *hearsay_address(const struct hearsay *hearsay, uint64_t node, const char *known);

/* Tells the linked members what has changed. True: something has. */
bool daemon_tell_news(struct daemon *daemon, const struct hearsay *hearsay);
