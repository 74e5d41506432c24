/* changes.h - compares the present problems with those that were announced.
 *
 * An alarm program, such as mail, announces each problem twice: when it begins, and when it ends. In between, the
 * problem is called "told". It is announced again only if it gets worse (report/harms.h).
 *
 * The caller supplies both lists, so nothing here reads a file or sends a request. */
#pragma once

#include "report/problems.h"

/* An earlier message has announced this problem, and none has announced its end yet. The texts are phrases. */
struct told {
        enum problem_topic topic;
        const char *subject;
        const char *report; /* as in struct problem, but it may be cut or empty */
        bool is_of_user;
        bool is_from_elsewhere; /* another host has announced it */
        uint64_t wall_ms;       /* when it was announced */
        unsigned harms;         /* that people know of */
        bool has_harms;         /* false: none were recorded, as in an old database */

        /* The cluster stores each told problem as a held lock (told.c). These fields are needed to release it. */
        const char *lock, *owner;
        uint64_t token;
};

struct told_list {
        struct told *all;
        size_t count, capacity;
        /* The records of bookmark.h. The subject is a service, and the report is the text of the bookmark. */
        struct told *bookmarks;
        size_t bookmark_count, bookmark_capacity;
};

/* A message lists its items in this order:
 *
 *     BEGAN    The problem is new, or has a new harm.
 *     OVER     The problem has ended: its subject, such as a job or a node, was seen to be well.
 *     GONE     Its subject was removed or is no longer monitored, so nobody saw it recover.
 *     PAUSED   Its subject is a job or a service, which somebody has paused.
 *     LASTS    The problem is told, and still present. This is no news, but each message repeats it. */
enum change_kind { CHANGE_BEGAN, CHANGE_OVER, CHANGE_GONE, CHANGE_PAUSED, CHANGE_LASTS, CHANGE_KINDS };

struct change {
        enum change_kind kind;
        bool is_of_user;
        const struct problem *problem; /* BEGAN, LASTS */
        const struct told *told;       /* NULL: the problem was not told before */
        unsigned harms;                /* BEGAN, LASTS: what people know of after this look */
};

struct changes {
        /* The caller sets these. */
        const struct problems *problems;
        const char *program; /* the alarm program that will send the message; NULL: not known */
        struct told_list told;

        /* These are the result of the comparison. */
        struct change *items;
        size_t count, capacity;
        size_t counts[CHANGE_KINDS];
};

/* Fills in the items for all problems except the two outages, which get messages of their own. An outage means that the
 * majority is lost (TOPIC_MAJORITY), or that the node of this host does not answer (TOPIC_READING). */
void changes_find(struct changes *changes);
/* Adds at most one item, for the outage that has the topic and subject of key. present is its entry in the list of
 * problems, or NULL. is_told takes the place of changes->told, which must be empty. */
void changes_find_outage(struct changes *changes, const struct told *key, const struct problem *present, bool is_told);
/* Returns true if a problem has begun or ended. */
bool changes_exist(const struct changes *changes);
/* Returns true if the item is a told problem whose record needs other harms. That can be so without a message. */
bool change_outdates_record(const struct change *item);
/* A told problem that is neither listed nor over is no change, but some of its harms may have ended. Returns the
 * others. For any other told problem, it returns all. */
unsigned changes_find_remaining_harms(const struct changes *changes, const struct told *told);
/* Returns true if each told problem is over, and there is no other to tell of. */
bool changes_leave_no_problem(const struct changes *changes);
/* Returns the time from a message to its reminder. told_for_ms is the time from the announcement of the newest problem
 * to that message. So reminders become rarer while nothing new happens. */
uint64_t changes_reminder_ms(uint64_t told_for_ms);
/* Frees the items and the array of told problems. The list of present problems stays the caller's. */
void changes_done(struct changes *changes);
#define _cleanup_changes_ _cleanup_(changes_done)
