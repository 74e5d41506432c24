/* events.h - finds the unplanned moves and restarts that an alarm program has not told yet, and records them as told.
 *
 * bookmark.h has the rules. Each int is an exit status: EXIT_YES, or another one after the failure was printed. */
#pragma once

#include "bookmark.h"
#include "changes.h"
#include "dlockctl/tool.h"

struct untold_events {
        const char *service;
        const struct told *record; /* the lock with the bookmark; nullptr: there is none */
        struct bookmark bookmark;
        struct service_events events; /* at least one */
};

/* It begins as all zero, and points into the changes from which it was found. */
struct event_news {
        struct untold_events *all;
        size_t count, capacity;
        bool is_due; /* otherwise the events wait, but a message about something else takes them along */
};

/* A service whose history cannot be read is left for the next look, so that the problems are still told. */
void event_news_find(const struct tool *tool, const struct changes *changes, struct event_news *news);
void event_news_done(struct event_news *news);

/* Call this after a message with these events was sent. */
int event_news_record(const struct tool *tool, const char *program_lock, const struct event_news *news);
/* Deletes the obsolete bookmarks of services that have no news. */
int event_news_tidy(const struct tool *tool, const struct changes *changes, const struct event_news *news);

/* The sentence about the newest event, and the number of events that the message tells. There must be one. */
const char *event_news_write_subject(const struct event_news *news, size_t *ret_count);
/* Appends the lines of the message. */
void event_news_write_text(const struct event_news *news, char **text);
