/* Objects that are kept for reuse. */
#include <malloc.h>
#include <string.h>

#include "base/spares.h"
#include "unit/suite.h"

TEST(an_object_is_zeroed_and_large_enough_whatever_was_kept)
{
        static const size_t sizes[] = { 16, 16, 400, 24, 400, 2000, 8 };
        static const char zeroes[2000];
        struct spares spares = { 0 };

        for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
                void *object = spares_take(&spares, sizes[i]);

                ck_assert_uint_ge(malloc_usable_size(object), sizes[i]);
                ck_assert_mem_eq(object, zeroes, sizes[i]);
                memset(object, 0xff, sizes[i]);
                spares_put(&spares, object);
        }
        spares_clear(&spares);
}

TEST(a_large_batch_leaves_a_limited_number_behind)
{
        static void *objects[5000];
        struct spares spares = { 0 };

        for (size_t i = 0; i < 5000; i++)
                objects[i] = spares_take(&spares, 64);
        for (size_t i = 0; i < 5000; i++)
                spares_put(&spares, objects[i]);
        ck_assert_uint_le(spares.count, 1024);
        spares_clear(&spares);
        ck_assert_uint_eq(spares.count, 0);
        ck_assert_ptr_null(spares.first);
}
