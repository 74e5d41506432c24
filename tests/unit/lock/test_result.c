/* Results that are kept for retries, and how much memory they and held locks take. */
#include <check.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"

#define MANY 20000
#define CLIENT "6f1c2a52-8f5e-4c53-9d0e-2f6f0c1b7a11"

static struct lock_result_view result_of(const struct lock_table *from, struct id128 handle)
{
        struct lock_result_view view;

        ck_assert(lock_table_find_result(from, handle, &view));
        return view;
}

static void expect_texts(const struct lock_table *from, struct id128 handle, const char *client, const char *lock)
{
        struct lock_result_view view = result_of(from, handle);

        ck_assert_str_eq(view.client.text, client);
        ck_assert_uint_eq(view.client.size, strlen(client));
        ck_assert_uint_eq(view.name_size, strlen(lock));
        ck_assert_mem_eq(view.name, lock, view.name_size);
}

FIXTURE(lock_setup, lock_teardown)

/* Also those that look like a UUID. */
TEST_LOOP(result_has_the_client_id_as_it_was_said, 0, 5)
{
        static const char *const ids[] = { "me", CLIENT, "6F1C2A52-8F5E-4C53-9D0E-2F6F0C1B7A11",
                                           "6f1c2a52-8f5e-4c53-9d0e-2f6f0c1b7a1x",
                                           "0123456789012345678901234567890123456789012345678901234567890123" };
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, ids[_i], "job");

        (void)make(request);
        expect_texts(table, request.handle, ids[_i], "job");
        ck_assert_int_eq(decide(request).outcome, LOCK_REPEATED);
        restart();
        expect_texts(table, request.handle, ids[_i], "job");
}

/* The next request of a handle may be about a longer name. On disk there is one row for each handle. */
TEST(handle_has_one_result_whatever_it_is_about)
{
        static const char *const locks[] = { "a", "a/much/longer/name", "b", "b" };
        struct lock_request request = request_of(LOCK_CHANGE_CLIENT, "me", NULL);
        const struct id128 handle = request.handle;
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        (void)make(request); /* its result is replaced before the disk has it */
        for (unsigned i = 0; i < ARRAY_SIZE(locks); i++) {
                unsigned images = 0;

                request = i < 3 ? request_of(LOCK_CHANGE_PREEMPT, "me", locks[i])
                                : release_of("me", locks[i], index_next - 1);
                request.handle = handle;
                request.seq = i + 2;
                (void)make(request);
                expect_texts(table, handle, "me", locks[i]);
                ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_RESULTS), 1);
                while (lock_table_take_image(table, &image))
                        if (image.kind == LOCK_IMAGE_RESULT) {
                                ck_assert(!image.deleted);
                                ck_assert_str_eq(image.label, locks[i]);
                                images++;
                        }
                ck_assert_uint_eq(images, 1);
        }
        bytes_done(&image.body);
}

/* In the order of the handles, against it, and in no order. */
TEST_LOOP(results_are_found_until_they_are_old, 0, 3)
{
        enum { KEPT = LIMIT_REQUEST_KEPT_MS / 10, ALL = KEPT + 5000 };
        struct id128 *handles = calloc(ALL, sizeof(handles[0]));
        struct lock_result_view view;

        srandom(1);
        for (uint32_t i = 0; i < ALL; i++) {
                struct lock_request request = request_of(LOCK_CHANGE_CLIENT, "me", NULL);
                uint32_t number = __builtin_bswap32(_i == 0 ? i : _i == 1 ? ALL - i : (uint32_t)random());

                memcpy(request.handle.bytes, &number, sizeof(number));
                memcpy(request.handle.bytes + sizeof(number), &i, sizeof(i));
                handles[i] = request.handle;
                (void)make(request);
        }
        for (uint32_t i = 0; i < ALL; i++)
                ck_assert_int_eq(lock_table_find_result(table, handles[i], &view), i + KEPT + 1 >= ALL);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_RESULTS), KEPT + 1);
        free(handles);
}

/* --- memory: with what the allocator needs --- */

/* What the disk has is not kept in memory, too. */
static size_t bytes_in_use(void)
{
        struct lock_image image = { .kind = LOCK_IMAGE_LOCK };

        while (lock_table_take_image(table, &image))
                ;
        bytes_done(&image.body);
        return mallinfo2().uordblks;
}

TEST(held_lock_takes_160_bytes_beside_its_name_and_holder)
{
        const struct lock_request first = request_of(LOCK_CHANGE_PREEMPT, CLIENT, "job/00000");
        size_t before;

        (void)make(first);
        before = bytes_in_use();
        for (unsigned i = 1; i <= MANY; i++) {
                char name[sizeof("job/00000")];
                struct lock_request request;

                (void)snprintf(name, sizeof(name), "job/%05u", i);
                request = request_of(LOCK_CHANGE_PREEMPT, CLIENT, name);
                request.handle = first.handle;
                request.seq = i + 1;
                (void)make(request);
        }
        ck_assert_uint_le((bytes_in_use() - before) / MANY, 160 + strlen("job/00000"));
}

TEST(result_takes_150_bytes_with_its_texts)
{
        size_t before;

        (void)make(request_of(LOCK_CHANGE_CANCEL, CLIENT, "job/00000"));
        before = bytes_in_use();
        for (unsigned i = 0; i < MANY; i++)
                (void)make(request_of(LOCK_CHANGE_CANCEL, CLIENT, "job/00000"));
        ck_assert_uint_le((bytes_in_use() - before) / MANY, 150);
}
