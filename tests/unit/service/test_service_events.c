/* ADD-ONS.md V51, V53 and V54: the events that follow from the history of a service, and when the alarm tells them. */
#include <string.h>

#include "base/phrase.h"
#include "dlockctl/alarm/bookmark.h"
#include "report/service_replay.h"
#include "report/services.h"
#include "unit/suite.h"

constexpr uint64_t START_MS = 1'800'000'000'000;
constexpr uint64_t MINUTE_MS = 60'000;
constexpr uint64_t DAY_MS = 1440 * MINUTE_MS;

static struct service_events events;
static struct service_replay replay;
static struct dlock_event last;

static void begin(void)
{
        events = (struct service_events){};
        replay = (struct service_replay){ .events = &events };
        last = (struct dlock_event){ .wall_ms = START_MS };
}

/* Each entry comes a second after the last. The client id of a hold is the name of its host. */
static void add(const char *kind, const char *host, const char *detail)
{
        last = (struct dlock_event){ .index = last.index + 1,
                                     .kind = kind,
                                     .client = host,
                                     .detail = detail,
                                     .token = replay.holder.token,
                                     .wall_ms = last.wall_ms + 1000 };
        service_replay_entry(&replay, &last, "");
}

static void state(const char *host, const char *text)
{
        add("state", host, text);
}

static void grant(const char *host)
{
        service_replay_grant(&replay, &last, &(struct dlock_change){ .owner = host, .host = host });
}

static void start_on(const char *host)
{
        state(host, "starting");
        state(host, "running");
}

static void begin_on_a(void)
{
        begin();
        add("preempt", "a", "uid:9 on a");
        start_on("a");
}

static void release_to(const char *from, const char *to)
{
        add("release", from, "");
        grant(to);
}

static void expire_to(const char *from, const char *to)
{
        add("expire", from, "");
        add("grant", to, "");
        grant(to);
}

/* One line for each event. A "!" marks an unplanned one. */
static const char *finish(const struct service_host *holder)
{
        char *text = "";

        service_replay_finish(&replay, holder, last.wall_ms + 1000);
        for (const struct service_event *event = events.all; event < events.all + events.count; event++)
                phrase_join(&text, "\n",
                            phrase("%s%s %s, %s: %s", service_event_name_kind(event),
                                   service_event_is_unplanned(event) ? "!" : "", service_event_name_hosts(event),
                                   service_event_name_downtime(event), service_event_explain(event)));
        return text;
}

#define EXPECT(text) ck_assert_str_eq(finish(nullptr), text)

/* --- the history --- */

TEST(the_first_start_and_the_end_of_a_waiter_are_no_events)
{
        begin_on_a();
        add("wait", "b", "uid:9 on b");
        add("expire", "b", "");
        grant("a"); /* as after a new note */
        state("a", "not watched");
        state("a", "running");
        EXPECT("");
        ck_assert_uint_eq(events.since_wall_ms, START_MS + 1000);
}

TEST(a_move_has_the_cause_that_its_holder_names_and_skips_hosts_that_pass_the_lock_on)
{
        begin_on_a();
        state("a", "stopping");
        state("a", "stopping; cause=drain; reason=new disk; cause=crash");
        release_to("a", "b");
        release_to("b", "c");
        start_on("c");
        EXPECT("move a to c, 5.0 s: a was drained: new disk; cause=crash");
}

TEST(a_pause_is_no_restart_and_ends_no_outage)
{
        begin_on_a();
        state("a", "not watched; pause=on");
        state("a", "starting; pause=off");
        state("a", "running; pause=off");
        EXPECT("");

        state("a", "not watched; pause=on");
        expire_to("a", "b");
        state("b", "not watched; pause=on");
        state("b", "starting; pause=off");
        state("b", "running; pause=off");
        EXPECT("move! a to b, over 4.0 s: a stopped renewing its lease");
}

TEST(a_silent_holder_has_only_stopped_renewing_and_a_dead_waiter_is_not_blamed)
{
        begin_on_a();
        expire_to("a", "b");
        expire_to("b", "c");
        start_on("c");
        EXPECT("move! a to c, over 5.0 s: a stopped renewing its lease");
}

TEST(a_holder_of_another_version_gets_no_guessed_cause)
{
        begin_on_a();
        state("a", "stopping; reason=it waits for app.service");
        release_to("a", "b");
        start_on("b");
        state("b", "stopping; cause=drained-by-later-version");
        release_to("b", "a");
        start_on("a");
        EXPECT("move a to b, 3.0 s: a gave it up, and named no cause\nmove b to a, 3.0 s: b gave it up, and named no "
               "cause");
}

