/* O16 to O18: the mails about a service, for a whole range of run times, pauses, stops, ends and hosts. The alarm looks
 * far more often than the real one, so a problem that flickers shows as a second mail.
 *
 * It plays every 19th case, which has each value of each range. WHOLE_SWEEP=1 plays them all, as "make long" does. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "dlockctl/alarm/changes.h"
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

struct trial {
        struct behaviour behaviour;
        const char *name;
        uint64_t passed_ms;
        /* The truth. down_ms is of the last ten minutes. */
        bool was_down[WINDOW_STEPS];
        uint64_t down_ms;
        /* The alarm. */
        bool is_told;
        unsigned mails;
};

#define EXPECT(trial, condition) \
        ck_assert_msg(condition, "%s, after %" PRIu64 " s: %s", (trial)->name, (trial)->passed_ms / 1000, #condition)

/* The real function would bring in the calls to systemd, which the kit replaces. */
const char *__wrap_host_own_name(void);
const char *__wrap_host_own_name(void)
{
        return "here";
}

static void check_words(const struct trial *trial, const struct problem *problem)
{
        EXPECT(trial, !strstr(problem->command, "break") && !strstr(problem->sentence, "break"));
        if (problem->kind == PROBLEM_SERVICE_CRASHING)
                EXPECT(trial, trial->behaviour.ending == ENDS_IN_CRASH && strstr(problem->sentence, "status 3"));
        if (strstr(problem->sentence, "stopping"))
                EXPECT(trial, strstr(problem->sentence, "has been for ") &&
                                      strcmp(problem->command, "systemctl status app.service") == 0);
}

static void let_alarm_look(struct trial *trial)
{
        PHRASE_SCOPE;
        _cleanup_problems_ struct problems *problems = problems_new();
        struct told told = { .topic = TOPIC_SERVICE, .subject = "app" };
        struct changes changes = { .problems = problems, .told = { .all = &told, .count = trial->is_told } };

        problems->lists_past_outages = true;
        world_find_problems(problems);
        EXPECT(trial, problems->count <= 1);
        if (problems->count > 0)
                check_words(trial, problems->all);
        changes_find(&changes);
        trial->mails += (unsigned)changes.counts[CHANGE_BEGAN];
        trial->is_told ^= changes_exist(&changes);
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
        } while (trial->passed_ms % LOOK_MS != 0);
        let_alarm_look(trial);
}

static void play(struct behaviour given)
{
        PHRASE_SCOPE;
        struct trial trial = { .behaviour = given };
        /* Without Restart=, the supervisor starts the service again. */
        bool needs_supervisor = given.pause_ms == 0 && given.ending != ENDS_BY_RESTART;
        uint64_t gap_ms = given.stop_ms + (needs_supervisor ? 5000 : given.pause_ms), cycle_ms = given.run_ms + gap_ms;
        bool ends_at_once = given.run_ms < 1500, crashes = given.ending == ENDS_IN_CRASH;
        bool is_well = !crashes && !ends_at_once && given.run_ms >= 3 * gap_ms;
        uint64_t end_ms = 10 * MINUTE_MS + MIN(5 * cycle_ms, cycle_ms + 20 * MINUTE_MS);

        trial.name = phrase("ending %d, run %" PRIu64 ", stop %" PRIu64 ", pause %" PRIu64 ", %zu hosts", given.ending,
                            given.run_ms, given.stop_ms, given.pause_ms, given.hosts);
        world_begin(&trial.behaviour);
        while (trial.passed_ms < end_ms) {
                pass_until_look(&trial);
                if (trial.down_ms >= 5 * MINUTE_MS + SLACK_MS)
                        EXPECT(&trial, trial.is_told);
                if (ends_at_once && trial.passed_ms >= 7 * MINUTE_MS)
                        EXPECT(&trial, trial.is_told);
                if (crashes && !ends_at_once && cycle_ms < 2 * MINUTE_MS && trial.passed_ms >= 5 * cycle_ms + SLACK_MS)
                        EXPECT(&trial, trial.is_told);
                if (is_well)
                        EXPECT(&trial, trial.mails == 0);
                /* After five minutes of work, the next outage is a new problem. */
                EXPECT(&trial, trial.mails <= (given.run_ms < 5 * MINUTE_MS ? 1 : 1 + trial.passed_ms / cycle_ms));
        }
        trial.behaviour = (struct behaviour){ .ending = given.ending, .run_ms = UINT64_MAX, .hosts = given.hosts };
        while (trial.is_told) {
                pass_until_look(&trial);
                EXPECT(&trial, trial.passed_ms < end_ms + 11 * MINUTE_MS);
        }
}

TEST_LOOP(a_mail_comes_when_promised_and_once_and_never_for_a_service_that_is_well, 0, ENDINGS)
{
        struct behaviour behaviour = { .ending = (enum ending)_i };
        /* Restart= does not apply after a command. And no person stops a service within its first seconds for ever. */
        bool is_by_hand = behaviour.ending == ENDS_BY_STOP || behaviour.ending == ENDS_BY_RESTART;
        size_t runs = ARRAY_SIZE(runs_ms), stops = ARRAY_SIZE(stops_ms),
               pauses = is_by_hand ? 1 : ARRAY_SIZE(pauses_ms);
        size_t stride = getenv("WHOLE_SWEEP") ? 1 : 19;

        for (size_t number = (size_t)_i % stride; number < runs * stops * WORLD_HOSTS_MAX * pauses; number += stride) {
                behaviour.run_ms = runs_ms[number % runs] + (is_by_hand ? 3000 : 0);
                behaviour.stop_ms = stops_ms[number / runs % stops];
                behaviour.hosts = 1 + number / runs / stops % WORLD_HOSTS_MAX;
                behaviour.pause_ms = pauses_ms[number / runs / stops / WORLD_HOSTS_MAX];
                play(behaviour);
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
        play(examples[_i]);
}
