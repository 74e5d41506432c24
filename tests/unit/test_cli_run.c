/* What dlockctl run says when it does not get the lock, and what hold says. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "unit/cli_kit.h"

/* Exit statuses of both. */
enum { TIMED_OUT = 118, HELD = 119 };

#define QUEUED TO(PREEMPT, WAITING, .token = 9)
#define REFUSED TO(PREEMPT, NO, .token = 7, .owner = "ann")
#define SHOWN(...) TO(SHOW, YES, .ROWS({ .lock = "job", .owner = "ann", .token = 7, .held_ms = 4200, .host = "web1", .pid = 123, __VA_ARGS__ }))

/* --- run --- */

START_TEST(run_tells_who_holds_the_lock)
{
        cli_run("run job true", REFUSED, SHOWN(.note = "nightly", .unit = "app.service"));
        cli_failed(HELD, "dlockctl: job is held by uid:1000@web1, unit app.service, process 123, for 4.2 s: nightly");
        cli_asked("preempt job client=new ttl=30000 delay=8500\nshow job\n");
        cli_run("run -E 7 job true", REFUSED, SHOWN(.root = true));
        cli_failed(7, "job is held by root@web1, process 123,");
}
END_TEST

START_TEST(run_tells_that_others_hold_the_lock_with_the_first)
{
        cli_run("run job true", REFUSED, SHOWN(.slots = SLOTS_SHARED, .holders = 3));
        cli_failed(HELD, "job is held (shared) by uid:1000@web1, process 123, and 2 others, the first for 4.2 s");
        /* Who would hold it together with them is refused for those who wait. */
        cli_run("run --shared job true", REFUSED, SHOWN(.slots = SLOTS_SHARED, .holders = 3, .waiting = 1));
        cli_failed(HELD, "job is held (shared) by uid:1000@web1, process 123, and 2 others, the first for 4.2 s; 1 client waits for it");
        cli_run("run --slots 2 job true", REFUSED, SHOWN(.slots = 2, .holders = 2, .waiting = 3));
        cli_failed(HELD, "job is held (2 slots) by uid:1000@web1, process 123, and 1 other, the first for 4.2 s; 3 clients wait for it");
}
END_TEST

START_TEST(run_tells_why_a_free_lock_is_refused)
{
        cli_run("run job true", TO(PREEMPT, NO, .token = 7, .free_in_ms = 4200, .reason = "free in 4.2 s (lock-delay after ann lost it)"));
        cli_failed(HELD, "job is free in 4.2 s (lock-delay after ann lost it)");
        cli_run("run -E 7 job true", TO(PREEMPT, NO, .token = 7, .free_in_ms = 4200, .reason = "free in 4.2 s (lock-delay after ann lost it)"));
        cli_failed(7, "job is free in 4.2 s");
        cli_run("run job true", TO(PREEMPT, NO, .reason = "it is free, but somebody waits for it and for others together"));
        cli_failed(HELD, "job: it is free, but somebody waits for it and for others together");
}
END_TEST

START_TEST(run_tells_who_holds_each_of_several_locks)
{
        cli_run("run --also b --also c a true", REFUSED, TO(SHOW, YES), TO(SHOW, YES, .ROWS({ .lock = "b", .owner = "bob", .token = 7, .held_ms = 1000 })),
                TO(SHOW, YES, .free_in_ms = 599000));
        cli_failed(HELD, "dlockctl: b is held by uid:1000, for 1.0 s; c is free in 9 min 59 s (lock-delay)");
        cli_asked("preempt a b c client=new ttl=30000 delay=8500\nshow a\nshow b\nshow c\n");
}
END_TEST

