/* The client library: several locks asked for at once, all or nothing. */
#include "unit/fake_node.h"

#define WAITER 7
#define GRANT 9

static const char *const more[] = { "b", "d", "a" };

static struct dlock_request asked_for(size_t count)
{
        return (struct dlock_request){ .operation = DLOCK_OP_PREEMPT, .lock = "c", .further = more, .further_count = count };
}

/* In order, whatever order they were named in. */
static void check_names(struct wire_request *request)
{
        static const char *const names[] = { "b", "c", "d" };
        struct lock_name name;

        ck_assert_int_eq(request->type, WIRE_PREEMPT);
        ck_assert_str_eq(request->name.text, "a");
        ck_assert_uint_eq(request->further.count, 3);
        for (unsigned i = 0; i < 3; i++) {
                ck_assert(names_view_take(&request->further, &name));
                ck_assert_str_eq(name.text, names[i]);
        }
}

FIXTURE(set_up, tear_down)

TEST(names_are_asked_for_in_order_and_answered_by_the_first_that_was_named)
{
        struct dlock_request asked = asked_for(3);
        struct wire_request request;
        struct dlock_answer answer;

        greeted_handle();
        request = node_gets(asked);
        check_names(&request);
        answer = answered_by(0, &request, WIRE_YES, GRANT);
        ck_assert_str_eq(answer.lock, "c");
        ck_assert_uint_eq(answer.token, GRANT);
        /* The next one, in the memory of this, is about one. */
        asked.further_count = 0;
        request = node_gets(asked);
        ck_assert_str_eq(request.name.text, "c");
        ck_assert_uint_eq(request.further.count, 0);
        node_answer(0, &request, WIRE_YES, GRANT + 1);
        ck_assert_str_eq(wait_answer().lock, "c");
}

TEST_LOOP(other_requests_are_about_one_lock, 0, 3)
{
        static const enum dlock_operation operations[] = { DLOCK_OP_RELEASE, DLOCK_OP_CHECK, DLOCK_OP_KEEP };
        struct dlock_request asked = asked_for(100);
        struct wire_request request;

        asked.operation = operations[_i];
        asked.token = 5;
        greeted_handle();
        request = node_gets(asked);
        ck_assert_str_eq(request.name.text, "c");
        ck_assert_uint_eq(request.further.count, 0);
}

TEST(what_cannot_be_asked_for_at_once_is_told)
{
        static const char *const twice[] = { "a", "b", "a" }, *const itself[] = { "c" }, *const none[] = { NULL }, *const bad[] = { "a\nb" }, *const empty[] = { "" },
                                 *const many[] = { "1", "2", "3", "4", "5", "6", "7", "8" };
        static const struct {
                const char *const *further;
                size_t count;
                uint32_t slots;
                uint64_t period_ms;
                const char *words;
        } wrong[] = {
                { twice, 3, 0, 0, "a is named twice: expected each lock once" },
                { itself, 1, 0, 0, "c is named twice: expected each lock once" },
                { none, 1, 0, 0, "invalid lock name" },
                { bad, 1, 0, 0, "invalid lock name" },
                { empty, 1, 0, 0, "invalid lock name" },
                { many, 8, 0, 0, "too many locks: expected up to 8 at once" },
                { many, SIZE_MAX, 0, 0, "too many locks: expected up to 8 at once" },
                { many, 7, 2, 0, "expected only exclusive locks without a period" },
                { many, 7, DLOCK_SHARED, 0, "expected only exclusive locks without a period" },
                { many, 7, 0, DLOCK_PERIOD_MIN, "expected only exclusive locks without a period" },
        };
        struct dlock_request asked = asked_for(0);
        struct wire_request request;

        greeted_handle();
        for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
                asked.further = wrong[i].further;
                asked.further_count = wrong[i].count;
                asked.slots = wrong[i].slots;
                asked.period_ms = wrong[i].period_ms;
                ck_assert_int_eq(dlock_submit(dlock, &asked), -EINVAL);
                ck_assert_msg(strstr(dlock_get_error(dlock), wrong[i].words) != NULL, "%zu: %s", i, dlock_get_error(dlock));
        }
        asked = asked_for(0);
        asked.further = many;
        asked.further_count = DLOCK_LOCKS_MAX - 1;
        asked.slots = 1;
        request = node_gets(asked);
        ck_assert_uint_eq(request.further.count, DLOCK_LOCKS_MAX - 1);
        ck_assert_str_eq(request.name.text, "1");
}

TEST(longest_names_fit)
{
        static char names[DLOCK_LOCKS_MAX][DLOCK_NAME_MAX + 1], note[DLOCK_NOTE_MAX + 1];
        const char *further[DLOCK_LOCKS_MAX - 1];
        struct dlock_request asked = { .operation = DLOCK_OP_PREEMPT, .lock = names[0], .further = further, .further_count = DLOCK_LOCKS_MAX - 1, .note = note };
        struct wire_request request;

        (void)memset(note, 'n', DLOCK_NOTE_MAX);
        for (unsigned i = 0; i < DLOCK_LOCKS_MAX; i++) {
                (void)memset(names[i], 'x', DLOCK_NAME_MAX - 1);
                names[i][DLOCK_NAME_MAX - 1] = (char)('8' - i);
                if (i > 0)
                        further[i - 1] = names[i];
        }
        greeted_handle();
        request = node_gets(asked);
        ck_assert_uint_eq(request.further.count, DLOCK_LOCKS_MAX - 1);
        ck_assert_str_eq(request.name.text, names[DLOCK_LOCKS_MAX - 1]);
}

/* Asked about by the first name in order; kept, or given up, by it too. */
TEST_LOOP(who_waits_for_them_does_so_by_the_first, 0, 2)
{
        struct dlock_request asked = asked_for(3);
        struct wire_request request;
        struct dlock_answer answer;
        uint64_t id;

        asked.wait_ms = DLOCK_WAIT_FOREVER;
        greeted_handle();
        id = submit(asked);
        request = node_wait_request(0);
        check_names(&request);
        ck_assert(request.wait);
        node_tell(0, &request, WIRE_WAITING, WAITER, NULL, "");
        request = node_expect(0, WIRE_AWAIT);
        ck_assert_str_eq(request.name.text, "a");
        ck_assert_uint_eq(request.token, WAITER);
        if (_i)
                ck_assert_int_eq(dlock_give_up(dlock, id), 0);
        else
                node_tell(0, &request, WIRE_YES, GRANT, "me", "");
        request = node_expect(0, _i ? WIRE_RELEASE : WIRE_KEEP);
        ck_assert_str_eq(request.name.text, "a");
        ck_assert_uint_eq(request.token, _i ? WAITER : GRANT);
        node_tell(0, &request, WIRE_YES, request.token, NULL, "");
        answer = expect_answer(_i ? DLOCK_NO : DLOCK_YES);
        ck_assert_uint_eq(answer.id, id);
        ck_assert_str_eq(answer.lock, "c");
        ck_assert_uint_eq(answer.token, _i ? 0 : GRANT);
}
