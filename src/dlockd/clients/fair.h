/* fair.h - a queue that serves users round-robin.
 *
 * Each user has a lane. Items of a lane leave in order, and a lane goes to the end of the queue after each item. So an
 * item waits for one item of every other user. Nothing is allocated here, and a zeroed lane or item is valid. */
#pragma once

#include <stddef.h>
#include <sys/queue.h>

struct fair_lane;

struct fair_item {
        TAILQ_ENTRY(fair_item) link;
        struct fair_lane *lane; /* NULL: it is not queued */
};

/* The struct that has the item as this member. */
#define FAIR_OWNER(item, type, member) ((type *)(void *)((char *)(item)-offsetof(type, member)))

/* The lanes that have items. Initialize it with TAILQ_INIT. */
TAILQ_HEAD(fair_queue, fair_lane);

struct fair_lane {
        TAILQ_ENTRY(fair_lane) link;
        TAILQ_HEAD(, fair_item) items;
        struct fair_queue *queue;
};

/* An item that is queued already keeps its place. */
void fair_add(struct fair_queue *queue, struct fair_lane *lane, struct fair_item *item);
/* Accepts an item that is not queued. */
void fair_remove(struct fair_item *item);
/* Removes the next item. NULL: the queue is empty. */
struct fair_item *fair_take(struct fair_queue *queue);
