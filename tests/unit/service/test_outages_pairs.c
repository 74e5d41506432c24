/* ADD-ONS.md N7, for all pairs of faults of a service, of a job and of a host: is the second told while the first is
 * open?
 *
 * Five alarms watch each story. Each looks every five minutes, but in another minute. A pair is "silent" if one of them
 * has told the first fault and not the second. The list silent_pairs must name exactly those. Do not add a pair to it
 * that a released version tells.
 *
 * It plays a sample of the services' pairs, and with WHOLE_SWEEP=1 all of them. OUTCOMES=1 prints the silent ones. */
#include <string.h>

#include "base/alloc.h"
#include "dlockctl/alarm/told_state.h"
#include "format/trouble.h"
#include "report/maps.h"
#include "report/problems_internal.h"
#include "unit/outages_kit.h"
#include "unit/suite.h"

/* Each of the first faults hides each of the second ones. */
static const struct {
        const char *first, *second, *reason;
} silent_pairs[] = {
        { "missing addresses ungated outside", "missing addresses", "people know that the service is set up wrongly" },
        { "ungated outside", "ungated outside", "people know that it can start without the lock" },
        { "stop-late stop-failed", "stop-late stop-failed", "people know that it may run on two hosts" },
        { "deploys hangs stuck-stop", "deploys hangs", "short outages that dlock ends are the mildest harm" },
        { "crashes hangs mostly-down never-ready cannot-start stuck-stop", "crashes hangs mostly-down",
          "it now runs at times, which is no worse" },
        { "cannot-start stuck-stop", "cannot-start stuck-stop never-ready", "people know that it runs nowhere" },
        { "fails lost endless", "fails lost", "people know that the job does not succeed" },
        { "endless", "missed", "people know that no new run starts" },
        { "full", "nearly-full", "it is milder" },
        { "damaged", "repaired", "it is milder" },
        { "voter-away", "learner-away", "the same member has only lost its vote" },
        { "cluster-limit", "user-limit", "it is milder" },
};

static bool has_word(const char *words, const char *word)
{
        return strstr(phrase(" %s ", words), phrase(" %s ", word)) != NULL;
}

static void judge_pair(const char *first, const char *second, bool is_silent)
{
        bool is_listed = false;

        for (size_t i = 0; i < ARRAY_SIZE(silent_pairs); i++)
                is_listed |= has_word(silent_pairs[i].first, first) && has_word(silent_pairs[i].second, second);
        if (!getenv("OUTCOMES"))
                ck_assert_msg(is_silent == is_listed, "after %s, %s is %s", first, second,
                              is_silent ? "silent" : "told");
        else if (is_silent)
                (void)dprintf(STDOUT_FILENO, "%s hides %s\n", first, second);
}

/* The real function would bring in the calls to systemd, which the kit replaces. */
const char *__wrap_host_own_name(void);
const char *__wrap_host_own_name(void)
{
        return "here";
}

/* --- the alarm --- */

#define ALARMS 5
#define RECORDS_MAX 4

struct record {
        enum problem_topic topic;
        char subject[64]; /* "": unused */
        char state[DLOCK_STATE_MAX + 1];
};

struct alarm {
        struct record records[RECORDS_MAX];
        unsigned mails;
};

static struct record *find_record(struct alarm *alarm, enum problem_topic topic, const char *subject)
{
        struct record *unused = NULL;

        for (struct record *record = alarm->records; record < alarm->records + RECORDS_MAX; record++) {
                if (record->topic == topic && strcmp(record->subject, subject) == 0)
                        return record;
                if (record->subject[0] == '\0')
                        unused = record;
        }
        ck_assert_ptr_nonnull(unused);
        unused->topic = topic;
        (void)strcpy(unused->subject, subject);
        return unused;
}

