/* ADD-ONS.md O16 to O18, O20, O21, N7, V26 and V27: the mails and moves of a service, for a whole range of run times,
 * pauses, stops, ends, checks, slow starts and hosts, also with an open warning and an operator's stop. The alarm looks
 * far more often than the real one, so a problem that flickers shows as a second mail.
 *
 * It plays a sample of the situations. WHOLE_SWEEP=1 plays them all, as "make long" does.
 *
 * A change that mends one alarm can lose another. So OUTCOMES=1 prints one line for each situation, with its mails, its
 * moves and the first promise that it broke, and goes on. Compare these lines before and after each such change. */
#include <inttypes.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/phrase.h"
#include "dlockctl/alarm/changes.h"
#include "report/job_words.h"
#include "unit/outages_kit.h"
#include "unit/suite.h"

#define MINUTE_MS UINT64_C(60000)
#define WINDOW_STEPS (10 * MINUTE_MS / WORLD_STEP_MS)
/* It shares no divisor with the rhythm of any service here. */
#define LOOK_MS 19700
/* The supervisor sees each end up to a second late, and most starts too. */
#define SLACK_MS 30000

static const uint64_t runs_ms[] = { 100, 1200, 2000, 6000, 20000, 60000, 150000, 280000, 600000 };
static const uint64_t pauses_ms[] = { 0, 100, 3000, 15000, 90000, 170000, 600000 };
static const uint64_t stops_ms[] = { 0, 7000, 120000, 3600000 };

static const uint64_t starts_ms[] = { 3000, 80000, 105000, 200000, 400000, 1000000, 1800000, 6000000 };

/* The events around the fault of the service. */
enum setting {
        PLAIN,
        WITH_CHECK,      /* which passes while the service works */
        NEVER_READY,     /* its check never passes */
        BESIDE_OK_HOST,  /* the same, but the service works on the last host */
        AFTER_WARNING,   /* a mail has said that a standby lacks the unit */
        STOP_FOR_REPAIR, /* the operator stops the service, repairs it, and starts it */
        SETTINGS
};

struct trial {
        struct behaviour behaviour;
        const char *name;
        const char *broken; /* the first promise that was broken; NULL: none */
        uint64_t passed_ms;
        /* The truth. down_ms is of the last ten minutes. The other times are of the first such event, or 0. */
        bool was_down[WINDOW_STEPS];
        uint64_t down_ms, worked_ms, moved_ms, mailed_ms;
        /* The alarm. is_told and mails leave the warning out. */
        struct told record;
        bool has_record, is_told;
        unsigned mails;
        bool has_told_only_restarts; /* so one more mail may tell of a worse fault */
        bool has_told_next_try;      /* a mail has said when dlock starts the service again, and how to do that now */
};

static void note_broken(struct trial *trial, const char *promise)
{
        if (!getenv("OUTCOMES"))
                ck_abort_msg("%s, after %" PRIu64 " s: %s", trial->name, trial->passed_ms / 1000, promise);
        trial->broken = trial->broken ?: promise;
}

#define EXPECT(trial, condition) ((condition) ? (void)0 : note_broken(trial, #condition))

/* The real function would bring in the calls to systemd, which the kit replaces. */
const char *__wrap_host_own_name(void);
const char *__wrap_host_own_name(void)
{
        return "here";
}

static void check_words(struct trial *trial, const struct problem *problem)
{
        EXPECT(trial, !strstr(problem->command, "break") && !strstr(problem->sentence, "break"));
        if (strstr(problem->sentence, "crash"))
                EXPECT(trial, trial->behaviour.ending == ENDS_IN_CRASH && strstr(problem->sentence, "status 3"));
        if (strstr(problem->sentence, "stopping"))
                EXPECT(trial, strstr(problem->sentence, "has been for ") &&
                                      strcmp(problem->command, "systemctl status app.service") == 0);
}

static void record_change(struct trial *trial, const struct change *change)
{
        trial->has_record = change->problem != NULL;
        trial->record.harms = change->harms;
        trial->record.has_harms = true;
        if (!change->problem) {
                trial->is_told = false;
        } else if (change->kind == CHANGE_BEGAN && change->problem->kind != PROBLEM_SERVICE_SETUP) {
                trial->is_told = true;
                trial->mails++;
                trial->has_told_only_restarts |= (change->harms & HARM_DEGREES) == HARM_RESTARTED;
                trial->has_told_next_try |= strstr(change->problem->sentence, "dlock will try again by") &&
                                            strstr(change->problem->sentence, "try now with");
                trial->mailed_ms = trial->mailed_ms ?: trial->passed_ms;
        }
}

