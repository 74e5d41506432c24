/* lock/job, lock/schedule and base/due: jobs with a schedule, over real days. Times count from a midnight. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/level.h"
#include "lock/job.h"
#include "unit/lock_kit.h"
#include "unit/suite.h"
#include "unit/old_levels.h"

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define YEAR_MS (365 * DAY_MS)
#define WALL_MS (20000 * DAY_MS)
#define OK RUN_EXITED
#define FAILED (RUN_EXITED + 3)
#define ROOT "uid:0"
#define WWW "uid:33"

/* A host, with a job that is due at an offset into each interval. */
struct host {
        const char *user, *schedule;
        uint64_t interval_ms, offset_ms, ahead_ms, grace_ms;
        bool until_success;
        uint32_t uid;
        unsigned number; /* in its name */
        uint64_t id;     /* of the pause or host that it names */
        const char *reason;
};

static const struct host nightly = { ROOT, "0 2 * * *", DAY_MS, 2 * HOUR_MS, .grace_ms = HOUR_MS };
static struct host host;
static uint64_t now_ms;

static void setup(void)
{
        lock_setup();
        lock_table_set_level(table, LEVEL_DUE);
        host = nightly;
        now_ms = 12 * HOUR_MS;
}

static void at(uint64_t day, uint64_t hour)
{
        now_ms = day * DAY_MS + hour * HOUR_MS;
}

static void apply_now(const struct lock_change *change)
{
        lock_table_apply(table, &(struct lock_moment){ index_next++, now_ms, WALL_MS + now_ms }, change);
}

/* Each change passes through its bytes. */
static enum lock_outcome ask(struct lock_request request)
{
        struct bytes holder = { 0 }, body = { 0 };
        struct holder described = { .pid = 0 };
        struct lock_decision decision;
        struct lock_change change;

        (void)snprintf(described.note, sizeof(described.note), "%s", host.schedule);
        (void)snprintf(described.host, sizeof(described.host), "web%u", host.number + 1);
        if (request.due.kind == LOCK_DUE_PAUSE && host.reason)
                (void)snprintf(described.state, sizeof(described.state), "%s", host.reason);
        holder_put(&holder, &described);
        if (request.kind == LOCK_CHANGE_DUE)
                request.holder = (struct holder_view){ .data = holder.data, .size = (uint16_t)holder.size };
        request.cluster_ms = now_ms;
        request.client = client_of(host.user);
        decision = decide(as(host.user, request));
        if (decision.outcome == LOCK_ACCEPTED) {
                lock_change_put(&body, &decision.change);
                ck_assert(lock_change_get(decision.change.kind, body.data, body.size, &change));
                apply_now(&change);
        }
        bytes_done(&holder);
        bytes_done(&body);
        return decision.outcome;
}

static enum lock_outcome ask_due(enum lock_due_kind kind, uint64_t token)
{
        struct lock_request request = of_hold(LOCK_CHANGE_DUE, "c", "job", token);
        uint64_t wall_ms = WALL_MS + now_ms + host.ahead_ms;
        uint64_t due_ms = wall_ms - (wall_ms - host.offset_ms) % host.interval_ms;

        request.due = (struct lock_due){ .kind = kind, .grace_ms = host.grace_ms, .uid = host.uid, .id = host.id };
        request.due.start = (struct due_start){ due_ms - host.interval_ms, kind == LOCK_DUE_ADD ? wall_ms : due_ms,
                                                due_ms + host.interval_ms, wall_ms, host.until_success };
        return ask(request);
}

static enum lock_outcome add(void)
{
        return ask_due(LOCK_DUE_ADD, 0);
}

static enum lock_outcome remove_job(void)
{
        return ask(request_of(LOCK_CHANGE_REMOVE_JOB, "c", "job"));
}

static uint64_t acquire(void)
{
        ck_assert_int_eq(ask(request_of(LOCK_CHANGE_PREEMPT, "c", "job")), LOCK_ACCEPTED);
        return index_next - 1;
}

static void end(uint64_t token, uint16_t how)
{
        struct lock_request request = release_of("c", "job", token);

        request.run = how;
        ck_assert_int_eq(ask(request), LOCK_ACCEPTED);
}

/* True: it ran. */
static bool start(uint16_t how)
{
        uint64_t token = acquire();
        bool runs = ask_due(LOCK_DUE_RUN, token) == LOCK_ACCEPTED;

        end(token, runs ? how : 0);
        return runs;
}

