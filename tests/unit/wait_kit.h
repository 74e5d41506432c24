/* wait_kit.h - a handle whose request waits at a fake node. */
#pragma once

#include "unit/fake_node.h"

#define WAITER 7
#define GRANT 9
#define TTL_MS 6000

static uint64_t wait_id;
static struct wire_request first;

/* The next request of that type; renewals before it are answered. */
static inline struct wire_request hear(unsigned n, enum wire_type type)
{
        for (;;) {
                struct wire_request request = node_wait_request(n);

                if (request.type == type)
                        return request;
                ck_assert_int_eq(request.type, WIRE_RENEW);
                node_tell(n, &request, WIRE_YES, request.session, NULL, NULL);
        }
}

static inline uint64_t submit_wait(uint32_t ttl_ms, uint64_t session, uint64_t wait_ms)
{
        return submit((struct dlock_request){
                .operation = DLOCK_OP_PREEMPT, .lock = "x", .ttl_ms = ttl_ms, .session = session, .wait_ms = wait_ms });
}

/* A handle whose request waits at node 0, which has been asked how it stands. */
static inline struct wire_request waiting(uint32_t ttl_ms, uint64_t session, uint64_t wait_ms)
{
        struct wire_request request;

        greeted_handle();
        wait_id = submit_wait(ttl_ms, session, wait_ms);
        first = request = node_wait_request(0);
        ck_assert_int_eq(request.type, WIRE_PREEMPT);
        ck_assert(request.wait);
        node_tell(0, &request, WIRE_WAITING, WAITER, NULL, NULL);
        request = hear(0, WIRE_AWAIT);
        ck_assert_uint_eq(request.token, WAITER);
        ck_assert_str_eq(request.name.text, "x");
        return request;
}

/* It gives up its waiter, whatever has become of it, and has nothing. */
static inline struct dlock_answer leaves(unsigned n, enum wire_outcome outcome)
{
        struct wire_request request = hear(n, WIRE_RELEASE);
        struct dlock_answer answer;

        ck_assert_uint_eq(request.token, WAITER);
        node_tell(n, &request, outcome, WAITER, NULL, outcome == WIRE_UNKNOWN ? "no leader" : NULL);
        answer = wait_answer();
        ck_assert_uint_eq(answer.id, wait_id);
        ck_assert_uint_eq(answer.session, 0);
        ck_assert_uint_eq(answer.deadline_ms, 0);
        ck_assert_ptr_null(answer.owner);
        return answer;
}

/* The next request is a wait with a new request id, and gets the lock. */
static inline void expect_new_place(void)
{
        struct wire_request request = hear(0, WIRE_PREEMPT);
        struct dlock_answer answer;

        ck_assert(request.wait);
        ck_assert(!id128_equal(request.handle, first.handle) || request.seq > first.seq);
        node_tell(0, &request, WIRE_YES, GRANT + 1, "me", NULL);
        answer = expect_answer(DLOCK_YES);
        ck_assert_uint_eq(answer.id, wait_id);
        ck_assert_uint_eq(answer.token, GRANT + 1);
        ck_assert_uint_eq(answer.session, GRANT + 1);
}
