/* hold_kit.h - nodes that answer renewals by themselves, and a client that holds locks. Time is the test's. For one
 * test program each. */
#pragma once

#include "base/os/clock.h"
#include "libdlock/state.h"
#include "unit/fake_node.h"

#define SESSION 77

/* Time goes by in steps of so much. */
#define STEP_MS 5

#define SLACK_MS (2 * STEP_MS)

static enum mood { ANSWERS, CANNOT_TELL, IS_SILENT } moods[NODES];

/* Of one session, from a renewal to its node to the next. */
static unsigned renewals, renewals_of[NODES];

static uint64_t renewed_at, wait_min, wait_max;

/* A renewal that a node cannot answer yet: it says so when the patience of the request is over. */
static struct late {
        struct wire_request request;
        uint64_t at;
} late[NODES];

/* The last question for the end of a session. */
static struct wire_request listened;

static inline void answer_renewal(unsigned n, const struct wire_request *request, enum wire_outcome outcome)
{
        node_tell(n, request, outcome, outcome == WIRE_YES ? request->session : 0, NULL,
                  outcome == WIRE_UNKNOWN ? "no leader" : NULL);
}

static inline void count_renewal(unsigned n)
{
        uint64_t now = clock_boottime_ms(), waited = now - renewed_at;

        if (renewed_at) {
                wait_min = MIN(wait_min, waited);
                wait_max = MAX(wait_max, waited);
        }
        renewed_at = now;
        renewals++;
        renewals_of[n]++;
}

static inline void serve_request(unsigned n, struct wire_request request)
{
        if (request.type == WIRE_AWAIT)
                listened = request;
        if (request.type != WIRE_RENEW)
                return;
        ck_assert_str_eq(request.client.text, "me");
        count_renewal(n);
        if (moods[n] == ANSWERS)
                answer_renewal(n, &request, WIRE_YES);
        else
                late[n] = (struct late){ .request = request, .at = clock_boottime_ms() + request.deadline_ms };
}

static inline void serve(unsigned n)
{
        struct wire_request request;
        char byte;

        if (moods[n] == IS_SILENT || (nodes[n].listener < 0 && nodes[n].fd < 0))
                return;
        /* No more than fits into a socket before somebody reads. */
        for (int i = 0; i < 100 && node_hears_request(n, &request); i++)
                serve_request(n, request);
        if (late[n].at && moods[n] == ANSWERS) {
                late[n].at = 0;
                answer_renewal(n, &late[n].request, WIRE_YES);
        } else if (late[n].at && clock_boottime_ms() >= late[n].at) {
                late[n].at = 0;
                answer_renewal(n, &late[n].request, WIRE_UNKNOWN);
        }
        if (nodes[n].fd >= 0 && recv(nodes[n].fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) {
                node_hang_up(n);
                late[n].at = 0;
        }
}

/* A while of the test's time goes by, in small steps: nodes answer, and nobody gets an answer that was not asked
 * for. */
static inline void run_ms(unsigned ms)
{
        for (unsigned passed = 0; passed < ms; passed += STEP_MS) {
                struct dlock_answer answer;

                pass_ms(STEP_MS);
                ck_assert_int_eq(dlock_process(dlock), 0);
                for (unsigned n = 0; n < NODES; n++)
                        serve(n);
                ck_assert_int_eq(dlock_process(dlock), 0);
                ck_assert_int_eq(dlock_next(dlock, &answer), 0);
        }
}

/* The next request to the node that is none for the end of a session. */
static inline struct wire_request wait_request(unsigned n)
{
        struct wire_request request = node_wait_request(n);

        while (request.type == WIRE_AWAIT)
                request = node_wait_request(n);
        return request;
}

static struct told {
        unsigned count;
        enum dlock_hold_state state;
        uint64_t at, risk_at, lost_at;
} told;

static inline void on_state(struct dlock_hold *hold, enum dlock_hold_state state, void *userdata)
{
        struct told *place = userdata;

        ck_assert_int_eq(dlock_hold_get_state(hold), state);
        ck_assert_int_eq(*dlock_hold_get_reason(hold) == 0, state == DLOCK_HELD);
        place->count++;
        place->state = state;
        place->at = clock_boottime_ms();
        if (state == DLOCK_AT_RISK)
                place->risk_at = place->at;
        if (state == DLOCK_LOST)
                place->lost_at = place->at;
}

static struct dlock_hold *holds[2];

/* A yes to an open, which node 0 gives, in the time of this call. */
static inline struct dlock_answer opened(uint32_t ttl_ms, uint64_t session)
{
        struct wire_request request;

        request = node_gets((struct dlock_request){ .operation = DLOCK_OP_OPEN, .ttl_ms = ttl_ms });
        node_answer(0, &request, WIRE_YES, session);
        return wait_answer();
}

static inline struct dlock_hold *hold_of(const struct dlock_answer *answer, uint32_t stop_ms, struct told *place)
{
        struct dlock_hold *hold;

        ck_assert_msg(dlock_hold_new(&hold, dlock, answer, stop_ms, place ? on_state : NULL, place) == 0, "%s",
                      dlock_get_error(dlock));
        return hold;
}

/* One hold of a session; three nodes, of which node 0 has the connection. */
static inline struct dlock_hold *held(unsigned servers, uint32_t ttl_ms, uint32_t stop_ms)
{
        struct wire_request request = first_request(servers, DLOCK_OP_CHECK);
        struct dlock_answer answer;

        (void)answered_by(0, &request, WIRE_NO, 0);
        answer = opened(ttl_ms, SESSION);
        holds[0] = hold_of(&answer, stop_ms, &told);
        return holds[0];
}

static inline void begin(void)
{
        set_up();
        stop_clock();
        for (unsigned n = 0; n < NODES; n++) {
                moods[n] = ANSWERS;
                late[n].at = 0;
                renewals_of[n] = 0;
        }
        renewals = 0;
        renewed_at = wait_max = 0;
        wait_min = UINT64_MAX;
        told = (struct told){ 0 };
}

static inline void end(void)
{
        for (size_t i = 0; i < ARRAY_SIZE(holds); i++)
                holds[i] = dlock_hold_free(holds[i]);
        tear_down();
}

static inline void check_near(uint64_t at, uint64_t expected)
{
        ck_assert_uint_ge(at, expected);
        ck_assert_uint_le(at, expected + SLACK_MS);
}
