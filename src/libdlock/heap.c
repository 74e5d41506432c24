/* heap.c - a binary heap in an array. The children of item i are 2i + 1 and 2i + 2. Each item knows its index, so it
 * can be moved or removed without a search. */
#include "libdlock/heap.h"

#include <stdlib.h>

static void place_item(struct heap *heap, struct heap_item *item, size_t index)
{
        heap->items[index] = item;
        item->index = index;
}

bool heap_reserve(struct heap *heap)
{
        size_t capacity = 2 * heap->capacity + 1;

        if (heap->count < heap->capacity)
                return true;
        struct heap_item **items = reallocarray(heap->items, capacity, sizeof(struct heap_item *));
        if (!items)
                return false;
        heap->items = items;
        heap->capacity = capacity;
        return true;
}

void heap_add(struct heap *heap, struct heap_item *item)
{
        item->key = UINT64_MAX;
        place_item(heap, item, heap->count++);
}

void heap_set_key(struct heap *heap, struct heap_item *item, uint64_t key)
{
        size_t index = item->index;

        /* Find the item's new place. The first loop moves up while the parent has a higher key. The second loop moves
         * down while a child has a lower key. */
        for (; index > 0 && heap->items[(index - 1) / 2]->key > key; index = (index - 1) / 2)
                place_item(heap, heap->items[(index - 1) / 2], index);
        for (size_t child = 2 * index + 1; child < heap->count; child = 2 * index + 1) {
                if (child + 1 < heap->count && heap->items[child + 1]->key < heap->items[child]->key)
                        child++;
                if (heap->items[child]->key >= key)
                        break;
                place_item(heap, heap->items[child], index);
                index = child;
        }
        item->key = key;
        place_item(heap, item, index);
}

void heap_remove(struct heap *heap, const struct heap_item *item)
{
        struct heap_item *last = heap->items[--heap->count];

        if (last == item)
                return;
        /* Put the last item into the gap, and let heap_set_key move it to its right place. */
        last->index = item->index;
        heap_set_key(heap, last, last->key);
}

uint64_t heap_lowest_key(const struct heap *heap)
{
        return heap->count > 0 ? heap->items[0]->key : UINT64_MAX;
}

void heap_done(struct heap *heap)
{
        free(heap->items);
        *heap = (struct heap){ 0 };
}
