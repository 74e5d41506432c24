#include "base/spares.h"

#include <assert.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"

/* AddressSanitizer finds a use after free only if the object was freed. */
#ifdef __SANITIZE_ADDRESS__
#define SPARES_MAX 0
#else
#define SPARES_MAX 1024
#endif

struct spare {
        struct spare *next;
};

static struct spare *take_first(struct spares *spares)
{
        struct spare *spare = spares->first;

        if (spare) {
                spares->first = spare->next;
                spares->count--;
        }
        return spare;
}

void *spares_take(struct spares *spares, size_t size)
{
        struct spare *spare = take_first(spares);

        assert(size >= sizeof(*spare));
        if (spare && malloc_usable_size(spare) >= size)
                return memset(spare, 0, size);
        free(spare);
        return alloc_zeroed(1, size);
}

void spares_put(struct spares *spares, void *object)
{
        struct spare *spare = object;

        if (spares->count == SPARES_MAX) {
                free(object);
                return;
        }
        spare->next = spares->first;
        spares->first = spare;
        spares->count++;
}

void spares_clear(struct spares *spares)
{
        while (spares->first)
                free(take_first(spares));
}