static void look(struct alarm *alarm, const struct problems *problems)
{
        struct told told[RECORDS_MAX];
        struct changes changes = { .problems = problems, .told.all = told };

        for (const struct record *record = alarm->records; record < alarm->records + RECORDS_MAX; record++) {
                if (record->subject[0] == '\0')
                        continue;
                told[changes.told.count] =
                        (struct told){ .topic = record->topic, .subject = phrase("%s", record->subject) };
                told_state_parse(record->state, &told[changes.told.count++]);
        }
        changes_find(&changes);
        for (const struct told *each = told; each < told + changes.told.count; each++) {
                const unsigned harms = changes_find_remaining_harms(&changes, each);

                if (harms != each->harms)
                        (void)strcpy(find_record(alarm, each->topic, each->subject)->state, harms_format(harms));
        }
        for (size_t i = 0; i < changes.count; i++) {
                const struct change *item = &changes.items[i];

                if (!item->problem)
                        find_record(alarm, item->told->topic, item->told->subject)->subject[0] = '\0';
                else if (!item->told || change_outdates_record(item))
                        (void)strcpy(find_record(alarm, item->problem->topic, item->problem->subject)->state,
                                     told_state_format(item->problem, item->harms));
                alarm->mails += item->kind == CHANGE_BEGAN;
        }
        free(changes.items);
}

/* Call this between the two faults. */
static void expect_first_mail(struct alarm *alarm, const char *fault)
{
        ck_assert_msg(alarm->mails > 0, "%s alone is not told", fault);
        alarm->mails = 0;
}

/* --- services --- */

/* A case without a run time is a warning. A warning and another fault last side by side. */
static const struct service_case {
        const char *name;
        struct behaviour behaviour;
} service_cases[] = {
        { "missing", { .faults = 1 << FAULT_MISSING } },
        { "addresses", { .has_other_address = true } },
        { "ungated", { .faults = 1 << FAULT_NO_GATE } },
        { "outside", { .faults = 1 << FAULT_OUTSIDE } },
        { "stop-late", { .faults = 1 << FAULT_STOP_LATE } },
        { "stop-failed", { .faults = 1 << FAULT_STOP_FAILED } },
        { "deploys", { ENDS_BY_STOP, .run_ms = 240000 } },
        { "crashes", { ENDS_IN_CRASH, .run_ms = 20000 } },
        { "hangs", { ENDS_IN_HANG, .run_ms = 100000 } },
        { "mostly-down", { ENDS_CLEANLY, .run_ms = 20000, .pause_ms = 90000 } },
        { "never-ready", { .run_ms = NEVER, .ready_ms = NEVER } },
        { "cannot-start", { ENDS_IN_CRASH, .run_ms = 100 } },
        { "stuck-stop", { ENDS_BY_RESTART, .run_ms = 60000, .stop_ms = NEVER } },
};

/* A little more than a minute, so that no alarm keeps the rhythm of a fault. */
#define MINUTE_STEPS 613

static void pass_minutes(int count, struct alarm alarms[ALARMS])
{
        for (int minute = 0; minute < count; minute++) {
                PHRASE_SCOPE;
                _cleanup_problems_ struct problems *problems = problems_new();

                for (int i = 0; i < MINUTE_STEPS; i++)
                        (void)world_step();
                problems->lists_past_outages = true;
                world_find_problems(problems);
                look(&alarms[minute % ALARMS], problems);
        }
}

static void add_fault(struct behaviour *behaviour, const struct behaviour *fault, struct alarm alarms[ALARMS])
{
        const struct behaviour before = *behaviour;
        const bool is_warning = fault->run_ms == 0;

        if (!is_warning)
                *behaviour = *fault;
        behaviour->hosts = before.hosts;
        behaviour->has_check = true;
        behaviour->faults = before.faults | fault->faults;
        behaviour->has_other_address = before.has_other_address || fault->has_other_address;
        pass_minutes(is_warning ? 10 : 30, alarms);
}

