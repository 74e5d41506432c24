/* waiting.h - tells people why a request is not answered yet: who holds the lock, or what is wrong with the cluster.
 *
 * A person at a terminal is told after a second, and again when the reason changes. Scripts and services are told only of a cluster that grants no
 * locks for a while. */
#pragma once

#include "dlockctl/tool.h"

struct waiting {
        const struct tool *tool;
        struct dlock *dlock;
        const char *lock;                    /* the first, of several */
        uint64_t id;                         /* of the request */
        bool acquires;                       /* else its holder is no reason */
        size_t looked_at;                    /* which of the locks */
        uint64_t look_ms;                    /* when a node is asked next; UINT64_MAX: never */
        char told[1024];                     /* the last reason */
};

/* Somebody at a terminal reads standard error, and did not ask for silence. */
bool waiting_is_watched(const struct tool *tool);
/* Why no lock is granted now, whoever holds it, as an answer to SHOW tells it; NULL: it tells nothing of that. */
const char *waiting_find_trouble(const struct dlock_answer *answer);

/* After a refusal: names the holder to a person at a terminal. The id of its client, which the answer has, says little to people. */
void waiting_tell_holder(const struct tool *tool, const char *lock);

/* Notes the reason. False: it is the last one, which people know. */
bool waiting_is_news(struct waiting *waiting, const char *text);

/* waiting: all zero before the first request. What was told is not told again for the next one. */
void waiting_begin(struct waiting *waiting, const struct tool *tool, struct dlock *dlock, const char *lock, int64_t id, bool acquires);
/* For each answer that the handle has. True: it is that of the request. */
bool waiting_take(struct waiting *waiting, const struct dlock_answer *answer);
/* After these. Returns the timeout for poll(2). */
int waiting_go_on(struct waiting *waiting);

/* As dlock_ask, for requests that wait for no holder, only for the cluster. */
int waiting_ask(const struct tool *tool, const struct dlock_request *request, struct dlock_answer *ret_answer);
