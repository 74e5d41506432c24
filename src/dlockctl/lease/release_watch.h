/* release_watch.h - tells the keeper of "dlockctl lock --hold-for PID" who has released its locks.
 *
 * The cluster reports each release, but cannot tell the scripts of one user apart. So if the script PID itself calls
 * "dlockctl unlock", that command first sends a notice to a socket of the keeper (unlock_notice.h). A release without
 * a notice comes from somebody else, and the script must be stopped (ADD-ONS.md T16). */
#pragma once

#include "script_work.h"
#include "terms.h"

struct watched_lock {
        const char *name;
        struct dlock_watch *watch; /* until the release */
        enum {
                WATCHED_HELD,
                WATCHED_ANNOUNCED, /* the script has said that it releases the lock */
                WATCHED_RELEASED_BY_SCRIPT,
                WATCHED_RELEASED_BY_OTHER,
        } state;
};

/* The caller sets the first three fields, and zeroes the others. The end of the process frees them. */
struct release_watch {
        uint64_t token;           /* of the grant */
        int notice_fd;            /* -1: there is no socket, so each release comes from somebody else */
        struct script_work *work; /* decides whether the script may release yet */
        struct watched_lock locks[DLOCK_LOCKS_MAX];
        size_t lock_count;
};

enum releases {
        RELEASES_PENDING, /* the script still has at least one lock, and has lost none */
        RELEASES_ALL_BY_SCRIPT,
        RELEASES_SOME_BY_OTHER,
};

/* Begins to watch the lock first_lock, and the extra locks of the terms. Returns false if that fails. */
bool release_watch_begin(struct release_watch *watch, struct dlock *dlock, const struct terms *terms,
                         const char *first_lock);
/* Call it when notice_fd is readable. It answers the questions of unlock, and does not wait. */
void release_watch_read_notices(struct release_watch *watch);
/* Takes the releases that the cluster has reported. It stops waiting for more after a silence of patience_ms. */
enum releases release_watch_check(struct release_watch *watch, uint32_t patience_ms);
