/* When a host with --prefer asks for its service (V18), in virtual time. Booted hosts test the moves. */
#include <string.h>

#include "dlockctl/service/prefer.h"
#include "unit/suite.h"

#define DAY_MS 86400000

static struct service_host holder, waiter;
static struct service service;
static struct services services = { .all = &service, .count = 1 };
static const struct view view = { .services = &services, .here = "home" };
static struct preference preference;
static uint64_t now_ms;

static void begin(void)
{
        holder = (struct service_host){ .name = "other", .held_ms = 1000, .state.phase = SERVICE_RUNNING };
        waiter = (struct service_host){ .name = "home" };
        service = (struct service){ .holders = { &holder, .count = 1 }, .next = { &waiter, .count = 1 } };
        preference = (struct preference){ .failures = 0 };
        now_ms = 1000;
        ck_assert(freopen("/dev/null", "w", stderr));
}

static bool asks_after(uint64_t ms)
{
        now_ms += ms;
        return preference_judge(&preference, &view, DAY_MS, now_ms);
}

static bool has_pause(uint64_t ms)
{
        return !asks_after(0) && !asks_after(ms - 1) && asks_after(1);
}

FIXTURE(begin, NULL)

TEST(a_host_asks_when_it_has_been_a_healthy_standby_for_a_whole_minute)
{
        ck_assert(has_pause(60000));
        waiter.unhealthy = true;
        ck_assert(!asks_after(DAY_MS));
        waiter.unhealthy = false;
        ck_assert(has_pause(60000));
        /* It is drained, or the service is stopped. */
        service.next.count = 0;
        ck_assert(!asks_after(DAY_MS));
        service.next.count = 1;
        ck_assert(has_pause(60000));
}

TEST(it_leaves_the_service_on_another_preferred_host_and_where_a_person_has_moved_it_since)
{
        static const char *const states[] = { "running; preferred=yes", "running; chosen=yes", "not watched",
                                              "starting" };

        ck_assert(has_pause(60000));
        for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
                char text[SERVICE_STATE_BYTES];

                service_state_parse(states[i], &holder.state);
                ck_assert_str_eq(service_state_format(&holder.state, text), states[i]);
                ck_assert_msg(!asks_after(DAY_MS), "%s", states[i]);
        }
        service_state_parse("running; chosen=yes", &holder.state);
        holder.held_ms = DAY_MS + 1;
        ck_assert(asks_after(0));
}

TEST(it_asks_only_a_holder_with_the_same_addresses)
{
        service_state_parse("running; address=10.0.0.100", &holder.state);
        service_state_parse("starting; address=10.0.0.100", &waiter.state);
        ck_assert(has_pause(60000));
        service_state_parse("starting; address=none", &waiter.state);
        ck_assert(!asks_after(DAY_MS));
}

TEST(each_failure_doubles_the_pause_until_the_service_has_stayed)
{
        preference_count_failure(&preference);
        waiter.unhealthy = true;
        ck_assert(!asks_after(0));
        waiter.unhealthy = false;
        ck_assert(has_pause(120000));
        /* It arrives, and fails later. */
        preference.probation = PROBATION_RUNS;
        waiter.unhealthy = true;
        ck_assert(!asks_after(0) && !asks_after(DAY_MS));
        waiter.unhealthy = false;
        ck_assert(has_pause(240000));
        preference.probation = PROBATION_RUNS;
        (void)strcpy(holder.name, "home");
        holder.held_ms = 600000;
        service.next.count = 0;
        ck_assert(!asks_after(0));
        (void)strcpy(holder.name, "other");
        service.next.count = 1;
        ck_assert(has_pause(60000));
}

static void hold_for(uint64_t ms, bool is_cut_off)
{
        (void)strcpy(holder.name, "home");
        service.next.count = 0;
        services.unsure = is_cut_off;
        ck_assert(!asks_after(ms));
        services.unsure = false;
}

static void return_to_queue(void)
{
        (void)strcpy(holder.name, "other");
        ck_assert(!asks_after(0));
        service.next.count = 1;
}

TEST(a_cut_after_a_move_is_a_failure_unless_the_service_has_outlasted_it)
{
        preference.probation = PROBATION_RUNS;
        hold_for(1000, true);
        hold_for(1000, false);
        return_to_queue();
        ck_assert(has_pause(60000));
        preference.probation = PROBATION_RUNS;
        hold_for(1000, true);
        return_to_queue();
        ck_assert(has_pause(120000));
        /* The host has not asked for the service since. */
        hold_for(1000, true);
        return_to_queue();
        ck_assert(has_pause(120000));
}