static void let_alarm_look(struct trial *trial)
{
        PHRASE_SCOPE;
        _cleanup_problems_ struct problems *problems = problems_new();
        struct changes changes = { .problems = problems, .told = { &trial->record, .count = trial->has_record } };

        problems->lists_past_outages = true;
        world_find_problems(problems);
        EXPECT(trial, problems->count <= 1);
        if (problems->count > 0)
                check_words(trial, problems->all);
        changes_find(&changes);
        if (changes.count > 0)
                record_change(trial, changes.items);
        free(changes.items);
}

static void pass_until_look(struct trial *trial)
{
        do {
                bool *was_down = &trial->was_down[trial->passed_ms / WORLD_STEP_MS % WINDOW_STEPS];

                trial->down_ms -= *was_down ? WORLD_STEP_MS : 0;
                *was_down = !world_step();
                trial->down_ms += *was_down ? WORLD_STEP_MS : 0;
                trial->passed_ms += WORLD_STEP_MS;
                if (trial->worked_ms == 0 && !*was_down)
                        trial->worked_ms = trial->passed_ms;
                if (trial->moved_ms == 0 && world_get_deeds().moves > 0)
                        trial->moved_ms = trial->passed_ms;
        } while (trial->passed_ms % LOOK_MS != 0);
        let_alarm_look(trial);
}

static void pass_time(struct trial *trial, uint64_t time_ms)
{
        for (const uint64_t end_ms = trial->passed_ms + time_ms; trial->passed_ms < end_ms;)
                pass_until_look(trial);
}

static void begin_trial(struct trial *trial, struct behaviour given, enum setting setting)
{
        *trial = (struct trial){ .behaviour = given, .record = { .topic = TOPIC_SERVICE, .subject = "app" } };
        trial->name = phrase("setting %d, ending %d, run %" PRIu64 ", stop %" PRIu64 ", pause %" PRIu64
                             ", start %" PRIu64 ", grace %" PRIu64 ", %zu hosts",
                             setting, given.ending, given.run_ms, given.stop_ms, given.pause_ms, given.ready_ms,
                             given.grace_ms, given.hosts);
        world_begin(&trial->behaviour);
        if (setting != AFTER_WARNING)
                return;
        trial->behaviour = (struct behaviour){ .run_ms = NEVER, .hosts = given.hosts, .has_warning = true };
        pass_until_look(trial);
        EXPECT(trial, trial->has_record);
        trial->behaviour = given;
        trial->behaviour.has_warning = true;
}

static void end_trial(const struct trial *trial)
{
        if (!getenv("OUTCOMES"))
                return;
        (void)printf("%s: %u mails from %" PRIu64 " s, %u moves from %" PRIu64 " s, works from %" PRIu64 " ms; %s\n",
                     trial->name, trial->mails, trial->mailed_ms / 1000, world_get_deeds().moves,
                     trial->moved_ms / 1000, trial->worked_ms, trial->broken ?: "ok");
        (void)fflush(stdout);
}

/* --- a service that keeps ending --- */

/* Without Restart=, the supervisor starts the service again. */
static bool needs_supervisor(const struct behaviour *given)
{
        return given->pause_ms == 0 && given->ending != ENDS_BY_RESTART;
}

static uint64_t find_cycle_ms(const struct behaviour *given)
{
        return given->run_ms + given->stop_ms + (needs_supervisor(given) ? 5000 : given->pause_ms);
}

