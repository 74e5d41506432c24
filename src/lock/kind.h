/* kind.h - the kinds of change to the lock table. kind.c has one row for each, with its name, level and flags. */
#pragma once

#include <stdbool.h>

/* The number is also the kind of the change's log entry. It is on disk and on the wire, so none is ever reused.
 * "client", "name", "token" and "session" are fields of struct lock_change. */
enum lock_change_kind {
        /* A client id comes into being. The leader has assigned it. */
        LOCK_CHANGE_CLIENT = 4,
        /* The client gets the lock, and the index of the entry is its token. The hold lasts as long as the session.
         * With a time to live, it is a lease, whose own session has the token as its id. */
        LOCK_CHANGE_PREEMPT = 5,
        /* The hold with this token ends. */
        LOCK_CHANGE_RELEASE = 6,
        /* The request with this handle and seq has not happened, and never will. */
        LOCK_CHANGE_CANCEL = 7,
        /* The client gets a session, whose id is the index of the entry. */
        LOCK_CHANGE_OPEN = 8,
        /* The client ends the session. Its holds end too, as far as one entry may free them. */
        LOCK_CHANGE_CLOSE = 9,
        /* The same for a session that nobody has renewed. If it has ended already, more of its holds end. */
        LOCK_CHANGE_EXPIRE = 10,
        /* The client becomes a waiter, whose id is the index of the entry. It waits as long as the session lasts. With
         * a time to live, it has its own session with the same id. */
        LOCK_CHANGE_WAIT = 11,
        /* The waiter whose id is "token" gives up its place, or the lock if it has got it in the meantime. */
        LOCK_CHANGE_LEAVE = 12,
        /* The hold leaves its session, and lasts until it is released. */
        LOCK_CHANGE_KEEP = 13,
        /* The queue of the lock was held up. The waiters that may have the lock now get it. */
        LOCK_CHANGE_GRANT = 14,
        /* The client takes the hold from its owner: at once, or by letting its lease run out. */
        LOCK_CHANGE_BREAK = 15,
        /* An operator ends a session, a waiter or a hold of a user. With a hold goes the period of its grant. */
        LOCK_CHANGE_EVICT = 16,
        /* The grant with this token no longer counts for a period. Its hold stays. */
        LOCK_CHANGE_RESET_PERIOD = 17,
        /* The holder begins its run, which uses up the period. */
        LOCK_CHANGE_BEGIN = 18,
        /* The holder replaces its description. */
        LOCK_CHANGE_NOTE = 19,
        /* 20 is LOCK_RULE_ENTRY. */
        /* The holder replaces its state. The rest of its description stays. */
        LOCK_CHANGE_STATE = 21,
        /* The holder begins the run for a due time. Without a token, the client declares the job. */
        LOCK_CHANGE_DUE = 22,
        /* The job is no longer watched. */
        LOCK_CHANGE_REMOVE_JOB = 23,
        /* The fixed lease ends ttl_ms after this entry. */
        LOCK_CHANGE_EXTEND = 24,
        /* 25 to 27 are LOCK_ROLL_CALL_ENTRY, LOCK_RENEWALS_ENTRY and LOCK_NEEDS_ENTRY. */
};

/* The kind of an entry that sets a rule. Its body is a struct lock_rule, and not a change. */
#define LOCK_RULE_ENTRY 20
/* The kinds of the two entries in roll_call.h. They are no changes either. */
#define LOCK_ROLL_CALL_ENTRY 25
#define LOCK_RENEWALS_ENTRY 26
/* The kind of the entry in needs.h, which needs LEVEL_NEEDS. */
#define LOCK_NEEDS_ENTRY 27

/* A request that becomes no change: the session shall last for its time to live from now on. */
#define LOCK_RENEW ((enum lock_change_kind)64)

/* The functions below take any number. For one that is no kind of change, they return false, NULL or 0. */

bool lock_change_exists(unsigned kind);
/* The word for the kind, in the database and for people. It is as permanent as the number. */
const char *lock_change_word(unsigned kind);
/* The feature level that the cluster needs before a leader may propose such a change. */
unsigned lock_change_level(unsigned kind);

/* A client may ask for it. */
bool lock_change_is_request(unsigned kind);
/* The leader proposes it without a client's request. So it has no request id, and no result is remembered. */
bool lock_change_is_leaders(unsigned kind);
/* It is about one lock, and names it. */
bool lock_change_names(unsigned kind);
/* As a request, it names one hold by its token. */
bool lock_change_names_hold(unsigned kind);
/* Its client wants a lock, at once or in its turn. */
bool lock_change_wants(unsigned kind);
/* It ends a session, if it names one. */
bool lock_change_ends(unsigned kind);
/* It declares, runs or removes a job with a schedule. */
bool lock_change_schedules(unsigned kind);
/* The rules may decide about such a request. For a release or an extension, they do so only if the hold belongs to
 * another client (SAFETY.md X5). */
bool lock_change_is_ruled(unsigned kind);