TEST(each_restart_in_place_has_its_own_cause)
{
        begin_on_a();
        state("a", "stopped; crashes=1; last=signal 9");
        state("a", "starting; crashes=1; relapses=1");
        state("a", "running; crashes=1; relapses=1");
        state("a", "running; crashes=2; last=status 3; relapses=1");
        state("a", "stopped; relapses=1; reason=app.service is inactive");
        state("a", "running; relapses=2");
        state("a", "stopped; reason=dpkg runs");
        state("a", "running");
        state("a", "failing; reason=the check fails");
        state("a", "running");
        EXPECT("restart! a, 2.0 s: it crashed on a: signal 9\n"
               "restart! a, a moment: it crashed on a: status 3\n"
               "restart! a, 1.0 s: it was off on a, so dlock started it again\n"
               "restart a, 1.0 s: systemd stopped or restarted it on a\n"
               "outage! a, 1.0 s: it was failing on a: the check fails");
}

TEST(the_earlier_crashes_of_a_new_holder_are_no_news)
{
        begin_on_a();
        state("a", "stopping; cause=move");
        release_to("a", "b");
        state("b", "starting; crashes=2; relapses=1");
        state("b", "running; crashes=2; relapses=1");
        EXPECT("move a to b, 3.0 s: \"service move\" or --prefer took it from a");
}

TEST(a_drain_hides_no_fault_before_or_after_it)
{
        begin_on_a();
        state("a", "failing; reason=the check fails");
        state("a", "stopping; cause=drain");
        release_to("a", "b");
        start_on("b");
        state("b", "stopping; cause=drain");
        release_to("b", "c");
        state("c", "starting");
        expire_to("c", "a");
        start_on("a");
        EXPECT("move! a to b, 4.0 s: it was failing on a: the check fails\n"
               "move! b to a, 6.0 s: c stopped renewing its lease");
}

TEST(an_outage_that_lasts_is_listed)
{
        begin_on_a();
        state("a", "stopping; cause=stop");
        add("release", "a", "");
        EXPECT("outage a, 2.0 s so far: \"service stop\" stopped it on a");
}

TEST(a_break_has_the_reason_of_the_operator)
{
        begin_on_a();
        add("break", "", "at once, uid:0 on c: it hangs");
        grant("b");
        start_on("b");
        EXPECT("move a to b, 2.0 s: an operator took the lock from a: it hangs");
}

TEST(a_service_without_a_supervisor_works_from_its_grant_on)
{
        const struct service_host holder = { .name = "c", .client = "c" };

        begin();
        add("preempt", "a", "uid:9 on a");
        expire_to("a", "b");
        state("b", "stopping; cause=shutdown");
        release_to("b", "c");
        ck_assert_str_eq(finish(&holder),
                         "move! a to b, over 1.0 s: a stopped renewing its lease\n"
                         "move b to c, 1.0 s: b shut down or rebooted");
}

TEST(a_history_without_the_grant_names_only_the_host_that_still_has_the_lock)
{
        const struct service_host holder = { .name = "a", .client = "a", .state.phase = SERVICE_RUNNING };

        begin();
        expire_to("a", "b");
        start_on("b");
        EXPECT("move! an earlier host to b, over 3.0 s: an earlier host stopped renewing its lease");

        begin();
        state("a", "starting; crashes=1; last=signal 9");
        state("a", "running; crashes=1");
        ck_assert_str_eq(finish(&holder), "restart! a, 1.0 s: it crashed on a: signal 9");
}

TEST(the_newest_events_stay)
{
        begin_on_a();
        for (size_t i = 0; i < SERVICE_EVENTS_MAX + 5; i++)
                start_on("a");
        ck_assert_uint_eq(events.count, SERVICE_EVENTS_MAX);
        ck_assert_uint_eq(events.omitted, 5);
        ck_assert_uint_eq(events.all[SERVICE_EVENTS_MAX - 1].end_index, last.index);
}

/* --- the alarm --- */

struct alarm {
        struct bookmark bookmark;
        struct service_events untold;
        uint64_t now_ms;
        unsigned happened, told, messages;
};

static void happen(struct alarm *alarm, enum service_cause cause)
{
        const struct service_event event = {
                .kind = SERVICE_EVENT_RESTART, .cause = cause, .wall_ms = alarm->now_ms, .end_index = ++alarm->happened
        };

        ck_assert(bookmark_lacks(&alarm->bookmark, &event, alarm->now_ms));
        if (alarm->untold.count == SERVICE_EVENTS_MAX) {
                alarm->untold.count--;
                alarm->untold.omitted++;
        }
        alarm->untold.all[alarm->untold.count++] = event;
}

