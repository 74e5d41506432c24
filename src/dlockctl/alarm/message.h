/* message.h - writes the message of the alarm about the problems that have begun or ended. For example:
 *
 *     Subject: backup failed on web2: status 3 (and 1 more change)
 *
 *     New: backup failed on web2: status 3
 *       Since: 2027-03-28 04:00 CEST
 *       Next step: dlockctl jobs backup
 *     Over: service app runs again
 *
 * changes.h supplies the items. One that BEGAN or LASTS has its present "problem", which brings its own sentence. One
 * that is OVER, GONE or PAUSED has only "told", the topic and the subject that an earlier message has announced. */
#pragma once

#include "changes.h"

/* A message names at most this many problems of root, and as many of other users. */
#define MESSAGE_NAMED_MAX 20
/* A longer line is cut, because the kernel passes no variable of more than 128 KiB to a program. */
#define MESSAGE_LINE_BYTES 1400

/* The texts live until the caller's PHRASE_SCOPE ends. */
struct message {
        const char *subject, *text;
};

struct event_news;

/* There must be an item. If all items only last, the message is a reminder. "host" is the name of the sender. */
struct message message_write(const struct changes *changes, const char *host);
/* The same with moves and restarts (events.h). If they are due, there need be no item. */
struct message message_write_with_events(const struct changes *changes, const struct event_news *events,
                                         const char *host);
/* "2027-03-28 04:00 CEST" */
const char *message_write_time(uint64_t wall_ms);
