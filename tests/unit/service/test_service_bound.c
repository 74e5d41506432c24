/* Which units a hold finds, where their processes are, and what it knows after a look that fails (V8, V9). */
#include <string.h>

#include "dlockctl/hold/bound_stop.h"
#include "unit/suite.h"
#include "unit/systemd_kit.h"

#define HOLD "dlock-hold@app.service"
#define APP "app.service"
#define APP_CGROUP "/dlock-test.slice/app.service"

static struct bound bound;

static bool look(void)
{
        return bound_look(&bound, NULL, NULL);
}

static void set_up(void)
{
        fake_set(HOLD, "ActiveState", "active");
        fake_set(HOLD, "PropagatesStopTo", APP);
        fake_set(APP, "ActiveState", "active");
        fake_set(APP, "Service.ControlGroup", APP_CGROUP);
        bound_begin(&bound, HOLD);
}

static void tear_down(void)
{
        bound_end(&bound);
}

FIXTURE(set_up, tear_down)

static struct bound_unit *unit(const char *name)
{
        for (size_t i = 0; i < bound.list.count; i++)
                if (strcmp(bound.list.units[i].name, name) == 0)
                        return &bound.list.units[i];
        ck_abort_msg("the hold has not found %s", name);
        return NULL;
}

TEST(all_units_behind_a_bound_unit_are_found_once)
{
        fake_set(APP, "BoundBy", "b.service " HOLD);
        fake_set(APP, "ConsistsOf", "c.target b.service");
        fake_set("c.target", "RequiredBy", "d.service " APP);
        fake_set("d.service", "RequisiteOf", "e.socket");
        fake_set("e.socket", "Socket.TimeoutUSec", "18446744073709551615");
        ck_assert(look() && !bound.stopping);
        ck_assert_uint_eq(bound.list.count, 5);
        ck_assert(!unit("b.service")->loose && !unit("d.service")->loose && !unit("c.target")->cgroup);
        ck_assert_uint_eq(unit("e.socket")->stop_us, UINT64_MAX);
}

TEST(a_unit_that_only_requires_the_hold_is_loose_and_so_are_those_behind_it)
{
        fake_set(HOLD, "RequiredBy", "loose.service " APP);
        fake_set("loose.service", "BoundBy", "behind.service");
        ck_assert(look());
        ck_assert(!unit(APP)->loose && unit("loose.service")->loose && unit("behind.service")->loose);
}

TEST(a_unit_whose_restart_waits_for_the_hold_has_stopped)
{
        fake_set(HOLD, "ActiveState", "deactivating");
        fake_set(APP, "ActiveState", "activating");
        fake_set(APP, "SubState", "auto-restart");
        fake_set(APP, "BindsTo", HOLD);
        ck_assert(look() && bound_first_alive(&bound, true));
        fake_set(APP, "After", HOLD);
        ck_assert(look() && !bound_first_alive(&bound, true));
        /* An address is there until its stop command has run. */
        fake_set(APP, "SubState", "stop-post");
        ck_assert(look() && bound_first_alive(&bound, true));
}

TEST(a_warning_is_repeated_only_if_the_unit_becomes_loose)
{
        ck_assert(look() && !unit(APP)->told);
        unit(APP)->told = true;
        ck_assert(look() && unit(APP)->told);
        fake_set(HOLD, "PropagatesStopTo", "");
        fake_set(HOLD, "RequiredBy", APP);
        ck_assert(look() && !unit(APP)->told);
}

TEST(a_stopped_unit_has_the_cgroup_that_its_start_will_make)
{
        static const char *const cases[][2] = {
                { "system.slice", "/system.slice/srv.mount" },
                { "a-b-c.slice", "/a.slice/a-b.slice/a-b-c.slice/srv.mount" },
                { "system-a\\x2db.slice", "/system.slice/system-a\\x2db.slice/srv.mount" },
                { "-.slice", "/srv.mount" },
                { "", "/srv.mount" },
        };

        fake_set(HOLD, "BoundBy", "srv.mount");
        fake_set("srv.mount", "ActiveState", "inactive");
        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                fake_set("srv.mount", "Mount.Slice", cases[i][0]);
                ck_assert(look() && !unit("srv.mount")->active);
                ck_assert_str_eq(unit("srv.mount")->cgroup, cases[i][1]);
        }
}

TEST(a_look_without_an_answer_leaves_the_units_as_they_were)
{
        fake_set(APP, "BoundBy", "b.service");
        ck_assert(look());
        fake_set(APP, "ActiveState", "inactive");
        fake_silence(APP, "BoundBy", true);
        ck_assert(!look() && unit(APP)->active && unit("b.service"));
        fake_silence(APP, "BoundBy", false);
        ck_assert(look() && !unit(APP)->active);
}

TEST(a_look_without_an_answer_remembers_that_the_hold_stops)
{
        fake_set(HOLD, "ActiveState", "deactivating");
        ck_assert(look() && bound.stopping);
        fake_silence(HOLD, "ActiveState", true);
        ck_assert(!look() && bound.stopping);
}

TEST(the_hold_waits_for_its_disks_even_after_the_lease_and_names_a_busy_mount_first)
{
        const char *disk = "dlock-disk@app.service";

        fake_set(HOLD, "PropagatesStopTo", "dlock-disk@app.service srv.mount");
        fake_set(disk, "ActiveState", "deactivating");
        fake_set(disk, "Service.RemainAfterExit", "1");
        fake_set(disk, "Service.ExecStop", "0");
        fake_set("srv.mount", "ActiveState", "active");
        ck_assert(look() && bound_first_alive(&bound, true) == unit("srv.mount"));
        fake_set("srv.mount", "ActiveState", "inactive");
        ck_assert(look() && bound_first_alive(&bound, true) == unit(disk));
        ck_assert(unit(disk)->is_spared && !bound_only_commands_left(&bound));
        fake_set(disk, "ActiveState", "inactive");
        ck_assert(look() && !bound_first_alive(&bound, true));
}

