/* program.c - programs with an event loop. Each calls the library only when its descriptor is ready, when its timeout
 * is over, or when it has a new request. So a wrong timeout shows as an answer that is late. */
#include "program.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "history.h"

/* After the faults each program needs so many answers of yes or no. Then it lets everything go. */
#define ANSWERS 6
#define SESSION_ASKING SIM_LOCKS

static const char *const names[SIM_LOCKS] = { "lock/a", "lock/b", "lock/c", "lock/d" };

void program_wake(struct program *program, uint64_t at)
{
        at = MAX(at, program->paused_until);
        if (at >= program->wake_at)
                return;
        program->wake_at = at;
        sim_at(program->sim, at, EVENT_PROGRAM, program->number, 0, 0, NULL);
}

void program_forget(struct program *program, unsigned lock)
{
        struct dlock_hold *hold = program->beliefs[lock].hold;

        program->beliefs[lock] = (struct belief){ .token = 0 };
        for (unsigned other = 0; other < SIM_LOCKS; other++)
                if (program->beliefs[other].hold == hold)
                        return;
        if (hold != program->session)
                dlock_hold_free(hold);
}

static void forget_session(struct program *program)
{
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                if (program->session && program->beliefs[lock].hold == program->session)
                        program_forget(program, lock);
        program->session = dlock_hold_free(program->session);
}

static bool is_leaving(const struct program *program)
{
        return program->answered >= ANSWERS;
}

/* --- requests --- */

static void submit(struct program *program, unsigned place, unsigned locks, struct dlock_request request)
{
        struct asking *asking = &program->askings[place];
        struct sim *sim = program->sim;
        bool sees_all = request.operation == DLOCK_OP_CHECK && request.consistent;
        char note[16];

        *asking = (struct asking){ .number = promise_ask(sim->programs),
                                   .lock = place,
                                   .locks = locks,
                                   .acked = sees_all ? sim->acked : program->seen };
        (void)snprintf(note, sizeof(note), "%u", asking->number);
        request.timeout_ms = (uint32_t)sim_between(sim, 200, sim_chance(sim, 500) ? 2000 : 15000);
        asking->request = request;
        if (request.wait_ms == 0)
                asking->answer_by = system_clock(program) + request.timeout_ms;
        request.lock = place < SIM_LOCKS ? names[place] : NULL;
        request.pid = 1;
        if (request.operation == DLOCK_OP_PREEMPT || request.operation == DLOCK_OP_BREAK)
                request.note = note;
        request.state = note;
        asking->id = dlock_submit(program->dlock, &request);
        sim_trace(sim,
                  "program %u: request %u: operation %u, %s, token %" PRIu64 ", session %" PRIu64
                  ", ttl %u, "
                  "wait %" PRIu64 ", timeout %u",
                  program->number, asking->number, request.operation, request.lock ? request.lock : "-", request.token,
                  request.session, request.ttl_ms, request.wait_ms, request.timeout_ms);
        if (asking->id <= 0)
                sim_fail(sim, "program %u cannot ask: %s", program->number, dlock_get_error(program->dlock));
}

/* One request at a time is about each lock. */
static bool is_busy(const struct program *program, unsigned lock)
{
        for (unsigned place = 0; place < SIM_LOCKS; place++)
                if (program->askings[place].id != 0 && program->askings[place].locks & 1u << lock)
                        return true;
        return false;
}

