/* Command lines that dlockctl refuses before it asks anybody: one line says what is expected, and the status is no answer. */
#include "unit/cli_kit.h"

#define USAGE 2
/* Of run and hold, whose other statuses are those of a command. */
#define USAGE_BESIDE 125

struct refusal {
        const char *line, *text;
};

static void expect_refusals(int status, const struct refusal *refusals, size_t count)
{
        for (size_t i = 0; i < count; i++) {
                cli_run(refusals[i].line);
                cli_failed(status, refusals[i].text);
                cli_asked("");
        }
}

#define REFUSED(status, ...) expect_refusals(status, (const struct refusal[]){ __VA_ARGS__ }, sizeof((const struct refusal[]){ __VA_ARGS__ }) / sizeof(struct refusal))

START_TEST(slots_that_make_no_sense)
{
        REFUSED(USAGE,
                { "preempt --slots 0 x", "invalid --slots 0: expected a number from 1 to 4096" },
                { "preempt --slots 4097 x", "invalid --slots 4097: expected a number from 1 to 4096" },
                { "preempt --slots 65535 x", "invalid --slots 65535" },
                { "preempt --slots two x", "invalid --slots two" },
                { "preempt --slots -3 x", "invalid --slots -3" },
                { "preempt --slots", "option --slots needs a value: dlockctl preempt --help shows which" },
                { "preempt --shared --slots 3 x", "expected one of --exclusive, --shared and --slots" },
                { "preempt --slots 3 --shared x", "expected one of" },
                { "preempt --slots 1 --shared x", "expected one of" },
                { "preempt -x --shared x", "expected one of" },
                { "check --shared x", "misplaced option --shared: expected after run, lock or hold" },
                { "list --slots 3", "misplaced option --slots: expected after run, lock or hold" });
        REFUSED(USAGE_BESIDE,
                { "run --shared --slots 3 x true", "expected one of" },
                { "run x --slots 0 true", "invalid --slots 0" },
                { "hold --slots 4097 x", "invalid --slots 4097" },
                { "hold --shared --slots 2 x", "expected one of" });
        cli_run("preempt --exclusive -x db", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "db: granted, token 7, owner me\n");
        cli_asked("preempt db ttl=10000\nkeep db token=7\n");
}
END_TEST

START_TEST(several_locks_that_make_no_sense)
{
        REFUSED(USAGE,
                { "preempt a b a", "a is named twice: expected each lock once" },
                { "preempt 1 2 3 4 5 6 7 8 9", "too many locks: expected up to 8 at once" },
                { "preempt 1 2 3 4 5 6 7 8 9 1 2 3 4 5 6 7 8 9", "too many locks: expected up to 8 at once" },
                { "preempt a ''", "invalid lock name" },
                { "preempt a 'b\nc'", "invalid lock name" },
                { "preempt --shared a b", "expected only exclusive locks without a period" },
                { "preempt --slots 2 a b", "expected only exclusive locks" },
                { "preempt --once-per 1h a b", "expected only exclusive locks" },
                { "preempt --also b a", "misplaced option --also: expected after run or hold" });
        REFUSED(USAGE_BESIDE,
                { "run --also a a true", "a is named twice" },
                { "run --also 2 --also 3 --also 4 --also 5 --also 6 --also 7 --also 8 --also 9 1 true", "expected up to 8 at once" },
                { "run a --also b --shared true", "expected only exclusive locks" },
                { "run a --also", "needs a value" },
                { "hold --try --also '' a", "invalid lock name" });
        /* Eight are not too many. */
        cli_run("preempt 1 2 3 4 5 6 7 8", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "1, 2, 3, 4, 5, 6, 7, 8: granted, token 7, owner me\n");
}
END_TEST

START_TEST(operands_that_make_no_sense)
{
        REFUSED(USAGE,
                { "preempt", "missing argument for preempt: expected dlockctl preempt [OPTIONS] NAME..." },
                { "lock", "missing argument for lock: expected dlockctl lock [OPTIONS] NAME..." },
                { "check a b", "too many arguments for check: expected dlockctl check [OPTIONS] NAME" },
                { "release a --token", "option --token needs a value" });
        REFUSED(USAGE_BESIDE, { "run job", "missing argument for run" }, { "run job --", "missing argument for run" });
}
END_TEST