/* The same for a line with --every 1d, or with --once-per. */
static bool start_line(uint64_t period_ms, uint16_t kind, uint16_t how)
{
        struct lock_request request = of_hold(LOCK_CHANGE_BEGIN, "c", "job", acquire());
        bool runs;

        request.period_ms = period_ms;
        request.run = kind;
        runs = ask(request) == LOCK_ACCEPTED;
        end(request.token, runs ? how : 0);
        return runs;
}

static bool start_every(uint16_t how)
{
        return start_line(DAY_MS, RUN_EVERY, how);
}

static const struct lock_job *job(void)
{
        static struct lock_job_view view;
        const struct lock_name name = name_of("job");

        return lock_table_find_job(table, &name, now_ms, &view) && !view.is_forgotten ? &view.job : NULL;
}

static uint64_t alarm_ms(void)
{
        return lock_job_late_age_ms(&job()->state);
}

static void reset(void)
{
        struct lock_change change = { .kind = LOCK_CHANGE_RESET_PERIOD, .name = name_of("job") };
        struct lock_job_view view;

        ck_assert(lock_table_find_job(table, &change.name, now_ms, &view));
        change.principal = principal_of(ROOT);
        change.client = client_of(ROOT);
        change.token = view.period.token;
        apply_now(&change);
}

/* The host starts the job every hour. Returns the number of runs. */
static unsigned start_hourly(const struct host *hosts, size_t count, uint64_t until_day)
{
        unsigned runs = 0;

        for (now_ms += HOUR_MS; now_ms < until_day * DAY_MS; now_ms += HOUR_MS)
                for (size_t i = 0; i < count; i++) {
                        host = hosts[i];
                        runs += start(OK);
                }
        return runs;
}

FIXTURE(setup, lock_teardown)

TEST(added_job_runs_nothing_past_and_is_watched_without_a_run)
{
        ck_assert_int_eq(add(), LOCK_ACCEPTED);
        restart();
        lock_table_set_level(table, LEVEL_DUE);
        ck_assert_uint_eq(job()->run_count, 0);
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 3 * HOUR_MS);
        ck_assert(!start(OK));
        ck_assert_uint_eq(start_hourly(&nightly, 1, 4), 3);
}

TEST(unchanged_schedule_moves_nothing)
{
        (void)add();
        at(1, 2);
        now_ms += 30 * MINUTE_MS;
        ck_assert_int_eq(add(), LOCK_ACCEPTED);
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 3 * HOUR_MS);
        host.grace_ms = 2 * HOUR_MS;
        (void)add();
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 4 * HOUR_MS);
        ck_assert(start(OK));
}

TEST(first_start_runs_the_latest_due_time_and_costs_no_night)
{
        at(0, 23);
        ck_assert(start(OK));
        ck_assert_uint_eq(job()->runs->due_wall_ms, WALL_MS + 2 * HOUR_MS);
        at(1, 2);
        ck_assert(start(OK));
        ck_assert(!start(OK));
}

TEST(repeat_keeps_the_alarm_and_the_next_night)
{
        at(1, 2);
        ck_assert(start(FAILED));
        at(1, 23);
        reset();
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 2 * HOUR_MS);
        ck_assert(start(FAILED));
        ck_assert(!start(OK));
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 2 * HOUR_MS);
        reset();
        ck_assert(start(OK));
        ck_assert_uint_eq(alarm_ms(), 2 * DAY_MS + 3 * HOUR_MS);
        at(2, 2);
        ck_assert(start(OK));
}

TEST(until_success_runs_three_times_and_waits_for_the_grace)
{
        host.until_success = true;
        at(1, 2);
        for (unsigned i = 0; i < 3; i++, now_ms += MINUTE_MS)
                ck_assert(start(FAILED));
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 3 * HOUR_MS);
        ck_assert_uint_eq(start_hourly(&(struct host){ ROOT, "0 2 * * *", DAY_MS, 2 * HOUR_MS, 0, HOUR_MS,
                                                       .until_success = true },
                                       1, 2),
                          0);
        at(2, 2);
        ck_assert(start(FAILED) && start(OK) && !start(OK));
}