static void acquire(struct program *program, unsigned lock)
{
        struct dlock_request request = { .operation = DLOCK_OP_PREEMPT };
        struct sim *sim = program->sim;
        unsigned locks = 1u << lock, other = (unsigned)sim_random(sim, SIM_LOCKS);

        if (program->session && sim_chance(sim, 500))
                request.session = dlock_hold_get_session(program->session);
        else if (sim_chance(sim, 600))
                request.ttl_ms = (uint32_t)sim_between(sim, 1000, 4000);
        else
                request.consistent = sim_chance(sim, 500);
        if (request.ttl_ms != 0 && sim_chance(sim, 300))
                request.lock_delay_ms = (uint32_t)sim_between(sim, 1, 1000);
        if (sim_chance(sim, 400))
                request.wait_ms = sim_chance(sim, 200) ? DLOCK_WAIT_FOREVER : sim_between(sim, 1, 3000);
        if (sim_chance(sim, 400)) {
                request.slots = sim_chance(sim, 500) ? 2 : DLOCK_SHARED;
        } else if (sim_chance(sim, 200)) {
                request.period_ms = sim_between(sim, 1000, 3000) | (sim_chance(sim, 500) ? DLOCK_PERIOD_AT_BEGIN : 0);
        } else if (sim_chance(sim, 300) && other != lock && !is_busy(program, other) &&
                   !program->beliefs[other].token) {
                program_forget(program, other);
                request.further = &names[other];
                request.further_count = 1;
                locks |= 1u << other;
        }
        submit(program, lock, locks, request);
}

static void use_lock(struct program *program, unsigned lock)
{
        struct sim *sim = program->sim;
        struct belief *belief = &program->beliefs[lock];
        struct dlock_request request = { .operation = DLOCK_OP_RELEASE, .token = belief->token };

        if (sim_chance(sim, 200)) {
                request = (struct dlock_request){ .operation = DLOCK_OP_CHECK, .consistent = sim_chance(sim, 500) };
        } else if (belief->token != 0 && belief->period_ms != 0) {
                request.operation = DLOCK_OP_BEGIN;
                request.period_ms = belief->period_ms | (sim_chance(sim, 500) ? DLOCK_RUN_UNTIL_SUCCESS : 0);
                belief->period_ms = 0;
        } else if (belief->token != 0 && sim_chance(sim, 400)) {
                if (belief->token % 4 != 0)
                        return;
                request.operation = DLOCK_OP_STATE;
        } else if (belief->token == 0 && sim_chance(sim, 20) && history_token(sim, lock) != 0) {
                request = (struct dlock_request){ .operation = DLOCK_OP_BREAK, .token = history_token(sim, lock) };
        } else {
                /* Without a token it releases what a request that ended "unknown" may have left. */
                program_forget(program, lock);
                if (request.token == 0 && sim_chance(sim, 750)) {
                        acquire(program, lock);
                        return;
                }
        }
        submit(program, lock, 1u << lock, request);
}

static void use_session(struct program *program)
{
        struct dlock_request request = { .operation = DLOCK_OP_OPEN };

        if (program->session) {
                request.operation = DLOCK_OP_CLOSE;
                request.session = dlock_hold_get_session(program->session);
                forget_session(program);
        } else {
                request.ttl_ms = (uint32_t)sim_between(program->sim, 1000, 4000);
        }
        submit(program, SESSION_ASKING, 0, request);
}

static void act(struct program *program)
{
        struct sim *sim = program->sim;
        unsigned lock = (unsigned)sim_random(sim, SIM_LOCKS);
        const struct asking *asking = &program->askings[lock];

        if (asking->id != 0 && asking->request.wait_ms > 0 && sim_chance(sim, sim->faults ? 50 : 500))
                (void)dlock_give_up(program->dlock, (uint64_t)asking->id);
        else if (is_leaving(program))
                return;
        else if (program->askings[SESSION_ASKING].id == 0 && sim_chance(sim, program->session ? 20 : 100))
                use_session(program);
        else if (!is_busy(program, lock))
                use_lock(program, lock);
}

/* --- answers --- */

static struct dlock_hold *hold(struct program *program, const struct dlock_answer *answer)
{
        uint32_t stop_ms = sim_chance(program->sim, 700) ? 0 : answer->ttl_ms / 4;
        struct dlock_hold *made;