static uint64_t count_allowed_mails(const struct trial *trial)
{
        const struct behaviour *given = &trial->behaviour;
        const bool can_be_unhealthy = given->ending == ENDS_IN_HANG || given->ready_ms > 0;
        const uint64_t off_ms = given->stop_ms + given->pause_ms;
        /* That an unhealthy service no longer runs at all is worse. */
        const uint64_t per_problem = can_be_unhealthy && off_ms >= 3 * MINUTE_MS ? 2 : 1;

        /* After five minutes of work, the next outage is a new problem. */
        if (given->run_ms >= 5 * MINUTE_MS && given->ready_ms == 0)
                return per_problem * (1 + trial->passed_ms / find_cycle_ms(given));
        /* A failed check is told at once, so each hang is a problem of its own until there is a series. */
        if (given->ending == ENDS_IN_HANG && given->ready_ms == 0)
                return 5;
        /* A move adds a stop. If only that makes an outage of five minutes, it is worse than the earlier ones. */
        if (given->hosts > 1 && off_ms < 5 * MINUTE_MS && off_ms + given->stop_ms >= 5 * MINUTE_MS)
                return 2;
        /* After the good run during the warning, the next start still counts as a run. So a service with long pauses is
         * first unreliable, and then runs nowhere. */
        if (given->has_warning && given->run_ms < 1500 && off_ms > MINUTE_MS)
                return 2;
        return per_problem;
}

static void check_mails(struct trial *trial)
{
        const struct behaviour *given = &trial->behaviour;
        const struct deeds deeds = world_get_deeds();
        const uint64_t cycle_ms = find_cycle_ms(given);
        const bool ends_at_once = given->run_ms < 1500, crashes = given->ending == ENDS_IN_CRASH;
        const bool has_runs = !ends_at_once && given->ready_ms == 0;
        const bool is_worker = has_runs && !crashes && !needs_supervisor(given);

        if (trial->down_ms >= 5 * MINUTE_MS + SLACK_MS)
                EXPECT(trial, trial->is_told);
        if (ends_at_once && trial->passed_ms >= 7 * MINUTE_MS)
                EXPECT(trial, trial->is_told);
        if (crashes && has_runs && cycle_ms < 2 * MINUTE_MS && trial->passed_ms >= 5 * cycle_ms + SLACK_MS)
                EXPECT(trial, trial->is_told);
        if (has_runs && MAX(deeds.restarts, deeds.moves) > 5)
                EXPECT(trial, trial->is_told);
        if (is_worker && 4 * given->run_ms >= 3 * cycle_ms)
                EXPECT(trial, trial->mails == 0 && deeds.moves == 0);
        EXPECT(trial, trial->mails <= count_allowed_mails(trial) + trial->has_told_only_restarts);
}

static void repair(struct trial *trial)
{
        trial->behaviour = (struct behaviour){ .ending = trial->behaviour.ending,
                                               .run_ms = NEVER,
                                               .hosts = trial->behaviour.hosts };
}

static void repair_in_place(struct trial *trial)
{
        /* dlock may act at every third end, and then waits for five such intervals. */
        const uint64_t end_ms = trial->passed_ms + 11 * MINUTE_MS + 15 * find_cycle_ms(&trial->behaviour);

        repair(trial);
        while (trial->is_told && trial->passed_ms < end_ms)
                pass_until_look(trial);
        EXPECT(trial, !trial->is_told);
}

static void stop_repair_and_start(struct trial *trial)
{
        const unsigned mails_before = trial->mails;

        world_set_stopped(true);
        repair(trial);
        pass_until_look(trial);
        EXPECT(trial, !trial->is_told);
        /* With a check, the alarm sees the service start. */
        trial->behaviour.ready_ms = 2 * (uint64_t)LOOK_MS;
        world_set_stopped(false);
        pass_time(trial, 2 * MINUTE_MS);
        EXPECT(trial, trial->mails == mails_before);
}

/* On each bad host, the service must move by its seventh end, or when its grace is over. */
static void expect_move_to_ok_host(struct trial *trial)
{
        const struct behaviour *given = &trial->behaviour;
        const bool ends_in_grace = given->ending != ENDS_IN_HANG && given->run_ms < 100000;
        const uint64_t stay_ms = (ends_in_grace ? 7 * find_cycle_ms(given) : 100000) + given->stop_ms + 2000;
        /* Failures count for ten minutes, and a restart by hand is none. */
        const bool may_stay =
                ends_in_grace && (find_cycle_ms(given) >= 5 * MINUTE_MS || given->ending == ENDS_BY_RESTART);

        while (trial->worked_ms == 0 && trial->passed_ms < 80 * MINUTE_MS)
                pass_until_look(trial);
        if (may_stay || given->stop_ms > 10 * MINUTE_MS)
                EXPECT(trial, trial->worked_ms > 0 || trial->is_told);
        else
                EXPECT(trial, trial->worked_ms > 0 && trial->worked_ms <= (given->hosts - 1) * stay_ms + 1000);
}