TEST(a_cgroup_that_leads_out_of_its_unit_fails_the_look)
{
        static const char *const paths[] = { "/", "/a/../b", "/a/..", "//", "a" };

        ck_assert(look());
        for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
                fake_set(APP, "Service.ControlGroup", paths[i]);
                ck_assert(!look());
                ck_assert_str_eq(bound.problem, APP ": Invalid argument");
                ck_assert_str_eq(unit(APP)->cgroup, APP_CGROUP);
        }
}

static void make_oneshot(void)
{
        fake_set(APP, "Service.Type", "oneshot");
        fake_set(APP, "Service.RemainAfterExit", "1");
        fake_set(APP, "Service.ExecStop", "0");
        fake_set(APP, "SubState", "exited");
}

TEST(a_stop_command_is_spared_until_the_unit_has_a_daemon_again)
{
        make_oneshot();
        ck_assert(look() && unit(APP)->by_command && !bound_may_kill(unit(APP)));
        fake_set(APP, "ActiveState", "deactivating");
        ck_assert(look() && !bound_may_kill(unit(APP)) && bound_first_alive(&bound, true));
        fake_set(APP, "Service.MainPID", "7");
        ck_assert(look() && bound_may_kill(unit(APP)));
}

TEST(a_unit_whose_stop_has_failed_stays_alive)
{
        make_oneshot();
        fake_set(APP, "ActiveState", "failed");
        ck_assert(look() && bound_first_alive(&bound, true) && !bound.shuts_down);
        fake_unit("shutdown.target")->is_start_job = true;
        ck_assert(look() && bound.shuts_down);
        fake_set(APP, "ActiveState", "inactive");
        ck_assert(look() && !bound_first_alive(&bound, true));
}

/* V10. The values are those of systemd 252 and 257: see system/service/test_service_stops.py. ExecMainCode is 1 after
 * an exit, and 2 after a signal. */
TEST(only_a_failed_stop_command_keeps_a_unit_with_a_daemon_alive)
{
        static const struct {
                const char *result, *main_code, *main_status, *stop, *stop_post;
                bool has_failed;
        } ends[] = {
                { "exit-code", "2", "15", "0 1", "", true }, /* the second command fails, and SIGTERM ends the daemon */
                { "exit-code", "2", "15", "0 0", "", true }, /* the same after a daemon-reload */
                { "exit-code", "1", "143", "1", "", true },  /* the daemon exits on SIGTERM, as Java does */
                { "exit-code", "1", "143", "0", "1", true }, /* ExecStopPost= fails */
                { "exit-code", "2", "9", "1", "", true },    /* the daemon needs SIGKILL */
                { "timeout", "2", "15", "15", "", true },    /* the command hangs */
                { "exit-code", "1", "143", "0", "0", false }, /* only the daemon's status counts as a failure */
                { "exit-code", "1", "1", "0", "0", false },   /* the daemon fails */
                { "signal", "2", "9", "0", "", false },       /* somebody kills it */
                { "timeout", "2", "9", "0", "", false },      /* it ignores SIGTERM */
                { "timeout", "2", "15", "0", "", false },     /* RuntimeMaxSec= */
        };

        fake_set(APP, "Service.RemainAfterExit", "1");
        for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
                fake_set(APP, "ActiveState", "inactive");
                ck_assert(look() && !bound_first_alive(&bound, true));
                fake_set(APP, "ActiveState", "failed");
                fake_set(APP, "Service.Result", ends[i].result);
                fake_set(APP, "Service.ExecMainCode", ends[i].main_code);
                fake_set(APP, "Service.ExecMainStatus", ends[i].main_status);
                fake_set(APP, "Service.ExecStop", ends[i].stop);
                fake_set(APP, "Service.ExecStopPost", ends[i].stop_post);
                ck_assert_msg(look() && !bound_first_alive(&bound, true) != ends[i].has_failed, "row %zu", i);
                fake_set(APP, "Service.ExecStop", "0");
                fake_set(APP, "Service.ExecStopPost", "");
                ck_assert_msg(look() && !bound_first_alive(&bound, true) != ends[i].has_failed, "row %zu, reloaded", i);
        }
}

TEST(umount_is_spared_but_mount_is_not_and_the_hold_never_abandons_a_mount)
{
        fake_set(HOLD, "PropagatesStopTo", "srv.mount");
        fake_set("srv.mount", "ActiveState", "activating");
        ck_assert(look() && bound_may_kill(unit("srv.mount")));
        fake_set("srv.mount", "ActiveState", "active");
        ck_assert(look() && !bound_only_commands_left(&bound));
        fake_set("srv.mount", "ActiveState", "deactivating");
        ck_assert(look() && !bound_may_kill(unit("srv.mount")));
}

TEST(an_added_service_and_its_parts_are_known_before_they_are_bound_but_not_at_a_stop)
{
        bound.service = APP;
        fake_set(HOLD, "PropagatesStopTo", "");
        fake_set(APP, "ConsistsOf", "part.service");
        ck_assert(look() && bound.list.count == 2 && !unit(APP)->loose && unit("part.service"));
        fake_set(HOLD, "ActiveState", "deactivating");
        ck_assert(look() && bound.list.count == 0);
}

TEST(the_number_of_units_has_no_limit)
{
        for (int i = 0; i < 1000; i++)
                ck_assert(bound_list_add(&bound.list, APP, APP_CGROUP));
}