START_TEST(numbers_and_durations_have_limits)
{
        REFUSED(USAGE,
                { "release --token 0 x", "invalid --token 0: expected a number from 1 to 2^53 - 1" },
                { "release --token=-1 x", "invalid --token -1" },
                { "release --token 18446744073709551616 x", "expected a number from 1 to 2^53 - 1" },
                { "release --token 5x x", "invalid --token 5x" },
                { "--timeout 5x status", "invalid --timeout 5x: expected a duration such as 500ms, 10s or 2min, up to 1h" },
                { "--timeout 0 status", "invalid --timeout 0" },
                { "preempt --ttl 999ms x", "invalid --ttl 999ms: expected a duration from 1s to 24h" },
                { "preempt --ttl 25h x", "invalid --ttl 25h" },
                { "preempt --ttl= x", "invalid --ttl '': expected a duration" },
                { "renew 0", "invalid token 0" });
}
END_TEST

START_TEST(options_belong_to_commands)
{
        REFUSED(USAGE,
                { "--token 5 release x", "misplaced option --token: expected after" },
                { "show --token 5 x", "misplaced option --token: expected after unlock, check, fence or break" },
                { "list --sec 5", "misplaced option --seconds: expected after bench" },
                { "list --force", "misplaced option --force: expected after backup" },
                { "check --ttl 5s x", "misplaced option --ttl: expected after run, lock, renew or hold" },
                { "list -n 5", "misplaced option -n: expected after run, lock or hold" },
                { "list --consistent", "misplaced option --consistent: expected after check, show or observe" });
        REFUSED(USAGE_BESIDE, { "-E 3 run job true", "misplaced option -E: expected after run" });
}
END_TEST

START_TEST(options_may_follow_operands)
{
        cli_run("check x --json", TO(CHECK, NO));
        cli_said_json(1, "{'lock':'x','owner':null}");
        cli_run("preempt db --ttl 5s web --note why", TO(PREEMPT, YES, .token = 7, .owner = "me"));
        cli_said(0, "db, web: granted, token 7, owner me, expires in 4.9 s unless renewed\n");
        cli_asked("preempt db web ttl=5000 delay=1050 note=why\n");
        /* Behind -- all words are names. */
        cli_run("preempt a -- -b --json", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "a, -b, --json: granted, token 7, owner me\n");
        /* What is wrong with an option of a run is found on either side of the name. */
        REFUSED(USAGE_BESIDE, { "run job --ttl 25h true", "invalid --ttl 25h" }, { "run -- job --ttl 25h true", "invalid --ttl 25h" });
}
END_TEST

START_TEST(wait_that_makes_no_sense)
{
        REFUSED(USAGE,
                { "preempt --wait=soon db", "invalid --wait soon: expected a duration such as 500ms" },
                { "preempt -w", "option -w needs a value" },
                { "check --wait db", "misplaced option --wait: expected after run, lock or hold" },
                { "check -w 1s db", "misplaced option -w: expected after run, lock or hold" },
                { "check --try db", "misplaced option --try: expected after run, lock or hold" });
}
END_TEST

START_TEST(a_wait_of_no_time_is_a_try)
{
        static const char *const lines[] = { "preempt --wait=0s db", "preempt -w 0 db", "preempt --wait --try db" };

        for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
                cli_run(lines[i], TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
                cli_said(0, "db: granted, token 7, owner me\n");
                cli_asked("preempt db ttl=10000\nkeep db token=7\n");
        }
}
END_TEST