        if (dlock_hold_new(&made, program->dlock, answer, stop_ms, NULL, NULL) < 0)
                sim_fail(program->sim, "program %u cannot hold: %s", program->number, dlock_get_error(program->dlock));
        if (stop_ms > 0)
                (void)dlock_hold_renew_often(made);
        return made;
}

static void believe(struct program *program, const struct asking *asking, const struct dlock_answer *answer)
{
        const struct dlock_request *request = &asking->request;
        struct belief belief = { .token = answer->token };
        struct sim *sim = program->sim;

        if (request->session != 0 &&
            (!program->session || dlock_hold_get_session(program->session) != request->session))
                return;
        belief.hold = request->session != 0 ? program->session : request->ttl_ms != 0 ? hold(program, answer) : NULL;
        if (request->period_ms & DLOCK_PERIOD_AT_BEGIN)
                belief.period_ms = request->period_ms & ~DLOCK_PERIOD_AT_BEGIN;
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++) {
                const struct holding *holding = history_hold_at(sim->history, lock, answer->token, answer->token);

                if (!(asking->locks & 1u << lock))
                        continue;
                program->beliefs[lock] = belief;
                /* An operator may have ended it before the answer came. */
                for (uint64_t index = answer->token; index <= sim->committed_last; index++)
                        if (!history_hold_at(sim->history, lock, index, holding->token)) {
                                promise_ended(program, lock, sim->committed[index]->kind);
                                break;
                        }
        }
}

static void take_answer(struct program *program, const struct dlock_answer *answer)
{
        bool is_decided = answer->outcome == DLOCK_YES || answer->outcome == DLOCK_NO;
        struct asking *asking = program->askings;
        struct sim *sim = program->sim;

        while (asking < program->askings + PROGRAM_ASKINGS && asking->id != (int64_t)answer->id)
                asking++;
        if (asking == program->askings + PROGRAM_ASKINGS)
                sim_fail(sim, "program %u gets an answer to no request", program->number);
        asking->id = 0;
        sim_trace(sim, "program %u: request %u: %s, token %" PRIu64 ", index %" PRIu64 " %.80s", program->number,
                  asking->number, dlock_outcome_name(answer->outcome), answer->token, answer->index, answer->reason);
        promise_answer(program, asking, answer);
        sim->counts[answer->outcome == DLOCK_YES ? COUNT_YES : is_decided ? COUNT_NO : COUNT_UNKNOWN]++;
        program->answered += is_decided && !sim->faults;
        if (answer->outcome == DLOCK_YES && answer->operation == DLOCK_OP_OPEN)
                program->session = hold(program, answer);
        if (answer->outcome == DLOCK_YES && answer->operation == DLOCK_OP_PREEMPT)
                believe(program, asking, answer);
}

static void let_go(struct program *program)
{
        for (unsigned lock = 0; lock < SIM_LOCKS; lock++) {
                const struct dlock_hold *lease = program->beliefs[lock].hold;

                if (is_leaving(program) || (lease && dlock_hold_get_state(lease) == DLOCK_LOST))
                        program_forget(program, lock);
        }
        if (program->session && (is_leaving(program) || dlock_hold_get_state(program->session) == DLOCK_LOST))
                forget_session(program);
}

static void process(struct program *program)
{
        struct dlock_answer answer;
        struct dlock_change change;

        (void)dlock_process(program->dlock);
        while (dlock_next(program->dlock, &answer) == 1)
                take_answer(program, &answer);
        while (program->watch && dlock_watch_next(program->watch, &change) == 1)
                promise_change(program, &change);
        if (program->watch)
                promise_watched(program);
        let_go(program);
}

/* --- the loop --- */

static void check_timeouts(const struct program *program, uint64_t now_ms)
{
        for (const struct asking *asking = program->askings; asking < program->askings + PROGRAM_ASKINGS; asking++)
                if (asking->id != 0 && asking->answer_by != 0 && now_ms > asking->answer_by + 2)
                        sim_fail(program->sim, "request %u has no answer after its timeout", asking->number);
}

