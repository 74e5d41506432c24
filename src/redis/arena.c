#include "redis/arena.h"

#include <assert.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "redis/limits.h"

#define ALIGNMENT alignof(max_align_t)

static alignas(ALIGNMENT) char buffer[REDIS_SCRIPT_IMAGE_BYTES_MAX];

struct arena_image {
        struct arena arena;
        void *root;
        char buffer[];
};

static void *new_block(struct arena *arena, size_t size)
{
        const size_t aligned = (size + ALIGNMENT - 1) & ~(ALIGNMENT - 1);

        if (aligned <= sizeof(buffer) - arena->buffer_bytes) {
                void *block = buffer + arena->buffer_bytes;

                arena->buffer_bytes += aligned;
                return block;
        }

        void *block = malloc(size);
        if (block)
                arena->heap_blocks++;
        return block;
}

static void free_block(struct arena *arena, void *block)
{
        const bool is_in_buffer = (uintptr_t)block - (uintptr_t)buffer < sizeof(buffer);

        if (!block || is_in_buffer)
                return;

        free(block);
        arena->heap_blocks--;
}

void *arena_reallocate(struct arena *arena, void *old, size_t old_size, size_t size)
{
        const size_t other_bytes = arena->live_bytes - (old ? old_size : 0);
        void *block = NULL;

        if (size > 0) {
                if (size > REDIS_SCRIPT_MEMORY_BYTES_MAX - other_bytes)
                        return NULL;

                block = new_block(arena, size);
                if (!block)
                        return NULL;
                if (old)
                        memcpy(block, old, MIN(old_size, size));
        }

        free_block(arena, old);
        arena->live_bytes = other_bytes + size;
        return block;
}

struct arena_image *arena_save(const struct arena *arena, void *root)
{
        assert(arena->heap_blocks == 0);

        struct arena_image *image = alloc_zeroed(1, sizeof(*image) + arena->buffer_bytes);
        image->arena = *arena;
        image->root = root;
        memcpy(image->buffer, buffer, arena->buffer_bytes);
        return image;
}

void *arena_restore(struct arena *arena, const struct arena_image *image)
{
        *arena = image->arena;
        memcpy(buffer, image->buffer, arena->buffer_bytes);
        return image->root;
}