static void play_services(const struct service_case *first, const struct service_case *second)
{
        bool is_silent = false;

        for (size_t hosts = 1; hosts <= WORLD_HOSTS_MAX; hosts++) {
                struct behaviour behaviour = { .run_ms = NEVER, .hosts = hosts, .has_check = true };
                struct alarm alarms[ALARMS] = { 0 };

                world_begin(&behaviour);
                for (int i = 0; i < MINUTE_STEPS; i++)
                        (void)world_step();
                add_fault(&behaviour, &first->behaviour, alarms);
                for (size_t i = 0; i < ALARMS; i++)
                        expect_first_mail(&alarms[i], first->name);
                add_fault(&behaviour, &second->behaviour, alarms);
                for (size_t i = 0; i < ALARMS; i++)
                        is_silent |= alarms[i].mails == 0;
        }
        judge_pair(first->name, second->name, is_silent);
}

TEST_LOOP(the_second_fault_of_a_service_is_told, 0, ARRAY_SIZE(service_cases))
{
        const size_t first = (size_t)_i, count = ARRAY_SIZE(service_cases);

        for (size_t distance = 1; distance < count; distance += getenv("WHOLE_SWEEP") ? 1 : 6)
                play_services(&service_cases[first], &service_cases[(first + distance) % count]);
}

/* Most of the alarms look only before such an outage has lasted for five minutes, and after its end. */
TEST(deploys_hide_no_outage_of_five_minutes_and_no_crash_loop_after_it)
{
        struct behaviour behaviour = { ENDS_BY_STOP, .run_ms = 240000, .hosts = 1, .has_check = true,
                                       .grace_ms = 3600000 };
        struct alarm alarms[ALARMS] = { 0 };

        world_begin(&behaviour);
        pass_minutes(30, alarms);
        for (size_t i = 0; i < ALARMS; i++)
                expect_first_mail(&alarms[i], "deploys");
        behaviour.ready_ms = 310000;
        pass_minutes(5, alarms);
        behaviour.run_ms = 600000;
        pass_minutes(5, alarms);
        behaviour.ready_ms = 0;
        pass_minutes(40, alarms);
        for (size_t i = 0; i < ALARMS; i++)
                expect_first_mail(&alarms[i], "the outage");
        add_fault(&behaviour, &(struct behaviour){ ENDS_IN_CRASH, .run_ms = 20000 }, alarms);
        for (size_t i = 0; i < ALARMS; i++)
                ck_assert_uint_eq(alarms[i].mails, 1);
}

/* --- a nightly job. Each letter is a night: "." ok, "x" failed, "l" lost, "m" missed, "h" hangs --- */

static const struct {
        const char *name, *nights;
} job_cases[] = {
        { "flaky", "x.x.x.x.x.x." }, { "fails", "xxxxx" }, { "lost", "lllll" }, { "missed", "mm" }, { "endless", "h" },
};

static void add_run(struct job *job, enum job_result result, enum job_trouble condition)
{
        memmove(job->runs + 1, job->runs, sizeof(job->runs) - sizeof(job->runs[0]));
        job->run_count = MIN(job->run_count + 1, ARRAY_SIZE(job->runs));
        job->runs[0] = (struct job_run){ .result = result, .since_wall_ms = job->runs[1].since_wall_ms + 86400000 };
        job->condition = condition;
}

static void pass_night(struct job *job, char night, struct alarm *alarm)
{
        _cleanup_problems_ struct problems *problems = problems_new();

        if (job->due.is_running)
                job->runs[0].result = JOB_STOPPED;
        job->due.is_running = night == 'h';
        job->late = night != '.';
        if (night == 'm')
                job->condition = JOB_MISSED;
        else if (night == 'h')
                add_run(job, JOB_RUNS, JOB_HANGS);
        else if (night == '.')
                add_run(job, JOB_OK, JOB_WELL);
        else
                add_run(job, night == 'x' ? JOB_FAILED : JOB_LOST, JOB_FAILING);
        problems_find_job(problems, job);
        look(alarm, problems);
}