static void play(struct behaviour given, enum setting setting)
{
        PHRASE_SCOPE;
        struct trial trial;
        const uint64_t cycle_ms = find_cycle_ms(&given);
        const uint64_t length_ms = 10 * MINUTE_MS + MIN(8 * cycle_ms, 80 * MINUTE_MS);

        given.last_host_is_ok = setting == BESIDE_OK_HOST;
        given.ready_ms = setting == NEVER_READY || setting == BESIDE_OK_HOST ? NEVER : 0;
        given.has_check = given.ending == ENDS_IN_HANG || (setting != PLAIN && setting != AFTER_WARNING);
        begin_trial(&trial, given, setting);
        if (setting == BESIDE_OK_HOST) {
                expect_move_to_ok_host(&trial);
        } else {
                while (trial.passed_ms < length_ms) {
                        pass_until_look(&trial);
                        check_mails(&trial);
                }
                if (setting == STOP_FOR_REPAIR)
                        stop_repair_and_start(&trial);
                else
                        repair_in_place(&trial);
        }
        end_trial(&trial);
}

TEST_LOOP(a_mail_comes_when_promised_and_once_and_never_for_a_service_that_is_well, 0, (int)ENDINGS *(int)SETTINGS)
{
        struct behaviour behaviour = { .ending = (enum ending)(_i % ENDINGS) };
        const enum setting setting = (enum setting)(_i / ENDINGS);
        /* Restart= applies neither after a command nor to a hang. And no person stops a service within its first
         * seconds for ever. */
        const bool exits = behaviour.ending < ENDS_BY_STOP;
        const size_t runs = ARRAY_SIZE(runs_ms), pauses = exits ? ARRAY_SIZE(pauses_ms) : 1;
        /* The long stops take the most time, so only the first setting has them. */
        const size_t stops = setting == PLAIN ? ARRAY_SIZE(stops_ms) : 2;
        const size_t stride = getenv("WHOLE_SWEEP") ? 1 : 37;

        for (size_t number = (size_t)_i % stride; number < runs * stops * WORLD_HOSTS_MAX * pauses; number += stride) {
                behaviour.run_ms = runs_ms[number % runs] + (exits ? 0 : 3000);
                behaviour.stop_ms = stops_ms[number / runs % stops];
                behaviour.hosts = 1 + number / runs / stops % WORLD_HOSTS_MAX;
                behaviour.pause_ms = pauses_ms[number / runs / stops / WORLD_HOSTS_MAX];
                play(behaviour, setting);
        }
}

/* The cases that system/service/test_effects.py plays with systemd. */
static const struct behaviour examples[] = {
        { ENDS_BY_RESTART, .run_ms = 60000, .stop_ms = 3600000, .hosts = 3 },
        { ENDS_IN_CRASH, .run_ms = 3000, .pause_ms = 90000, .hosts = 3 },
        { ENDS_CLEANLY, .run_ms = 3000, .pause_ms = 90000, .hosts = 3 },
        { ENDS_CLEANLY, .run_ms = 2000, .pause_ms = 100, .hosts = 3 },
        { ENDS_AT_LIMIT, .run_ms = 20000, .pause_ms = 100, .hosts = 3 },
        { ENDS_BY_STOP, .run_ms = 30000, .hosts = 3 },
};

TEST_LOOP(the_examples_keep_the_promises_too, 0, ARRAY_SIZE(examples))
{
        play(examples[_i], PLAIN);
}

/* --- a problem that gets worse --- */

static void expect_one_more_mail(struct trial *trial, struct behaviour next)
{
        const unsigned mails_before = trial->mails;

        next.hosts = trial->behaviour.hosts;
        next.has_warning = true;
        trial->behaviour = next;
        pass_time(trial, 7 * MINUTE_MS);
        EXPECT(trial, trial->mails == mails_before + 1);
        pass_time(trial, 10 * MINUTE_MS);
        EXPECT(trial, trial->mails == mails_before + 1);
}