/* Five minutes pass. Returns true if the alarm sends a message. */
static bool look(struct alarm *alarm, bool has_told_problem)
{
        alarm->now_ms += 5 * MINUTE_MS;
        if (!bookmark_is_due(&alarm->bookmark, &alarm->untold, has_told_problem, alarm->now_ms))
                return false;

        const struct bookmark next = bookmark_advance(&alarm->bookmark, &alarm->untold, alarm->now_ms);

        alarm->bookmark = bookmark_parse(bookmark_format(&next));
        for (size_t i = 0; i < alarm->untold.count; i++)
                ck_assert(!bookmark_lacks(&alarm->bookmark, &alarm->untold.all[i], alarm->now_ms));
        alarm->told += (unsigned)(alarm->untold.count + alarm->untold.omitted);
        alarm->untold = (struct service_events){};
        alarm->messages++;
        return true;
}

static void crash_for_a_day(struct alarm *alarm, unsigned looks_between)
{
        for (unsigned i = 0; i < DAY_MS / (5 * MINUTE_MS); i++) {
                if (i % looks_between == 0)
                        happen(alarm, CAUSE_CRASH);
                (void)look(alarm, /* has_told_problem= */ false);
        }
}

TEST_LOOP(crashes_at_any_rate_cause_few_messages_and_all_are_told, 1, 40)
{
        struct alarm alarm = { .now_ms = START_MS };

        crash_for_a_day(&alarm, (unsigned)_i);
        ck_assert_uint_le(alarm.messages, 7);
        for (unsigned day = 0; day < 7; day++)
                crash_for_a_day(&alarm, (unsigned)_i);
        ck_assert_uint_le(alarm.messages, 7 + 7);
        while (alarm.untold.count > 0) {
                (void)look(&alarm, /* has_told_problem= */ false);
                ck_assert_uint_le(alarm.now_ms, START_MS + 9 * DAY_MS);
        }
        ck_assert_uint_eq(alarm.told, alarm.happened);
}

TEST(a_new_cause_does_not_wait_and_neither_does_a_crash_after_a_calm_day)
{
        struct alarm alarm = { .now_ms = START_MS };

        crash_for_a_day(&alarm, 1);
        happen(&alarm, CAUSE_EXPIRED);
        ck_assert(look(&alarm, /* has_told_problem= */ false));
        alarm.now_ms += DAY_MS;
        for (unsigned i = 0; i < 3; i++) {
                happen(&alarm, CAUSE_CRASH);
                ck_assert(look(&alarm, /* has_told_problem= */ false));
        }
}

TEST(while_a_problem_is_told_only_a_lost_host_causes_a_message)
{
        struct alarm alarm = { .now_ms = START_MS };

        happen(&alarm, CAUSE_CRASH);
        happen(&alarm, CAUSE_UNHEALTHY);
        ck_assert(!look(&alarm, /* has_told_problem= */ true));
        happen(&alarm, CAUSE_EXPIRED);
        ck_assert(look(&alarm, /* has_told_problem= */ true));
        ck_assert_uint_eq(alarm.told, 3);
}

TEST(a_clock_that_was_ahead_holds_no_message_back)
{
        struct alarm alarm = { .now_ms = START_MS + 365 * DAY_MS };

        crash_for_a_day(&alarm, 1);
        alarm.now_ms = START_MS;
        ck_assert(look(&alarm, /* has_told_problem= */ false));
}

TEST(plans_outages_and_the_far_past_are_not_told)
{
        const struct bookmark none = {};
        const struct service_event crash = {
                .kind = SERVICE_EVENT_RESTART, .cause = CAUSE_CRASH, .wall_ms = START_MS, .end_index = 7
        };
        struct service_event drain = crash, outage = crash;

        drain.cause = CAUSE_DRAIN;
        outage.kind = SERVICE_EVENT_OUTAGE;
        ck_assert(bookmark_lacks(&none, &crash, START_MS + DAY_MS - 1));
        ck_assert(!bookmark_lacks(&none, &crash, START_MS + DAY_MS));
        ck_assert(!bookmark_lacks(&none, &drain, START_MS));
        ck_assert(!bookmark_lacks(&none, &outage, START_MS));
        /* So a deleted bookmark repeats nothing. */
        ck_assert(!bookmark_is_obsolete(&(struct bookmark){ .sent_wall_ms = START_MS }, START_MS + DAY_MS));
}