void program_event(struct sim *sim, const struct sim_event *event)
{
        struct program *program = &sim->programs->all[event->node];
        int timeout_ms;

        if (event->at != program->wake_at)
                return;
        program->wake_at = UINT64_MAX;
        system_enter(sim, program);
        if (sim->now != program->paused_until)
                check_timeouts(program, system_clock(program));
        if (sim->now >= program->act_at) {
                act(program);
                program->act_at = sim->now + sim_between(sim, 1, sim_chance(sim, 500) ? 10 : 400) * MS;
        }
        process(program);
        for (int laps = 0; (timeout_ms = dlock_get_timeout(program->dlock)) == 0; laps++) {
                if (laps == 100)
                        sim_fail(sim, "program %u never rests", program->number);
                process(program);
        }
        check_timeouts(program, system_clock(program));
        if (sim->faults && sim_chance(sim, 2))
                program->paused_until = sim->now + sim_between(sim, 100, 6000) * MS;
        program_wake(program,
                     timeout_ms < 0 ? program->act_at : MIN(program->act_at, sim->now + (uint64_t)timeout_ms * MS));
}

/* --- life --- */

static void start(struct sim *sim, struct program *program)
{
        unsigned count = (unsigned)sim_between(sim, 1, sim->node_count), first = (unsigned)sim_random(sim, count);
        char servers[SIM_NODES * 16], error[128];
        size_t size = 0;

        /* The first node is among them: it is neither a witness nor a guest. */
        for (unsigned i = 0; i < count; i++)
                size += (size_t)snprintf(servers + size, 16, "%snode%u:7401", i > 0 ? "," : "",
                                         (first + i) % count + 1);
        (void)strcpy(program->client, sim_client_id(sim, program->number).text);
        system_enter(sim, program);
        if (dlock_new(&program->dlock, servers, error, sizeof(error)) < 0)
                sim_fail(sim, "no handle: %s", error);
        if (dlock_set_client(program->dlock, program->client) < 0 ||
            (sim_chance(sim, 300) && dlock_watch_new(&program->watch, program->dlock, "lock/", 0, 0) < 0))
                sim_fail(sim, "program %u cannot begin: %s", program->number, dlock_get_error(program->dlock));
        program_wake(program, sim->now + sim_random(sim, 500 * MS));
}

void programs_begin(struct sim *sim)
{
        sim->programs = alloc_zeroed(1, sizeof(*sim->programs));
        for (unsigned i = 0; i < SIM_CLIENTS; i++) {
                sim->programs->all[i] = (struct program){
                        .sim = sim, .number = i, .wake_at = UINT64_MAX, .clock_rate = sim_between(sim, 996, 1004)
                };
                start(sim, &sim->programs->all[i]);
        }
}

const char *programs_what_is_wrong(const struct sim *sim)
{
        for (const struct program *program = sim->programs->all; program < sim->programs->all + SIM_CLIENTS;
             program++) {
                bool asks = false;

                for (unsigned place = 0; place < PROGRAM_ASKINGS; place++)
                        asks = asks || program->askings[place].id != 0;
                if (asks || !is_leaving(program))
                        return "a program has no answer";
                for (unsigned lock = 0; program->watch && lock < SIM_LOCKS; lock++)
                        if (history_token(sim, lock) > program->watched_index)
                                return "a watch stays behind";
        }
        return NULL;
}

void programs_end(struct sim *sim)
{
        for (unsigned i = 0; i < sim->node_count; i++)
                front_stop(sim, &sim->nodes[i]);
        for (struct program *program = sim->programs->all; program < sim->programs->all + SIM_CLIENTS; program++) {
                system_enter(sim, program);
                dlock_watch_free(program->watch);
                for (unsigned lock = 0; lock < SIM_LOCKS; lock++)
                        program_forget(program, lock);
                forget_session(program);
                dlock_free(program->dlock);
        }
        sockets_free(sim->programs);
        free(sim->programs->fates);
        free(sim->programs);
}
