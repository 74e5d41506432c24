/* bookmark.h - decides when the alarm tells of the unplanned moves and restarts of a service (ADD-ONS.md V53, V54).
 *
 * Such an event is over when it is told, so it is no problem, and has no second message. A "bookmark" remembers up to
 * which entry of the log a program has told the events of a service. It is the state of a lock without a lease:
 *
 *     dlock/alarm/mail/events/app     index=4711 sent=1800000000000 messages=2 causes=4096
 *
 * Messages with less than a day between them form a "series". If a service keeps failing in the same way, its events
 * wait for longer and longer, and then come together. Nothing here sends a request. */
#pragma once

#include "report/service_events.h"

#define BOOKMARK_FOLDER "/events/"

/* All zero: nothing was told. */
struct bookmark {
        uint64_t index; /* the end of the last event that was told */
        uint64_t sent_wall_ms;
        uint64_t messages; /* of the present series */
        unsigned causes;   /* that the series has told, as bits */
};

/* Returns a phrase. */
const char *bookmark_format(const struct bookmark *bookmark);
/* Accepts any text. */
struct bookmark bookmark_parse(const char *text);

/* Returns true if the alarm has yet to tell of this event. */
bool bookmark_lacks(const struct bookmark *bookmark, const struct service_event *event, uint64_t now_wall_ms);
/* Returns true if these events, which the bookmark lacks, need a message now. has_told_problem says that people know
 * already that the service fails. */
bool bookmark_is_due(const struct bookmark *bookmark, const struct service_events *untold, bool has_told_problem,
                     uint64_t now_wall_ms);
/* Returns the bookmark after a message about them. There must be one. */
struct bookmark bookmark_advance(const struct bookmark *bookmark, const struct service_events *untold,
                                 uint64_t now_wall_ms);
/* Returns true if it can be deleted, because its events are too old to be told again. */
bool bookmark_is_obsolete(const struct bookmark *bookmark, uint64_t now_wall_ms);