TEST(failure_of_a_frequent_job_waits_for_the_grace)
{
        host.interval_ms = 2 * MINUTE_MS;
        host.offset_ms = 0;
        ck_assert(start(FAILED));
        now_ms += 2 * MINUTE_MS;
        ck_assert(start(FAILED));
        ck_assert_uint_eq(alarm_ms(), 13 * HOUR_MS);
}

TEST(hung_run_of_a_monthly_job_is_late_after_25_hours)
{
        host.interval_ms = 30 * DAY_MS;
        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, acquire()), LOCK_ACCEPTED);
        ck_assert_uint_eq(alarm_ms(), now_ms + 25 * HOUR_MS);
}

TEST(run_without_an_end_sets_the_alarm)
{
        ck_assert(start(0));
        ck_assert_uint_eq(alarm_ms(), now_ms);
}

TEST(unused_run_leaves_its_due_time_open)
{
        ck_assert(start(RUN_UNUSED) && !job());
        (void)add();
        at(1, 2);
        ck_assert(start(RUN_UNUSED));
        ck_assert_uint_eq(job()->run_count, 0);
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 3 * HOUR_MS);
        ck_assert(start(OK));
}

TEST(after_an_outage_only_the_latest_due_time_is_caught_up)
{
        ck_assert(start(OK));
        at(4, 9);
        ck_assert(start(OK) && !start(OK));
        ck_assert_uint_eq(job()->runs->due_wall_ms, WALL_MS + 4 * DAY_MS + 2 * HOUR_MS);
        at(5, 2);
        ck_assert(start(OK));
}

/* A line was moved, and one host was forgotten. A host is in another zone. A clock is hours or years ahead. */
TEST_LOOP(hosts_that_disagree_run_once_a_night, 0, 5)
{
        struct host hosts[] = { nightly, nightly };

        hosts[0].offset_ms = (uint64_t[]){ 4, 8, 2, 2, 2 }[_i] * HOUR_MS;
        hosts[0].ahead_ms = (uint64_t[]){ 0, 0, 2 * HOUR_MS, 4 * YEAR_MS, 0 - 4 * YEAR_MS }[_i];
        ck_assert(start(OK));
        at(0, 23);
        ck_assert_uint_eq(start_hourly(hosts, 2, 11), 10);
}

TEST(clock_that_is_years_ahead_costs_no_night_when_it_ran_first)
{
        host.ahead_ms = 4 * YEAR_MS;
        ck_assert(start(OK));
        ck_assert_uint_eq(start_hourly(&nightly, 1, 11), 10);
}

TEST(missed_due_times_count_from_next_unless_a_clock_is_far_off)
{
        const struct due_record record = { WALL_MS - DAY_MS, WALL_MS, .next_age_ms = DAY_MS };
        struct due_start now = { .due_wall_ms = DAY_MS, .now_wall_ms = WALL_MS + 3 * DAY_MS };

        ck_assert_uint_eq(due_missed_from(&(struct due_record){ 0 }, &now, 0), UINT64_MAX);
        ck_assert_uint_eq(due_missed_from(&record, &now, 4 * DAY_MS - HOUR_MS), WALL_MS);
        now.now_wall_ms += YEAR_MS;
        ck_assert_uint_eq(due_missed_from(&record, &now, 4 * DAY_MS), WALL_MS + YEAR_MS - 30000);
}

TEST(removal_ends_the_alarm_and_a_start_revives_the_job)
{
        ck_assert(start(FAILED));
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
        ck_assert_int_eq(remove_job(), LOCK_NOT_OWNER);
        ck_assert_uint_eq(alarm_ms(), 0);
        ck_assert_uint_eq(job()->state.unwatched_ms, now_ms);
        ck_assert(!start(OK));
        ck_assert_int_eq(ask_due(LOCK_DUE_REVIVE, 0), LOCK_ACCEPTED);
        ck_assert_uint_eq(job()->run_count, 1);
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 3 * HOUR_MS);
        (void)remove_job();
        (void)add();
        ck_assert_uint_eq(job()->run_count, 0);
        (void)remove_job();
        now_ms += 40 * DAY_MS - 1;
        ck_assert(job());
        now_ms++;
        ck_assert(!job());
}

TEST(job_without_a_schedule_is_deleted)
{
        ck_assert(start_every(OK));
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 0);
        ck_assert(start_every(OK));
        at(3, 0);
        (void)remove_job();
        ck_assert(job()->state.is_removed && job()->run_count == 0 && job()->state.unwatched_ms == now_ms);
}