START_TEST(run_that_waits_in_vain_has_a_status_of_its_own)
{
        cli_run("run --wait=500ms job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN());
        cli_failed(TIMED_OUT, "job is held by uid:1000@web1, process 123, for 4.2 s");
        cli_run("run --wait=500ms job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), TO(SHOW, YES, .free_in_ms = 599000));
        cli_failed(TIMED_OUT, "job is free in 9 min 59 s (lock-delay)");
        cli_run("run --wait=500ms --also a job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN(), TO(SHOW, YES, .ROWS({ .lock = "a", .owner = "bob", .token = 8, .held_ms = 1000 })));
        cli_failed(TIMED_OUT, "job is held by uid:1000@web1, process 123, for 4.2 s; a is held by uid:1000, for 1.0 s");
        cli_run("run -w 500ms -E 7 job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN());
        cli_failed(7, "job is held by");
}
END_TEST

START_TEST(run_takes_the_options_of_flock)
{
        static const char *const tries[] = { "run -x -n -E 7 job true", "run --exclusive -w 0 -E 7 job true" };

        for (size_t i = 0; i < sizeof(tries) / sizeof(tries[0]); i++) {
                cli_run(tries[i], REFUSED, SHOWN());
                cli_failed(7, "job is held by");
                cli_asked("preempt job client=new ttl=30000 delay=8500\nshow job\n");
        }
        cli_run("run -w .5 -E 7 job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN());
        cli_failed(7, "job is held by");
}
END_TEST

/* Somebody else has done the work: that is no failure, and nothing is run. */
START_TEST(run_once_in_a_period_is_silent_when_that_was_done)
{
        cli_run("run --once-per 1h job echo ran", TO(PREEMPT, NO, .token = 7, .reason = "it was granted within the period already, to ann"));
        cli_said(0, "");
        cli_run("run --wait --once-per 1h job echo ran", QUEUED, TO(AWAIT, NO, .token = 12, .reason = "it was granted within the period already, to ann", .after_ms = 1000), TO(RELEASE, NO));
        cli_said(0, "");
}
END_TEST

START_TEST(run_once_in_a_period_asks_older_nodes_as_before)
{
        cli_run("run --once-per 1h job echo ran", TO(PREEMPT, REJECTED, .reason = "a member runs an older version"), TO(PREEMPT, NO, .token = 7, .reason = "already granted within the period, to ann"));
        cli_said(0, "");
        cli_asked("preempt job client=new ttl=30000 delay=8500 period=9223372036858375808\npreempt job client=new ttl=30000 delay=8500 period=3600000\nshow job last-grant\n");
}
END_TEST

START_TEST(quiet_run_does_not_tell_who_holds_the_lock)
{
        cli_run("run -q job true", REFUSED, SHOWN());
        cli_said(HELD, "");
        cli_run("run --quiet -E 0 job true", REFUSED, SHOWN());
        cli_said(0, "");
        cli_run("run -q --wait=500ms job true", QUEUED, { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN());
        cli_said(TIMED_OUT, "");
        /* That is no other holder. */
        cli_run("run -q job true", TO(PREEMPT, REJECTED, .reason = "too many locks"));
        cli_failed(125, "job: refused: too many locks");
}
END_TEST

/* Else it would cost others their turn, or all hosts the period. */
START_TEST(command_that_is_not_there_is_told_before_the_lock_is_asked_for)
{
        char hidden[] = "/tmp/dlock-path-XXXXXX", path[128];

        /* Nobody but root may look there. */
        ck_assert_ptr_nonnull(mkdtemp(hidden));
        ck_assert_int_eq(chmod(hidden, 0), 0);
        (void)snprintf(path, sizeof(path), "%s:/usr/bin:/bin", hidden);
        ck_assert_int_eq(setenv("PATH", path, 1), 0);
        cli_run("run --wait job nosuchcmd");
        cli_failed(127, "nosuchcmd cannot be run: No such file or directory");
        cli_asked("");
        cli_run("run -E 0 --once-per 20h job /not/installed");
        cli_failed(127, "/not/installed cannot be run: No such file or directory");
        cli_asked("");
        cli_run("run my nightly backup -- backup.sh");
        cli_failed(127, "nightly cannot be run: No such file or directory; expected quotes around a lock name with spaces: 'my nightly backup'");
        cli_run("run job 'echo hi'");
        cli_failed(127, "echo hi cannot be run: No such file or directory; expected the command without quotes, or after sh -c");
        cli_asked("");
        (void)rmdir(hidden);
}
END_TEST

/* The lock is left alone for as long as it takes to stop the command, and a second longer. */
START_TEST(lock_delay_of_run_covers_what_stops_the_command)
{
        static const struct {
                const char *line, *request;
        } runs[] = {
                { "run --ttl 1h job true", "preempt job client=new ttl=3600000 delay=37000\nshow job\n" },
                { "run --ttl 1h --kill-after 2min job true", "preempt job client=new ttl=3600000 delay=126000\nshow job\n" },
                /* Too long for SIGTERM with this ttl, but SIGTERM is not sent. */
                { "run --on-lost kill --kill-after 9s job true", "preempt job client=new ttl=30000 delay=11500\nshow job\n" },
                { "run --on-lost SIGKILL --kill-after 9s job true", "preempt job client=new ttl=30000 delay=11500\nshow job\n" },
                { "run --lock-delay 0s job true", "preempt job client=new ttl=30000\nshow job\n" },
                { "run --lock-delay 90s job true", "preempt job client=new ttl=30000 delay=90000\nshow job\n" },
        };

        for (size_t i = 0; i < sizeof(runs) / sizeof(runs[0]); i++) {
                cli_run(runs[i].line, REFUSED, SHOWN());
                cli_asked(runs[i].request);
        }
}
END_TEST

START_TEST(on_lost_refuses_a_signal_that_would_become_a_command)
{
        const char *const lines[] = { "run --on-lost HUP job true", "run --on-lost sigint job true", "run --on-lost 15 job true" };

        for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
                cli_run(lines[i]);
                cli_failed(125, ": expected TERM, KILL or a shell command, such as 'kill -HUP $DLOCK_PID'");
        }
}
END_TEST

/* --- hold --- */

START_TEST(hold_that_waits_in_vain_names_the_holder_at_the_end)
{
        cli_run("hold --wait=500ms job", QUEUED, SHOWN(), { .to = WIRE_AWAIT }, TO(RELEASE, YES, .token = 9), SHOWN());
        cli_warned("dlockctl: waiting: job is held by uid:1000@web1");
        cli_failed(TIMED_OUT, "dlockctl: job is held by uid:1000@web1");
}
END_TEST

START_TEST(hold_tells_that_it_has_the_lock_and_that_it_released_it)
{
        const struct cli_reply granted = TO(PREEMPT, YES, .token = 7), stop = { .to = WIRE_HELLO, .signal = SIGTERM, .after_ms = 3000 };

        cli_run("hold job", granted, stop, TO(RELEASE, YES, .token = 7));
        cli_said(0, "job: held, token 7\njob: released, token 7\n");
        cli_run("--json hold --also a job", granted, stop, TO(CLOSE, YES, .token = 7));
        cli_said_json(0, "{'lock':'job','locks':['job','a'],'held':true,'token':7,'deadline_boottime_ms':1029700}\n{'lock':'job','locks':['job','a'],'held':false,'token':7,'deadline_boottime_ms':null}");
}
END_TEST

START_TEST(hold_that_only_tries_tells_why_it_is_refused)
{
        cli_run("hold --try job", REFUSED, SHOWN());
        cli_failed(HELD, "job is held by uid:1000@web1, process 123, for 4.2 s");
        cli_run("hold --try job", TO(PREEMPT, NO, .token = 7, .free_in_ms = 599000));
        cli_failed(HELD, "job cannot be acquired yet, free in 9 min 59 s (lock-delay)");
}
END_TEST

START_TEST(quiet_hold_tells_only_of_problems)
{
        cli_run("hold -q --try job", REFUSED, SHOWN());
        cli_said(HELD, "");
        cli_run("hold -q --try job", TO(PREEMPT, REJECTED, .reason = "too many locks"));
        cli_failed(125, "job: refused: too many locks");
}
END_TEST

START_TEST(hold_tells_whom_it_waits_for)
{
        cli_run("hold --also a job", QUEUED, TO(SHOW, YES), TO(SHOW, YES, .ROWS({ .lock = "a", .owner = "ann", .token = 5 })), TO(AWAIT, YES, .token = 12, .owner = CLI_SELF, .after_ms = 1000),
                { .to = WIRE_HELLO, .signal = SIGTERM, .after_ms = 3000 }, TO(CLOSE, YES, .token = 9));
        cli_warned("dlockctl: waiting: a is held by uid:1000, for 0.0 s");
        cli_said(0, "job, a: held, token 12\njob, a: released, token 12\n");
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_run");
        TCase *c = cli_case(s);

        tcase_add_test(c, run_tells_who_holds_the_lock);
        tcase_add_test(c, run_tells_that_others_hold_the_lock_with_the_first);
        tcase_add_test(c, run_tells_why_a_free_lock_is_refused);
        tcase_add_test(c, run_tells_who_holds_each_of_several_locks);
        tcase_add_test(c, run_that_waits_in_vain_has_a_status_of_its_own);
        tcase_add_test(c, run_takes_the_options_of_flock);
        tcase_add_test(c, run_once_in_a_period_is_silent_when_that_was_done);
        tcase_add_test(c, run_once_in_a_period_asks_older_nodes_as_before);
        tcase_add_test(c, quiet_run_does_not_tell_who_holds_the_lock);
        tcase_add_test(c, command_that_is_not_there_is_told_before_the_lock_is_asked_for);
        tcase_add_test(c, lock_delay_of_run_covers_what_stops_the_command);
        tcase_add_test(c, on_lost_refuses_a_signal_that_would_become_a_command);
        tcase_add_test(c, hold_tells_that_it_has_the_lock_and_that_it_released_it);
        tcase_add_test(c, hold_that_waits_in_vain_names_the_holder_at_the_end);
        tcase_add_test(c, hold_that_only_tries_tells_why_it_is_refused);
        tcase_add_test(c, quiet_hold_tells_only_of_problems);
        tcase_add_test(c, hold_tells_whom_it_waits_for);
        return s;
}

int main(void)
{
        return run_suite(suite());
}
