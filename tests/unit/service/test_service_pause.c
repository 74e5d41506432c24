/* What people are told of a paused service (V43). system/service/test_service_pause.py has the commands. */
#include <string.h>

#include "base/phrase.h"
#include "report/problems_service.h"
#include "report/service_pause.h"
#include "unit/suite.h"

static struct service_host holder;
static struct service service;
static struct problems *problems;

static void begin(void)
{
        holder = (struct service_host){ .name = "web1", .token = 7, .state.pause = PAUSE_ON };
        service = (struct service){
                .name = "db",
                .holders = { .all = &holder, .count = 1 },
                .pause = { .name = "web2", .note = "restore", .token = 9, .since_wall_ms = 1 },
        };
        ck_assert(service_pause_parse(service_pause_format(&holder), &service.paused_on));
        problems = problems_new();
}

static void finish(void)
{
        problems_free(&problems);
}

static enum problem_verdict judge(void)
{
        problems_find_service(problems, &service, (struct service_outage){});
        return problems_judge(problems, TOPIC_SERVICE, "db");
}

FIXTURE(begin, finish)

TEST(a_pause_is_no_problem_in_its_first_hour_even_after_a_reboot_of_its_host)
{
        service.pause.held_ms = 3'599'999;
        holder.token = 20;
        ck_assert_int_eq(judge(), VERDICT_PAUSED);
}

TEST(after_an_hour_a_problem_says_who_has_paused_it_and_why)
{
        service.pause.held_ms = 3'600'000;
        ck_assert_int_eq(judge(), VERDICT_LASTS);
        ck_assert(problems->all->kind == PROBLEM_SERVICE_PAUSED && !problems->all->may_heal);
        ck_assert_ptr_nonnull(strstr(problems->all->sentence, "db is paused on web1, by root@web2 since"));
        ck_assert_ptr_nonnull(strstr(problems->all->sentence, ": restore"));
        ck_assert_str_eq(problems->all->command, "dlockctl service resume db");
}

TEST(the_loss_of_the_paused_host_is_a_problem_at_once_even_while_a_standby_passes_the_lock_on)
{
        holder = (struct service_host){ .name = "web3", .token = 20 };
        ck_assert_int_eq(judge(), VERDICT_LASTS);
        ck_assert(problems->all->kind == PROBLEM_SERVICE_NOWHERE && !problems->all->may_heal);
        ck_assert_ptr_nonnull(strstr(problems->all->sentence, "web1 has lost it during a pause"));
}

TEST(the_state_of_a_stop_is_no_pause)
{
        static const char *const states[] = { "", "web1", "paused", "paused=", "paused=7", "paused=0 web1" };

        for (size_t i = 0; i < ARRAY_SIZE(states); i++)
                ck_assert(!service_pause_parse(states[i], &service.paused_on));
}
