/* A told problem hides no worse one of the same subject (ADD-ONS.md N7). service/test_outages.c has more services. */
#include <string.h>

#include "base/alloc.h"
#include "base/os/clock.h"
#include "dlockctl/alarm/changes.h"
#include "dlockctl/alarm/told_state.h"
#include "format/trouble.h"
#include "report/maps.h"
#include "report/problems_internal.h"
#include "unit/suite.h"

static struct problems *problems;
static const char *record; /* the state of the told lock; NULL: nothing is told */

static void begin(void)
{
        problems = problems_new();
        problems->members = alloc_zeroed(1, sizeof(struct members) + sizeof(struct member));
        record = NULL;
}

static void end(void)
{
        problems_free(&problems);
}

FIXTURE(begin, end)

/* Lets the alarm look at the one problem of the list. Returns true if it sends a message. */
static bool is_mailed(void)
{
        ck_assert_uint_eq(problems->count, 1);

        struct told told = { .topic = problems->all->topic, .subject = problems->all->subject };
        struct changes changes = { .problems = problems, .told = { .all = &told, .count = record != NULL } };

        told_state_parse(record ?: "", &told);
        changes_find(&changes);
        ck_assert_uint_eq(changes.count, 1);
        record = told_state_format(problems->all, changes.items->harms);
        free(changes.items);
        problems_clear(problems);
        return changes_exist(&changes);
}

TEST(the_stored_words_never_change_and_later_ones_are_skipped)
{
        unsigned set = 0;

        ck_assert_str_eq(harms_format(~0U), "harms=unsteady,failing,down,hanging,setup,unguarded,unstopped");
        ck_assert(harms_parse("harms=downcast,setup,later", &set) && set == HARM_SETUP);
        ck_assert_str_eq(harms_format(HARM_RESTARTED | HARM_SETUP), "harms=unsteady,only-restarted,setup");
        ck_assert(harms_parse("harms=unsteady,only-restarted", &set) && set == HARM_RESTARTED);
        ck_assert(harms_parse("harms=unsteady", &set) && set == (HARM_RESTARTED | HARM_UNSTEADY));
        ck_assert(!harms_parse("", &set));
}

/* --- jobs --- */

#define HOUR_MS UINT64_C(3600000)
static uint64_t interval_ms = 6 * HOUR_MS;

/* results has the newest run first: "x" has failed, and "." has succeeded. */
static bool mails_job(const char *results, enum job_trouble condition)
{
        struct job job = { .name = "backup", .run_count = strlen(results) };

        for (size_t i = 0; i < job.run_count; i++) {
                job.runs[i].result = results[i] == 'x' ? JOB_FAILED : JOB_OK;
                job.runs[i].due_wall_ms = (100 - i) * interval_ms;
        }
        job.condition = condition;
        problems_find_job(problems, &job);
        return is_mailed();
}

TEST(an_unreliable_job_is_told_again_each_time_that_it_stops_working)
{
        ck_assert(mails_job("x", JOB_FAILING));
        for (int round = 0; round < 2; round++) {
                ck_assert(!mails_job(".x.x.x.x.x", JOB_WELL) && !mails_job("xxxx.x.x.x.x", JOB_FAILING));
                ck_assert(mails_job("xxxxx.x.x.x.x", JOB_FAILING) && !mails_job("xxxxxx", JOB_FAILING));
        }
}

TEST(failures_within_one_day_may_be_chance)
{
        interval_ms = 4 * HOUR_MS;
        ck_assert(mails_job(".x.x.x.x.x", JOB_WELL) && !mails_job("xxxxxx.x.x.x.x", JOB_FAILING));
        ck_assert(mails_job("xxxxxxx.x.x.x.x", JOB_FAILING));
        interval_ms = 6 * HOUR_MS;
}

static const enum job_trouble late_conditions[] = { JOB_MISSED, JOB_NO_SUCCESS, JOB_HANGS };

TEST_LOOP(a_failed_or_unreliable_job_is_told_again_if_it_hangs_or_no_longer_runs, 0, ARRAY_SIZE(late_conditions))
{
        ck_assert(mails_job("x", JOB_FAILING) && mails_job("x", late_conditions[_i]));
        ck_assert(!mails_job("xx", JOB_FAILING) && !mails_job("xx", late_conditions[_i]));
        ck_assert(!mails_job(".x.x.x.x.x", JOB_WELL) && mails_job(".x.x.x.x.x", late_conditions[_i]));
}

TEST(a_problem_that_an_older_version_has_told_is_not_repeated_but_can_get_worse)
{
        record = "";
        ck_assert(!mails_job(".", JOB_MISSED) && mails_job("x.", JOB_FAILING));
}

TEST(hosts_that_differ_do_not_hide_that_some_skip_the_job)
{
        struct job job = { .name = "backup", .age_ms = UINT32_MAX, .host_count = 2 };

        job.hosts[0] = (struct job_host){ .name = "a", .id = 1, .has_timer = true, .command_hash = 1 };
        job.hosts[1] = (struct job_host){ .name = "b", .id = 2, .has_timer = true, .command_hash = 2 };
        problems_find_job(problems, &job);
        ck_assert(is_mailed());
        job.deployed_hash = 2;
        job.deployed_age_ms = 1;
        problems_find_job(problems, &job);
        ck_assert(strstr(problems->all->sentence, "is skipped on") && is_mailed());
}

