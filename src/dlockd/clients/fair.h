/* fair.h - a queue that serves users round-robin.
 *
 * Each user has a lane, which is a list of that user's items in order. The queue is a list of lanes. fair_take takes
 * the first item of the first lane, and moves that lane to the end. So at most one item of each other user is served
 * before a user's first item. Nothing is allocated here, and a zeroed lane or item is valid. */
#pragma once

#include <stddef.h>
#include <sys/queue.h>

struct fair_lane;

struct fair_item {
        TAILQ_ENTRY(fair_item) link;
        struct fair_lane *lane; /* NULL: it is not queued */
};

/* Like container_of: returns a pointer to the struct that contains the item. The parameter "type" is the type of that
 * struct, and the parameter "member" is the name of its struct fair_item. */
#define FAIR_OWNER(item, type, member) ((type *)(void *)((char *)(item) - offsetof(type, member)))

/* The lanes that have items. Initialize it with TAILQ_INIT. */
TAILQ_HEAD(fair_queue, fair_lane);

struct fair_lane {
        TAILQ_ENTRY(fair_lane) link;
        TAILQ_HEAD(, fair_item) items;
        struct fair_queue *queue;
};

/* Appends the item to the lane, and the lane to the queue if it is not there yet. An item that is queued already keeps
 * its place. */
void fair_add(struct fair_queue *queue, struct fair_lane *lane, struct fair_item *item);
/* Does nothing if the item is not queued. */
void fair_remove(struct fair_item *item);
/* Removes the next item from the queue, and returns it. Returns NULL if the queue is empty. */
struct fair_item *fair_take(struct fair_queue *queue);