START_TEST(durations_are_read_as_people_write_them)
{
        static const struct {
                const char *line, *said;
        } good[] = { { "--json preempt --ttl 5m x", "{'granted':true,'ttl_ms':300000}" },      { "--json preempt --ttl 1h30m x", "{'granted':true,'ttl_ms':5400000}" },
                     { "--json preempt --ttl 5sec x", "{'granted':true,'ttl_ms':5000}" },      { "--json preempt --ttl 0.5h x", "{'granted':true,'ttl_ms':1800000}" },
                     { "--json preempt --ttl '5 min' x", "{'granted':true,'ttl_ms':300000}" }, { "--json preempt --ttl 90 x", "{'granted':true,'ttl_ms':90000}" } };

        for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
                cli_run(good[i].line, TO(PREEMPT, YES, .token = 7, .owner = "me"));
                cli_said_json(0, good[i].said);
        }
}
END_TEST

/* A shell makes two words of "5 min", and --wait has its time behind "=". Without these checks a part of a time becomes the name of a lock. */
START_TEST(a_duration_becomes_no_name)
{
        REFUSED(USAGE,
                { "preempt --wait 5s job", "--wait 5s: expected --wait=5s, or --wait -- 5s for a lock of that name" },
                { "preempt --wait 5m backup", "expected --wait=5m" },
                { "preempt --wait 30 job", "expected --wait=30" },
                { "preempt job --wait 5m", "expected --wait=5m" },
                { "preempt --wait 5mins job", "expected --wait=5mins" },
                { "preempt --wait forever job", "--wait forever: expected --wait alone to wait without a limit, or --wait -- forever for a lock of that name" },
                { "preempt --wait infinity job", "expected --wait alone" },
                { "preempt --ttl 5 min db", "--ttl 5 min: expected quotes around a duration with a space, or -- before a lock name such as min" },
                { "preempt db --ttl 5 min", "--ttl 5 min: expected quotes" },
                { "preempt --ttl 1h 30m db", "--ttl 1h 30m: expected quotes" },
                { "preempt --ttl 0.5 h db", "--ttl 0.5 h: expected quotes" },
                { "preempt -w 5 min db", "--wait 5 min: expected quotes" },
                { "--timeout 5 min preempt db", "--timeout 5 min: expected quotes" });
        REFUSED(USAGE_BESIDE,
                { "hold --wait 5s job", "expected --wait=5s" },
                { "run --wait 5s job true", "expected --wait=5s" },
                { "run job --wait 5s true", "expected --wait=5s" },
                { "run --ttl 5 min job true", "--ttl 5 min: expected quotes" });
        cli_run("preempt --wait -- 5s job", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES, .token = 7));
        cli_said(0, "5s, job: granted, token 7, owner me\n");
        cli_run("preempt --ttl 5 -- min", TO(PREEMPT, YES, .token = 7, .owner = "me"));
        cli_asked("preempt min ttl=5000 delay=1050\n");
        /* A token is no part of a time. */
        cli_run("renew --ttl 1h 30", TO(RENEW, YES, .token = 30));
        cli_asked("renew session=30 ttl=3600000\n");
}
END_TEST

/* Editors and web pages make an en dash, an em dash or a minus sign of '-'. */
START_TEST(a_wrong_dash_makes_no_name)
{
        REFUSED(USAGE,
                { "preempt \u2013ttl 5s db", "invalid argument \u2013ttl: expected '-' in an option, or -- before a name that begins with a dash" },
                { "preempt db \u2014json", "invalid argument \u2014json" },
                { "release \u2212n db", "invalid argument \u2212n" },
                { "\u2013json status", "invalid argument \u2013json" },
                { "preempt -", "invalid argument -:" });
        REFUSED(USAGE_BESIDE, { "run \u2013wait job true", "invalid argument \u2013wait" }, { "run job \u2013wait true", "invalid argument \u2013wait" });
        cli_run("preempt -- \u2013ttl", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "\u2013ttl: granted, token 7, owner me\n");
}
END_TEST

