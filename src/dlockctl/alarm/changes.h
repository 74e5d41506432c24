/* changes.h - the difference between the list of problems and what a program has told, and the message about it.
 *
 * It reads no file and sends no request. */
#pragma once

#include "report/problems.h"

/* A message names at most this many problems of root, and as many of other users. */
#define MESSAGE_NAMED_MAX 20
/* A longer line is cut, because the kernel passes no variable of more than 128 KiB to a program. */
#define MESSAGE_LINE_BYTES 1400

/* A problem whose beginning was told, and whose end was not. The texts are phrases. */
struct told {
        enum problem_topic topic;
        const char *subject;
        const char *report; /* as in struct problem, but it may be cut or empty */
        bool is_of_user;
        bool is_from_elsewhere; /* another host has told it */
        uint64_t wall_ms;       /* when it was first told */

        /* The hold that remembers it. */
        const char *lock, *owner;
        uint64_t token;
};

struct told_list {
        struct told *all;
        size_t count, capacity;
};

/* In the order of a message. */
enum change_kind { CHANGE_BEGAN, CHANGE_OVER, CHANGE_GONE, CHANGE_PAUSED, CHANGE_LASTS, CHANGE_KINDS };

struct change {
        enum change_kind kind;
        bool is_of_user;
        const struct problem *problem; /* BEGAN, LASTS */
        const struct told *told;       /* OVER, GONE, PAUSED */
};

struct changes {
        const struct problems *problems;
        const char *program; /* that will send the message; NULL: not known */
        struct told_list told;
        struct change *items;
        size_t count, capacity;
        size_t counts[CHANGE_KINDS];
        bool needs_message; /* look.c sets it: there is a change, or a reminder is due */
};

struct message {
        const char *subject, *text; /* phrases */
};

#define NO_OUTAGE TOPICS

/* Fills in the items from changes->problems and changes->told. With the outage TOPIC_MAJORITY or TOPIC_READING, it
 * looks only at that topic. With NO_OUTAGE, it looks at all others. */
void changes_find(struct changes *changes, enum problem_topic outage);
/* A problem has begun or ended. */
bool changes_exist(const struct changes *changes);
/* The time from a message to its reminder. told_for_ms: for how long its newest problem had been told by then. */
uint64_t changes_reminder_ms(uint64_t told_for_ms);
/* There must be an item. Without a change, the message is a reminder. host: the sender. */
struct message changes_write(const struct changes *changes, const char *host);
void changes_done(struct changes *changes);
#define _cleanup_changes_ _cleanup_(changes_done)
