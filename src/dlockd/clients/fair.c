/* fair.c - a queue that serves users round-robin. Each user has a "lane" with that user's items. See fair.h. */
#include "dlockd/clients/fair.h"

void fair_add(struct fair_queue *queue, struct fair_lane *lane, struct fair_item *item)
{
        if (item->lane)
                return;
        /* An empty lane is in no queue. It may also be merely zeroed, so its list is initialized here. */
        if (TAILQ_EMPTY(&lane->items)) {
                TAILQ_INIT(&lane->items);
                TAILQ_INSERT_TAIL(queue, lane, link);
                lane->queue = queue;
        }
        TAILQ_INSERT_TAIL(&lane->items, item, link);
        item->lane = lane;
}

void fair_remove(struct fair_item *item)
{
        struct fair_lane *lane = item->lane;

        if (!lane)
                return;
        TAILQ_REMOVE(&lane->items, item, link);
        item->lane = NULL;
        if (TAILQ_EMPTY(&lane->items))
                TAILQ_REMOVE(lane->queue, lane, link);
}

struct fair_item *fair_take(struct fair_queue *queue)
{
        struct fair_lane *lane = TAILQ_FIRST(queue);

        if (!lane)
                return NULL;
        TAILQ_REMOVE(queue, lane, link);
        TAILQ_INSERT_TAIL(queue, lane, link);
        struct fair_item *item = TAILQ_FIRST(&lane->items);
        fair_remove(item);
        return item;
}
