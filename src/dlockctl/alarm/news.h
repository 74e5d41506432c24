/* news.h - finds out whether an alarm program, such as mail, has a message to send.
 *
 * The cluster remembers which problems the program has announced ("told"). A message is due if a problem has begun or
 * ended since then. If the told problems only last, a reminder is due from time to time.
 *
 * Each int is an exit status: EXIT_YES, or another one after the failure was printed. */
#pragma once

#include "changes.h"
#include "dlockctl/tool.h"
#include "events.h"
#include "problem_cache.h"

struct sender {
        const struct tool *tool;
        const char *program;
        const char *lock;            /* of the program. The job of this name records its messages */
        struct problem_cache *cache; /* has the present problems */
};

/* It begins as all zero. The caller ends it with news_done, also after a failure. */
struct news {
        struct changes changes; /* points into the cache */
        struct event_news events;
        bool is_due;
};

/* Compares the cached problems with the told ones. As told.h describes, that breaks the holds of untrusted hosts. */
int news_find(const struct sender *sender, struct news *news);
/* The same, but it reads the problems anew, and waits up to 35 s to rule out a false alarm. */
int news_find_confirmed(const struct sender *sender, struct news *news);
/* Call this after either of the two. It adds the moves and restarts, which may make a message due. */
void news_add_events(const struct sender *sender, struct news *news);
void news_done(struct news *news);