TEST_LOOP(the_second_fault_of_a_job_is_told, 0, ARRAY_SIZE(job_cases))
{
        for (size_t second = 0; second < ARRAY_SIZE(job_cases); second++) {
                struct job job = { .name = "app", .schedule = "30 2 * * *" };
                struct alarm alarm = { 0 };

                if (second == (size_t)_i)
                        continue;
                pass_night(&job, '.', &alarm);
                for (const char *night = job_cases[_i].nights; *night != '\0'; night++)
                        pass_night(&job, *night, &alarm);
                expect_first_mail(&alarm, job_cases[_i].name);
                for (const char *night = job_cases[second].nights; *night != '\0'; night++)
                        pass_night(&job, *night, &alarm);
                judge_pair(job_cases[_i].name, job_cases[second].name, alarm.mails == 0);
        }
}

/* The earlier failures are so rare, or so frequent, that each verdict on the job's reliability occurs. */
TEST_LOOP(each_series_of_five_failures_is_told, 1, 20)
{
        struct job job = { .name = "app", .schedule = "30 2 * * *" };
        struct alarm alarm = { 0 };

        for (int night = 1; night <= 60; night++)
                pass_night(&job, night % _i == 0 ? 'x' : '.', &alarm);
        for (int series = 0; series < 4; series++) {
                alarm.mails = 0;
                for (const char *night = "...xxxxx"; *night != '\0'; night++)
                        pass_night(&job, *night, &alarm);
                ck_assert_msg(alarm.mails > 0, "series %d is not told", series);
        }
}

/* --- a host. Each fault is what its node, or another one, then reports --- */

static const struct host_case {
        const char *name;
        struct trouble trouble;
        struct member_link link;
        bool votes;
        struct limit_usage usage;
} host_cases[] = {
        { "unit", .trouble = { .key = "dlock-web.service", .text = "it has failed" } },
        { "nearly-full", .trouble = { TROUBLE_KIND_NEARLY_FULL, "connections", .text = "it is nearly full" } },
        { "full", .trouble = { TROUBLE_KIND_FULL, "connections", .text = "it is full" } },
        { "low-disk", .link.disk = "low" },
        { "hung-disk", .link.writes = "hung" },
        { "repaired", .link.map_repaired_ago_ms = 1 },
        { "damaged", .link.map_fault = "damaged" },
        { "learner-away", .link.absent_ms = LIMIT_AWAY_MS },
        { "voter-away", .link.absent_ms = LIMIT_AWAY_MS, .votes = true },
        { "user-limit", .usage = { "locks", "uid:1000", .used = 95, .most = 100 } },
        { "cluster-limit", .usage = { "locks", "", .used = 95, .most = 100 } },
};

static void look_at_host(const struct host_case *fault, struct alarm *alarm)
{
        _cleanup_problems_ struct problems *problems = problems_new();
        _cleanup_(bytes_done) struct bytes troubles = {};

        problems->members = alloc_zeroed(1, sizeof(struct members) + sizeof(struct member));
        problems->members->count = 1;
        problems->members->all[0] = (struct member){
                .name = "web2", .address = "", .linked = true, .voter = fault->votes, .link = fault->link
        };
        if (fault->trouble.key[0] != '\0')
                trouble_put(&troubles, &fault->trouble);
        bytes_put_u8(&troubles, 0);
        problems->own_host = "web2";
        problems->own_troubles = (const char *)troubles.data;

        problems_find_absence(problems, problems->members->all);
        problems_find_maps(problems);
        problems_find_disks(problems);
        problems_find_warnings(problems);
        problems_find_limit(problems, &fault->usage);
        problems_find_hosts(problems, "");
        look(alarm, problems);
}

TEST_LOOP(the_second_fault_of_a_host_is_told, 0, ARRAY_SIZE(host_cases))
{
        for (size_t second = 0; second < ARRAY_SIZE(host_cases); second++) {
                struct alarm alarm = { 0 };

                if (second == (size_t)_i)
                        continue;
                look_at_host(&host_cases[_i], &alarm);
                expect_first_mail(&alarm, host_cases[_i].name);
                look_at_host(&host_cases[second], &alarm);
                judge_pair(host_cases[_i].name, host_cases[second].name, alarm.mails == 0);
        }
}
