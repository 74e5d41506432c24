/* arena.h - the memory of a script, which has a limit, and can be saved and restored as a whole.
 *
 * Blocks come from one static buffer, and from the heap when that is used up. So only one arena may be in use at a
 * time. The buffer never moves. A copy of it, an "image", therefore has valid pointers again when it is copied back. */
#pragma once

#include <stddef.h>

/* A zeroed arena is empty. Only the blocks on the heap need to be freed. */
struct arena {
        size_t live_bytes;   /* of all blocks that are not freed */
        size_t buffer_bytes; /* only grows, because the buffer does not reuse freed blocks */
        size_t heap_blocks;
};

struct arena_image;

/* Works as realloc(3) does. A size of 0 frees the block. Returns NULL above REDIS_SCRIPT_MEMORY_BYTES_MAX. */
void *arena_reallocate(struct arena *arena, void *old, size_t old_size, size_t size);

/* The arena must have no blocks on the heap. "root" is any pointer into it. The caller frees the image with free(3). */
struct arena_image *arena_save(const struct arena *arena, void *root);
/* Returns the root that was saved. */
void *arena_restore(struct arena *arena, const struct arena_image *image);
