/* heap.h - a binary heap, in which the item with the lowest key is first.
 *
 * The caller embeds a struct heap_item in its own struct. The heap stores only pointers to these items. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct heap_item {
        uint64_t key;
        size_t index; /* the item's position in the array items[] of its heap */
};

/* A zeroed struct is an empty heap. */
struct heap {
        struct heap_item **items;
        size_t count, capacity;
};

/* Makes room for one heap_add. Returns false if there is no memory. */
bool heap_reserve(struct heap *heap);
/* Adds the item with the key UINT64_MAX. Call heap_reserve first, and heap_set_key to give the item its real key. */
void heap_add(struct heap *heap, struct heap_item *item);
void heap_set_key(struct heap *heap, struct heap_item *item, uint64_t key);
void heap_remove(struct heap *heap, const struct heap_item *item);
/* Returns UINT64_MAX if the heap is empty. */
uint64_t heap_lowest_key(const struct heap *heap);
/* Frees the array of pointers, but not the items. */
void heap_done(struct heap *heap);