TEST(removal_of_a_job_that_was_forgotten_meanwhile_changes_nothing)
{
        struct lock_decision removal;

        ck_assert(start_every(OK));
        removal = decide(as(ROOT, request_of(LOCK_CHANGE_REMOVE_JOB, ROOT, "job")));
        ck_assert_int_eq(removal.outcome, LOCK_ACCEPTED);
        now_ms += 2 * YEAR_MS;
        (void)acquire();
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 0);
        apply_now(&removal.change);
        ck_assert_uint_eq(lock_table_count(table, LOCK_LIMIT_PERIODS), 0);
}

TEST(only_root_and_the_user_of_a_job_change_it)
{
        host.uid = 33;
        (void)add();
        host.user = "uid:1000";
        ck_assert_int_eq(remove_job(), LOCK_FOREIGN_JOB);
        ck_assert_int_eq(add(), LOCK_ACCEPTED);
        at(1, 2);
        host.grace_ms = YEAR_MS;
        ck_assert_int_eq(add(), LOCK_FOREIGN_JOB);
        ck_assert(start(FAILED));
        ck_assert_uint_eq(job()->state.schedule.grace_ms, HOUR_MS);
        at(2, 4);
        ck_assert(start_every(OK));
        ck_assert_uint_eq(alarm_ms(), DAY_MS + 2 * HOUR_MS);
        host.schedule = "@yearly";
        ck_assert(!start(OK));
        ck_assert_int_eq(add(), LOCK_FOREIGN_JOB);
        host.user = WWW;
        ck_assert_int_eq(add(), LOCK_ACCEPTED);
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
}

TEST(another_user_cannot_give_a_job_its_own_schedule_by_a_run)
{
        ck_assert(start_every(OK));
        at(2, 2);
        host.user = WWW;
        ck_assert(!start(OK));
        host.user = ROOT;
        ck_assert(start(OK));
        at(3, 2);
        host.user = WWW;
        host.schedule = "0 2 * * 0-6";
        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, acquire()), LOCK_FOREIGN_JOB);
}

static enum lock_outcome acquire_once_per_second(void)
{
        struct lock_request request = request_of(LOCK_CHANGE_PREEMPT, "c", "job");

        request.period_ms = 1000;
        return ask(request);
}

/* Root has only added the job, or has run it by its schedule, or with --every. */
TEST_LOOP(another_user_takes_no_turn_of_a_job_of_root, 0, 3)
{
        if (_i == 0)
                ck_assert_int_eq(add(), LOCK_ACCEPTED);
        else
                ck_assert(_i == 1 ? start(OK) : start_every(OK));
        at(3, 2);
        host.user = WWW;
        ck_assert(!start(OK));
        ck_assert(!start_every(OK));
        ck_assert_int_eq(acquire_once_per_second(), LOCK_FOREIGN_JOB);

        host.user = ROOT;
        ck_assert(_i == 2 ? start_every(OK) : start(OK));
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
        at(5, 2);
        host.user = WWW;
        ck_assert_int_eq(acquire_once_per_second(), LOCK_ACCEPTED);
}

TEST(run_needs_an_exclusive_hold_and_a_hold_has_one_run)
{
        uint64_t token = acquire();

        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, token), LOCK_ACCEPTED);
        at(2, 2);
        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, token), LOCK_TOO_SOON);
        end(token, OK);
        ck_assert_int_eq(ask(with_slots(2, request_of(LOCK_CHANGE_PREEMPT, "c", "job"))), LOCK_ACCEPTED);
        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, index_next - 1), LOCK_NOT_OWNER);
}

TEST(declaration_beyond_the_limit_is_refused)
{
        host.user = WWW;
        for (unsigned i = 0; i < LIMIT_JOBS / LIMIT_USERS; i++) {
                struct lock_request request = request_of(LOCK_CHANGE_DUE, "c", "job");

                request.name.size = (uint8_t)snprintf(request.name.text, sizeof(request.name.text), "job/%u", i);
                request.due = (struct lock_due){ { 0, 1, 1, 1, false }, .grace_ms = HOUR_MS, .kind = LOCK_DUE_ADD };
                ck_assert_int_eq(ask(request), LOCK_ACCEPTED);
        }
        ck_assert_int_eq(add(), LOCK_FULL);
        ck_assert_int_eq(ask_due(LOCK_DUE_RUN, acquire()), LOCK_FULL);
}

