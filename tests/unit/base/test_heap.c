/* The heap that orders the holds of the client library. */
#include "base/cleanup.h"
#include "libdlock/heap.h"
#include "unit/suite.h"

#define ITEMS 61

/* T15 */
TEST(lowest_key_is_first_after_any_change)
{
        struct heap_item items[ITEMS];
        bool is_in[ITEMS] = { false };
        struct heap heap = { 0 };
        uint64_t dice = 1;

        for (int step = 0; step < 5000; step++) {
                uint64_t lowest = UINT64_MAX;
                size_t i = (size_t)(dice % ITEMS);

                dice = dice * 48271 % INT32_MAX;
                if (!is_in[i]) {
                        ck_assert(heap_reserve(&heap));
                        heap_add(&heap, &items[i]);
                }
                is_in[i] = dice % 3 != 0;
                if (is_in[i])
                        heap_set_key(&heap, &items[i], dice % 500);
                else
                        heap_remove(&heap, &items[i]);
                for (i = 0; i < ITEMS; i++)
                        if (is_in[i])
                                lowest = MIN(lowest, items[i].key);
                ck_assert_uint_eq(heap_lowest_key(&heap), lowest);
        }
        heap_done(&heap);
}