TEST_LOOP(each_turn_for_the_worse_is_told_once_although_the_problem_never_ends, 1, WORLD_HOSTS_MAX + 1)
{
        PHRASE_SCOPE;
        const struct behaviour well = { .run_ms = NEVER, .hosts = (size_t)_i, .has_warning = true };
        const struct behaviour loops[] = { { ENDS_IN_CRASH, .run_ms = 20000 }, { ENDS_CLEANLY, .run_ms = 60000 } };
        struct trial trial;

        begin_trial(&trial, well, AFTER_WARNING);
        for (size_t i = 0; i < ARRAY_SIZE(loops); i++) {
                expect_one_more_mail(&trial, loops[i]);
                expect_one_more_mail(&trial, (struct behaviour){ ENDS_IN_CRASH, .run_ms = 100 });
                trial.behaviour = well;
                pass_time(&trial, 11 * MINUTE_MS);
                EXPECT(&trial, trial.has_record);
        }
}

TEST_LOOP(a_service_that_needs_dlock_once_an_hour_is_told_once, 1, WORLD_HOSTS_MAX + 1)
{
        PHRASE_SCOPE;
        struct trial trial;

        begin_trial(&trial, (struct behaviour){ ENDS_CLEANLY, .run_ms = 60 * MINUTE_MS, .hosts = (size_t)_i }, PLAIN);
        pass_time(&trial, 7 * trial.behaviour.run_ms);
        EXPECT(&trial, trial.is_told && trial.mails == 1);
}

/* With no standby, the log shows a release and a new grant, as it does after "service stop" and "start". */
TEST(restarts_of_the_only_hold_unit_hide_no_outage)
{
        PHRASE_SCOPE;
        const struct behaviour given = { .run_ms = NEVER, .ready_ms = 80000, .has_check = true, .hosts = 1 };
        struct trial trial;

        begin_trial(&trial, given, WITH_CHECK);
        while (trial.down_ms < 5 * MINUTE_MS + SLACK_MS) {
                pass_time(&trial, 90000);
                world_restart_hold();
        }
        EXPECT(&trial, trial.is_told && trial.mails == 1);
}

/* --- a slow start --- */

static void play_slow_start(struct behaviour given)
{
        PHRASE_SCOPE;
        struct trial trial;
        /* The times double, so all interrupted starts of one host take less than two whole ones. */
        const uint64_t limit_ms = (2 * given.hosts + 1) * (given.ready_ms + MINUTE_MS);

        given.run_ms = NEVER;
        given.has_check = true;
        begin_trial(&trial, given, WITH_CHECK);
        while (trial.worked_ms == 0 && trial.passed_ms < limit_ms) {
                pass_until_look(&trial);
                if (trial.worked_ms == 0 && trial.down_ms >= 5 * MINUTE_MS + SLACK_MS)
                        EXPECT(&trial, trial.is_told);
        }
        EXPECT(&trial, trial.worked_ms > 0);
        EXPECT(&trial, world_get_deeds().hasty_ones == 0);
        if (given.ready_ms <= MAX(given.grace_ms, UINT64_C(90000)))
                EXPECT(&trial, world_get_deeds().interruptions == 0);

        const struct deeds before = world_get_deeds();

        pass_time(&trial, 11 * MINUTE_MS);
        EXPECT(&trial, world_get_deeds().moves == before.moves && world_get_deeds().restarts == before.restarts);
        EXPECT(&trial, !trial.is_told && trial.mails <= 1);
        end_trial(&trial);
}

TEST_LOOP(a_start_that_would_finish_without_dlock_finishes_with_it, 0, ARRAY_SIZE(starts_ms))
{
        for (size_t hosts = 1; hosts <= WORLD_HOSTS_MAX; hosts++) {
                play_slow_start((struct behaviour){ .ready_ms = starts_ms[_i], .hosts = hosts });
                play_slow_start((struct behaviour){ .ready_ms = starts_ms[_i], .hosts = hosts, .stop_ms = 7000 });
                play_slow_start((struct behaviour){ .ready_ms = starts_ms[_i], .hosts = hosts, .grace_ms = 1800000 });
        }
}

