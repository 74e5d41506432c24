/* news.h - the difference between the list of problems and what a program has told, and the message about it.
 *
 * It reads no file and sends no request. */
#pragma once

#include "report/problems.h"

/* A message names so many problems of root, and as many of other users. */
#define NEWS_NAMED_MAX 20
#define NEWS_LINE_BYTES 1400
/* The kernel passes no variable of more than 128 KiB to a program. */
#define NEWS_TEXT_BYTES (120 * 1024)

/* A problem whose beginning was told, and whose end was not. */
struct told {
        enum problem_topic topic;
        char subject[DLOCK_NOTE_MAX + 1];
        bool is_of_user;
        bool is_from_elsewhere; /* another host has told it */

        /* The hold that remembers it. */
        char lock[DLOCK_NAME_MAX + 1];
        char owner[DLOCK_CLIENT_MAX + 1];
        uint64_t token;
};

struct told_list {
        struct told *all;
        size_t count, capacity;
};

/* In the order of a message. */
enum news_change { NEWS_BEGAN, NEWS_OVER, NEWS_GONE, NEWS_LASTS, NEWS_CHANGES };

struct news_item {
        enum news_change change;
        bool is_of_user;
        const struct problem *problem; /* BEGAN, LASTS */
        const struct told *told;       /* OVER, GONE */
};

struct news {
        const struct problems *problems;
        struct told_list told;
        struct news_item *items;
        size_t count, capacity;
        size_t counts[NEWS_CHANGES];
};

struct message {
        char subject[NEWS_LINE_BYTES];
        char text[NEWS_TEXT_BYTES];
};

/* Fills in the items from news->problems and news->told. With of_outage it looks only at the majority, and otherwise
 * at all other topics. */
void news_find(struct news *news, bool of_outage);
/* A problem has begun or ended. */
bool news_has_change(const struct news *news);
/* There must be an item. Without a change, the message is a reminder. host: the sender. */
void news_write(const struct news *news, const char *host, struct message *ret_message);
void news_done(struct news *news);
#define _cleanup_news_ _cleanup_(news_done)
