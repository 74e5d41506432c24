/* Whether the supervisor waits, restarts a service, or asks for a move (ADD-ONS.md V5, V32). */
#include "service/supervisor/remedy.h"
#include "unit/suite.h"

static struct remedy_history history;

static void begin(void)
{
        history = (struct remedy_history){ 0 };
}

static struct remedy decide(struct symptom symptom, uint64_t now_ms)
{
        symptom.unit = "app.service";
        symptom.now_ms = now_ms;

        const struct remedy remedy = remedy_decide(&history, &symptom);

        history = remedy.history;
        return remedy;
}

static bool moves_after_crash(uint64_t at_ms)
{
        return decide((struct symptom){ .kind = SYMPTOM_UNIT_RESTARTED, .since_ms = at_ms }, at_ms).asks_for_move;
}

FIXTURE(begin, NULL)

TEST(a_failed_unit_starts_after_four_seconds_if_systemd_has_answered)
{
        struct symptom failed = { .kind = SYMPTOM_UNIT_FAILED, .since_ms = 1000, .dpkg_runs = true };

        ck_assert(decide(failed, 4999).action == REMEDY_WAIT);
        ck_assert(decide(failed, 5000).action == REMEDY_RESTART);
        failed.is_uncertain = true;
        ck_assert(decide(failed, 5000).action == REMEDY_WAIT);
}

TEST(a_stopped_unit_starts_five_seconds_after_dpkg)
{
        struct symptom stopped = { .kind = SYMPTOM_UNIT_STOPPED, .since_ms = 1000, .dpkg_runs = true };

        ck_assert(decide(stopped, 60000).action == REMEDY_WAIT_FOR_DPKG);
        stopped.dpkg_runs = false;
        ck_assert(decide(stopped, 64999).action == REMEDY_WAIT);
        ck_assert(decide(stopped, 65000).action == REMEDY_RESTART);
}

TEST(three_failures_in_ten_minutes_of_one_grant_ask_for_a_move)
{
        ck_assert(!moves_after_crash(1000) && !moves_after_crash(300000) && !moves_after_crash(601000));
        ck_assert(moves_after_crash(602000));
        remedy_note_grant(&history);
        ck_assert(!moves_after_crash(603000));
}

TEST(a_failing_check_asks_for_a_move_and_then_restarts_after_pauses_that_double)
{
        static const uint64_t pauses_ms[] = { 15000, 30000, 60000, 120000, 240000, 480000, 600000, 600000 };
        const struct symptom fails = { .kind = SYMPTOM_CHECK, .failed_checks = 3, .has_new_result = true };
        uint64_t now_ms = 1000;

        for (size_t i = 0; i < ARRAY_SIZE(pauses_ms); i++) {
                ck_assert(decide(fails, now_ms).asks_for_move);
                now_ms += pauses_ms[i];
                ck_assert(decide(fails, now_ms - 1).action == REMEDY_WAIT);
                ck_assert(decide(fails, now_ms).action == REMEDY_RESTART);
        }
}

TEST(a_dead_link_asks_for_a_move_after_three_seconds_and_restarts_nothing)
{
        const struct symptom dead = { .kind = SYMPTOM_DEAD_LINK, .since_ms = 1000 };

        ck_assert(!decide(dead, 3999).asks_for_move && decide(dead, 4000).asks_for_move);
        ck_assert(decide(dead, 900000).action == REMEDY_WAIT);
}
