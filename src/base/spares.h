/* spares.h - keeps freed objects for reuse.
 *
 * A leader allocates and frees several objects for each request, a whole batch at a time. malloc(3) is quick for only
 * seven objects of a size. */
#pragma once

#include <stddef.h>

/* All zeroes: empty. Only one thread may use it. */
struct spares {
        struct spare *first;
        size_t count;
};

/* Returns zeroed memory, never NULL. The caller passes it to spares_put() or free(3). */
void *spares_take(struct spares *spares, size_t size) __attribute__((returns_nonnull));
void spares_put(struct spares *spares, void *object);
/* Frees all objects that are kept. */
void spares_clear(struct spares *spares);