/* Of two names that look the same, each would be a lock of its own. */
START_TEST(names_that_look_like_others_are_not_acquired)
{
        REFUSED(USAGE,
                { "preempt cafe\u0301", "invalid name 'cafe\u0301': it is not in Unicode's usual form, NFC; expected 'caf\u00e9', or --exact-name" },
                { "preempt ' db'", "it begins or ends with a space; expected 'db'" },
                { "preempt a 'web db '", "it begins or ends with a space; expected 'web db'" },
                { "preempt 'd\u200bb'", "it has an invisible character, U+200B; expected 'db'" },
                { "preempt 'web\u00a0db'", "it has U+00A0, which looks like a space; expected 'web db'" },
                { "preempt ' '", "expected visible characters" });
        REFUSED(USAGE_BESIDE, { "run 'db ' true", "expected 'db'" }, { "run --also 'db ' web true", "expected 'db'" }, { "hold --try 'db '", "expected 'db'" });
        cli_run("preempt caf\u00e9 'web db'", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "caf\u00e9, web db: granted, token 7, owner me\n");
        cli_run("preempt --exact-name cafe\u0301", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_asked("preempt cafe\u0301 ttl=10000\nkeep cafe\u0301 token=7\n");
        /* A lock that is there can be looked at and released. */
        cli_run("check 'db '", TO(CHECK, NO));
        cli_asked("check db \n");
        cli_run("release --token 7 'db '", TO(RELEASE, YES, .token = 7));
        cli_asked("release db  token=7\n");
}
END_TEST

START_TEST(commands_have_two_names)
{
        cli_run("lock x", TO(PREEMPT, YES, .token = 7, .owner = "me"), TO(KEEP, YES));
        cli_said(0, "x: granted, token 7, owner me\n");
        cli_run("unlock --token 7 x", TO(RELEASE, YES, .token = 7));
        cli_said(0, "x: released, token 7\n");
}
END_TEST

START_TEST(help_is_shown)
{
        cli_run("help");
        cli_printed(0, "\n  lock NAME...            Acquire a lock, or several at once\n");
        cli_run("help --all");
        cli_printed(0, "\n  evict USER ");
        cli_run("help run --all");
        cli_printed(0, "\n  --hold-at-least TIME ");
        cli_run("run --help --all");
        cli_printed(0, "\n  --hold-at-least TIME ");
        cli_run("--help --all");
        cli_printed(0, "\n  status                  Show the state of a node and its cluster\n");
        cli_run("help lock");
        cli_printed(0, "Usage: dlockctl lock [OPTIONS] NAME...\n\nAcquire a lock, or several at once.\ndlockctl preempt does the same.\n");
        cli_run("release --help");
        cli_printed(0, "Usage: dlockctl release [OPTIONS] NAME...\n\nRelease locks that you hold.\ndlockctl unlock does the same.\n");
        cli_run("--help lock");
        cli_printed(0, "Usage: dlockctl lock [OPTIONS] NAME...\n");
        cli_run("-h -s /run/x.sock unlock x");
        cli_printed(0, "Usage: dlockctl unlock [OPTIONS] NAME...\n");
        REFUSED(USAGE, { "help lcok", "did you mean lock?" }, { "help lock unlock", "too many arguments for help" });
}
END_TEST

START_TEST(a_mistyped_word_is_guessed)
{
        REFUSED(USAGE,
                { "stauts", "unknown command stauts: did you mean status?" },
                { "renw 7", "did you mean renew?" },
                { "relaese x", "did you mean release?" },
                { "nonsense", "unknown command nonsense: dlockctl help --all lists the commands" },
                { "preempt --tll 5s db", "unknown option --tll: did you mean --ttl?" },
                { "preempt --lock-dealy=5s db", "unknown option --lock-dealy: did you mean --lock-delay?" },
                { "--jsno status", "unknown option --jsno: did you mean --json?" },
                { "preempt --nonsense db", "unknown option --nonsense: dlockctl preempt --help lists the options" },
                { "preempt -y db", "unknown option -y: dlockctl preempt --help lists the options" },
                { "preempt --s 3 db", "ambiguous option --s" },
                { "--json=yes status", "option --json takes no value" },
                { "check --for 1s db", "misplaced option --for: expected after observe, watch, create or invite" },
                { "-s 127.77.011.1:7401 status", "127.77.011.1:7401" });
}
END_TEST

START_TEST(words_of_other_tools_are_understood)
{
        REFUSED(USAGE,
                { "LOCK x", "unknown command LOCK: did you mean lock?" },
                { "acquire x", "unknown command acquire: did you mean lock?" },
                { "ls", "did you mean list?" },
                { "exec x true", "did you mean run?" },
                { "endpoint health", "did you mean status?" },
                { "snapshot save x", "did you mean backup?" },
                { "lease keep-alive 7", "did you mean renew?" },
                { "version", "did you mean --version?" },
                { "nodes", "unknown command nodes: did you mean members?" },
                { "leave", "did you mean remove?" },
                { "force-unlock db", "did you mean break?" },
                { "force_unlock db", "did you mean break?" },
                { "help locks", "did you mean list?" },
                { "restore file", "did you mean dlockd --restore?" },
                { "unlock --force db", "expected dlockctl break --reason TEXT NAME" },
                { "break --force db", "did you mean --now?" },
                /* Not evict, nor show. */
                { "elect x", "did you mean observe?" },
                { "stop x", "unknown command stop: dlockctl help --all lists the commands" });
        /* flock(1) runs a shell command with -c. */
        REFUSED(USAGE_BESIDE,
                { "run /tmp/job -c 'echo hi'", "run does not accept --client: each run has a client id of its own; expected sh -c for a shell command" },
                { "run -c 'echo hi' job", "expected sh -c for a shell command" });
}
END_TEST

START_TEST(lock_delay_that_makes_no_sense)
{
        REFUSED(USAGE,
                { "preempt --lock-delay 1s x", "--lock-delay" },
                { "preempt --ttl 1s --lock-delay 11min x", "invalid --lock-delay 11min: expected a duration up to 10min" },
                { "preempt --ttl 1s --lock-delay -1s x", "invalid --lock-delay -1s: expected a duration up to 10min" },
                { "renew --lock-delay 1s 5", "misplaced option --lock-delay: expected after run, lock or hold" },
                { "check --lock-delay 1s x", "misplaced option --lock-delay: expected after run, lock or hold" });
        REFUSED(USAGE_BESIDE, { "run --lock-delay x job true", "invalid --lock-delay x: expected a duration up to 10min" });
}
END_TEST

START_TEST(watch_that_makes_no_sense)
{
        REFUSED(USAGE,
                { "watch --after 0", "invalid --after 0: expected a number from 1 to 2^53 - 1" },
                { "watch --count x", "invalid --count x: expected a number from 1 on" },
                { "watch --for soon", "invalid --for soon: expected a duration such as 500ms" },
                { "list --for 1s", "misplaced option --for: expected after observe, watch, create or invite" },
                { "observe --once --count 2 db", "--once" },
                { "observe --once --after 2 db", "--once" },
                { "observe --consistent db", "--consistent" });
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_options");
        TCase *c = cli_case(s);

        tcase_add_test(c, slots_that_make_no_sense);
        tcase_add_test(c, several_locks_that_make_no_sense);
        tcase_add_test(c, operands_that_make_no_sense);
        tcase_add_test(c, numbers_and_durations_have_limits);
        tcase_add_test(c, options_belong_to_commands);
        tcase_add_test(c, options_may_follow_operands);
        tcase_add_test(c, wait_that_makes_no_sense);
        tcase_add_test(c, a_wait_of_no_time_is_a_try);
        tcase_add_test(c, durations_are_read_as_people_write_them);
        tcase_add_test(c, a_duration_becomes_no_name);
        tcase_add_test(c, a_wrong_dash_makes_no_name);
        tcase_add_test(c, names_that_look_like_others_are_not_acquired);
        tcase_add_test(c, commands_have_two_names);
        tcase_add_test(c, help_is_shown);
        tcase_add_test(c, a_mistyped_word_is_guessed);
        tcase_add_test(c, words_of_other_tools_are_understood);
        tcase_add_test(c, lock_delay_that_makes_no_sense);
        tcase_add_test(c, watch_that_makes_no_sense);
        return s;
}

int main(void)
{
        return run_suite(suite());
}