/* Every ten minutes, that standby seems healthy again. */
TEST_LOOP(a_slow_start_finishes_beside_a_standby_on_which_each_start_fails, 0, 4 * ARRAY_SIZE(starts_ms))
{
        PHRASE_SCOPE;
        const struct behaviour given = { .ending = _i % 2 ? ENDS_IN_CRASH : ENDS_CLEANLY,
                                         .pause_ms = pauses_ms[_i / 2 % 2],
                                         .ready_ms = starts_ms[_i / 4],
                                         .run_ms = NEVER,
                                         .hosts = 2,
                                         .has_check = true,
                                         .last_host_fails = true };
        struct trial trial;

        begin_trial(&trial, given, WITH_CHECK);
        while (trial.worked_ms == 0 && trial.passed_ms < 3 * given.ready_ms + 5 * MINUTE_MS)
                pass_until_look(&trial);
        EXPECT(&trial, trial.worked_ms > 0);
        end_trial(&trial);
}

TEST_LOOP(a_healthy_standby_that_comes_late_need_not_wait_for_a_prolonged_start, 2, 30)
{
        PHRASE_SCOPE;
        struct trial trial;

        begin_trial(&trial, (struct behaviour){ .run_ms = NEVER, .ready_ms = NEVER, .has_check = true, .hosts = 1 },
                    BESIDE_OK_HOST);
        pass_time(&trial, (uint64_t)_i * MINUTE_MS);
        trial.behaviour.hosts = 2;
        trial.behaviour.last_host_is_ok = true;
        pass_until_look(&trial);
        EXPECT(&trial, trial.worked_ms > 0);
}

/* With the earlier outage, five minutes are reached before the start alone has taken so long. */
TEST_LOOP(a_mail_names_the_next_try_of_a_start_that_hangs_after_an_earlier_outage, 0, WORLD_HOSTS_MAX)
{
        for (uint64_t earlier_ms = 1000; earlier_ms < 4 * MINUTE_MS; earlier_ms += 13000) {
                PHRASE_SCOPE;
                const struct behaviour given = { .ending = ENDS_BY_RESTART,
                                                 .run_ms = earlier_ms + MINUTE_MS,
                                                 .ready_ms = earlier_ms,
                                                 .has_check = true,
                                                 .hosts = 1 + (size_t)_i,
                                                 .grace_ms = 35 * MINUTE_MS };
                struct trial trial;

                begin_trial(&trial, given, WITH_CHECK);
                while (!world_step())
                        continue;
                while (world_step())
                        continue;
                trial.behaviour.run_ms = trial.behaviour.ready_ms = NEVER;
                pass_time(&trial, 7 * MINUTE_MS);
                EXPECT(&trial, trial.has_told_next_try);
        }
}

/* The time that the problem names is rounded up, and a move comes a little before a restart would. */
TEST_LOOP(the_problem_of_a_start_that_hangs_says_when_dlock_tries_again, 0, 2 * WORLD_HOSTS_MAX)
{
        PHRASE_SCOPE;
        const struct behaviour given = { .run_ms = NEVER,
                                         .ready_ms = NEVER,
                                         .has_check = true,
                                         .hosts = 1 + (size_t)_i / 2,
                                         .grace_ms = _i % 2 ? 35 * MINUTE_MS : 0 };
        struct trial trial;

        begin_trial(&trial, given, NEVER_READY);
        pass_time(&trial, (getenv("WHOLE_SWEEP") ? 480 : 20) * MINUTE_MS);
        for (int round = 0; round < 2; round++) {
                _cleanup_problems_ struct problems *problems = problems_new();
                const unsigned before = world_get_deeds().interruptions;

                world_find_problems(problems);
                const char *sentence = problems->all->sentence;
                ck_assert(strstr(sentence, "try now with \"dlockctl service stop app; dlockctl service start app\""));
                while (world_get_deeds().interruptions == before)
                        (void)world_step();

                bool is_named = false;
                for (uint64_t ahead_ms = 0; ahead_ms <= 2 * MINUTE_MS; ahead_ms += MINUTE_MS)
                        is_named |= strstr(sentence, strrchr(jobs_when(clock_wall_ms() + ahead_ms), ' ')) != NULL;
                ck_assert_msg(is_named, "it was %s: %s", jobs_when(clock_wall_ms()), sentence);
                pass_time(&trial, MINUTE_MS);
        }
}