/* --- hosts and limits --- */

static bool mails_absence(bool is_voter)
{
        const struct member member = { .name = "web2", .voter = is_voter, .link.absent_ms = LIMIT_AWAY_MS };

        problems_find_absence(problems, &member);
        return is_mailed();
}

TEST(a_voter_that_is_away_is_worse_than_another_member)
{
        ck_assert(mails_absence(false) && mails_absence(true) && !mails_absence(true) && !mails_absence(false));
}

static bool mails_map(struct member_link link)
{
        problems->members->count = 1;
        problems->members->all[0] = (struct member){ .name = "web2", .address = "", .linked = true, .link = link };
        problems_find_maps(problems);
        return is_mailed();
}

TEST(a_repaired_map_hides_no_new_damage)
{
        const struct member_link damaged = { .map_fault = "damaged" }, repaired = { .map_repaired_ago_ms = 1 };

        ck_assert(mails_map(repaired) && mails_map(damaged) && !mails_map(repaired) && mails_map(damaged));
}

static bool mails_limit(const char *account)
{
        struct limit_usage usage = { .name = "locks", .used = 95, .most = 100 };

        (void)strcpy(usage.account, account);
        problems_find_limit(problems, &usage);
        return is_mailed();
}

TEST(the_limit_of_a_user_does_not_hide_that_of_the_cluster)
{
        ck_assert(mails_limit("uid:1000") && mails_limit("") && !mails_limit("uid:1000") && !mails_limit(""));
}

/* --- services --- */

/* The holder has been in its state for an hour. */
static bool mails_service(const char *holder_state, const char *standby_state, const char *words)
{
        struct service_host holder = { .token = 1, .since_wall_ms = clock_wall_ms() - 3600000 }, standby = { 0 };
        const struct service service = { .name = "app", .holders = { &holder, 1, 1 }, .next = { &standby, 1, 1 } };

        service_state_parse(holder_state, &holder.state);
        service_state_parse(standby_state, &standby.state);
        problems_find_service(problems, &service, (struct service_outage){ 0 });
        ck_assert_msg(problems->count == 1 && strstr(problems->all->sentence, words), "no problem says: %s", words);
        return is_mailed();
}

/* Each list goes from mild to bad. */
static const struct {
        const char *state, *words;
} holders[] = {
        { "running", "" },
        { "running; crashes=4", "keeps crashing" },
        { "failing; crashes=4", "is unhealthy" },
        { "stopped; crashes=4", "runs nowhere" },
}, standbys[] = {
        { "starting; missing=a.service", "not installed" },
        { "starting; ungated=a.service", "may run on several hosts" },
        { "starting; failed=a.service", "has failed to stop" },
};

TEST_LOOP(no_warning_hides_a_turn_for_the_worse, 0, ARRAY_SIZE(standbys))
{
        ck_assert(mails_service("running", standbys[_i].state, standbys[_i].words));
        for (size_t from = 0; from < ARRAY_SIZE(holders); from++)
                for (size_t to = 0; to < ARRAY_SIZE(holders); to++) {
                        (void)mails_service(holders[from].state, standbys[_i].state, holders[from].words);
                        ck_assert(mails_service(holders[to].state, standbys[_i].state, holders[to].words) ==
                                  (to > from));
                }
}

TEST_LOOP(no_outage_hides_a_worse_warning, 0, ARRAY_SIZE(holders))
{
        for (size_t i = 0; i < ARRAY_SIZE(standbys); i++) {
                ck_assert(mails_service(holders[_i].state, standbys[i].state, standbys[i].words));
                ck_assert(!mails_service(holders[_i].state, standbys[i].state, standbys[i].words));
        }
}

TEST(the_problem_of_a_slow_start_names_the_option)
{
        ck_assert(mails_service("starting", "starting; start=prolonged", "add --again app --grace TIME"));
        ck_assert(!mails_service("failing; start=overdue", "starting", "add --again app --grace TIME"));
        ck_assert(!mails_service("starting; start=assured", "starting", "until its --grace is over"));
}

static bool mails_trouble(const struct trouble *trouble)
{
        _cleanup_(bytes_done) struct bytes list = {};

        trouble_put(&list, trouble);
        problems->own_host = "web1";
        problems->own_troubles = phrase("%.*s", (int)list.size, (const char *)list.data);
        problems_find_hosts(problems, "");
        return is_mailed();
}

TEST(the_warning_of_a_host_is_told_again_once_when_it_becomes_a_fault)
{
        const struct trouble warning = { .key = "connections",
                                         .text = "nearly full",
                                         .kind = TROUBLE_KIND_NEARLY_FULL };
        const struct trouble fault = { .key = "connections", .text = "full", .kind = TROUBLE_KIND_FULL };

        ck_assert(mails_trouble(&warning) && !mails_trouble(&warning) && mails_trouble(&fault));
        ck_assert(!mails_trouble(&warning) && !mails_trouble(&fault));
}

TEST(the_harms_that_version_1_8_has_stored_for_a_trouble_are_not_its_words)
{
        struct told told;

        told_state_parse("harms=unsteady,failing", &told);
        ck_assert_str_eq(told.report, "");
}