/* --- lines with --every and --once-per --- */

TEST(lines_with_every_and_with_a_schedule_share_the_nights)
{
        at(1, 2);
        ck_assert(start_every(OK) && !start(OK));
        at(2, 2);
        ck_assert(start(OK) && !start_every(OK));
        ck_assert_uint_eq(job()->state.expect_ms, 0);
        at(3, 2);
        ck_assert(start_every(OK) && !start(OK));
        ck_assert_str_eq(job()->state.schedule.text, "");
}

TEST(late_job_with_every_stays_in_trouble_when_it_is_added)
{
        ck_assert(start_every(OK));
        at(3, 0);
        (void)add();
        ck_assert_uint_eq(alarm_ms(), 39 * HOUR_MS);
}

/* Members of version 1.1.0 apply the same entries, so below level 5 the table must do what they do. */
TEST_LOOP(repeat_with_every_keeps_the_next_night_and_the_lateness, LEVEL_1_1, LEVEL_DUE + 1)
{
        lock_table_set_level(table, (unsigned)_i);
        at(1, 2);
        ck_assert(start_every(OK));
        at(2, 2);
        ck_assert(start_every(FAILED));
        at(2, 9);
        reset();
        ck_assert_uint_eq(alarm_ms(), 0);
        ck_assert_uint_eq(job()->state.unwatched_ms, _i == LEVEL_DUE ? now_ms : 0);
        ck_assert(start_every(FAILED) && !start_every(OK));
        ck_assert((alarm_ms() == 2 * DAY_MS + 5 * HOUR_MS) == (_i == LEVEL_DUE));
        at(3, 2);
        ck_assert(start_every(OK) == (_i == LEVEL_DUE));
}

TEST(line_without_every_drops_the_expectation_of_its_own_job)
{
        host.user = WWW;
        ck_assert(start_every(OK));
        at(1, 12);
        host.user = "uid:1000";
        ck_assert(start_line(HOUR_MS, 0, FAILED));
        ck_assert_uint_ne(alarm_ms(), 0);
        at(1, 14);
        host.user = ROOT;
        ck_assert(start_line(HOUR_MS, 0, FAILED));
        ck_assert_uint_eq(alarm_ms(), 0);
}

/* L8: the alarm must not report a recovery. Only a line with --every after another one keeps the expectation. */
TEST_LOOP(late_job_records_that_a_line_dropped_its_expectation, 0, 4)
{
        bool had_schedule = _i & 1, has_every = _i & 2;

        ck_assert(had_schedule ? start(OK) : start_every(OK));
        at(3, 0);
        ck_assert(start_line(DAY_MS, has_every ? RUN_EVERY : 0, FAILED));
        ck_assert_uint_eq(job()->state.unwatched_ms, had_schedule || !has_every ? now_ms : 0);
}

TEST(job_that_ran_once_stays_for_36_hours)
{
        ck_assert(start_line(HOUR_MS, 0, OK));
        now_ms += 36 * HOUR_MS - 1;
        ck_assert(job());
        now_ms++;
        ck_assert(!job());
}

TEST(a_job_knows_who_has_paused_it_and_why_once_all_nodes_can_store_that)
{
        host.reason = "migration";
        for (unsigned level = LEVEL_FLOOR; level <= LEVEL_PAUSER; level++) {
                const bool is_known = level == LEVEL_PAUSER;

                lock_table_set_level(table, level);
                (void)add();
                ck_assert_int_eq(ask_due(LOCK_DUE_PAUSE, 0), LOCK_ACCEPTED);
                ck_assert_str_eq(job()->pauser.user, is_known ? ROOT : "");
                ck_assert_str_eq(job()->pauser.host, is_known ? "web1" : "");
                ck_assert_str_eq(job()->pauser.reason, is_known ? "migration" : "");
                host.id = job()->pause_id;
                ck_assert_int_eq(ask_due(LOCK_DUE_RESUME, 0), LOCK_ACCEPTED);
                ck_assert_str_eq(job()->pauser.user, "");
        }
}

TEST(pause_outlasts_years_and_stops_lines_with_every)
{
        lock_table_set_level(table, LEVEL_JOB_HOSTS);
        (void)add();
        ck_assert_int_eq(ask_due(LOCK_DUE_PAUSE, 0), LOCK_ACCEPTED);
        at(1000, 12);
        reset();
        ck_assert(!start(OK));
        ck_assert(!start_every(OK));
        host.id = job()->pause_id - 1;
        ck_assert_int_eq(ask_due(LOCK_DUE_RESUME, 0), LOCK_NOT_OWNER);
        host.id++;
        ck_assert_int_eq(ask_due(LOCK_DUE_RESUME, 0), LOCK_ACCEPTED);
        ck_assert(!start(OK));
        at(1001, 2);
        ck_assert(start(OK));
}

TEST(full_list_of_hosts_drops_the_oldest_but_not_for_another_user)
{
        lock_table_set_level(table, LEVEL_JOB_HOSTS);
        host.uid = 33;
        (void)add();
        host.user = "uid:1000";
        for (; host.number < LIMIT_JOB_HOSTS; host.number++)
                ck_assert_int_eq(ask_due(LOCK_DUE_SET_HOST, 0), LOCK_ACCEPTED);
        ck_assert_int_eq(ask_due(LOCK_DUE_SET_HOST, 0), LOCK_FOREIGN_JOB);
        host.user = WWW;
        ck_assert_int_eq(ask_due(LOCK_DUE_SET_HOST, 0), LOCK_ACCEPTED);
        ck_assert_uint_eq(job()->hosts.count, LIMIT_JOB_HOSTS);
        ck_assert_str_eq(job()->hosts.all->name, "web2");
        host.user = "uid:1000";
        host.schedule = "@yearly";
        ck_assert_int_eq(ask_due(LOCK_DUE_SET_HOST, 0), LOCK_FOREIGN_JOB);
}

TEST_LOOP(repeat_by_root_changes_no_owner, 0, 2)
{
        bool (*run)(uint16_t how) = _i == 0 ? start : start_every;

        lock_table_set_level(table, LEVEL_JOB_HOSTS);
        host.user = WWW;
        ck_assert(run(FAILED));
        at(1, 12);
        reset();
        host.user = ROOT;
        ck_assert(run(OK));
        host.user = WWW;
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
}

/* Removes a job of WWW. Then a host on which that user has another uid starts it, and so records itself. */
static void remove_and_start_as_stranger(void)
{
        ck_assert_int_eq(remove_job(), LOCK_ACCEPTED);
        host.user = "uid:1000";
        host.grace_ms = YEAR_MS;
        ck_assert_int_eq(ask_due(LOCK_DUE_SET_HOST, 0), LOCK_ACCEPTED);
}

/* Members of version 1.8.0 apply the same entries, so below level 10 the table must do what they do. */
TEST_LOOP(start_with_another_uid_revives_a_job_as_it_was, 2 * LEVEL_JOB_HOSTS, 2 * LEVEL_NEXT)
{
        const unsigned level = (unsigned)_i / 2;
        const bool is_paused = _i % 2;

        lock_table_set_level(table, level);
        host.user = WWW;
        ck_assert(start(OK));
        if (is_paused)
                ck_assert_int_eq(ask_due(LOCK_DUE_PAUSE, 0), LOCK_ACCEPTED);
        const uint64_t pause_id = job()->pause_id;
        remove_and_start_as_stranger();

        ck_assert_int_eq(ask_due(LOCK_DUE_REVIVE, 0), LOCK_ACCEPTED);
        ck_assert(job()->state.is_removed == (level < LEVEL_REVIVAL));
        ck_assert_uint_eq(job()->pause_id, pause_id);
        ck_assert_uint_eq(job()->run_count, 1);
        ck_assert_uint_eq(job()->state.schedule.grace_ms, HOUR_MS);
        ck_assert_int_eq(ask_due(LOCK_DUE_PAUSE, 0), LOCK_FOREIGN_JOB);
}

TEST(another_user_cannot_start_a_removed_job_over)
{
        lock_table_set_level(table, LEVEL_REVIVAL);
        host.user = WWW;
        ck_assert(start(OK));
        remove_and_start_as_stranger();

        host.grace_ms = HOUR_MS;
        ck_assert_int_eq(add(), LOCK_ACCEPTED);
        ck_assert_uint_eq(job()->run_count, 1);
        host.schedule = "@yearly";
        ck_assert_int_eq(ask_due(LOCK_DUE_REVIVE, 0), LOCK_FOREIGN_JOB);
        ck_assert(job()->state.is_removed);
}
