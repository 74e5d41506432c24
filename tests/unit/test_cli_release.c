/* What dlockctl says when a lock is given back, a lease renewed, or a lock taken from its holder. */
#include "unit/cli_kit.h"

/* --- release --- */

START_TEST(release_finds_the_hold_and_gives_it_back)
{
        cli_run("release db", TO(CHECK, YES, .token = 7, .owner = "me"), TO(RELEASE, YES, .token = 7));
        cli_said(0, "db: released, token 7\n");
        cli_asked("check db consistent\nrelease db token=7\n");
        cli_run("--json release --token 7 db", TO(RELEASE, YES, .token = 7));
        cli_said(0, "{\"lock\":\"db\",\"released\":true,\"token\":7,\"owner\":null}\n");
}
END_TEST

START_TEST(release_of_a_lock_that_is_not_held_is_refused)
{
        cli_run("release db", TO(CHECK, NO), TO(CHECK, NO));
        cli_said(1, "db: not released, nobody owns it\n");
        cli_run("release db", TO(CHECK, YES, .token = 8, .owner = "bob"), TO(CHECK, YES, .token = 8, .owner = "bob"));
        cli_said(1, "db: not released, token 8, owner bob\n");
        cli_run("--json release --token 7 db", TO(RELEASE, NO, .token = 8, .owner = "bob"));
        cli_said(1, "{\"lock\":\"db\",\"released\":false,\"token\":8,\"owner\":\"bob\"}\n");
}
END_TEST

START_TEST(release_does_not_choose_between_several_holds)
{
        const struct cli_reply held = TO(CHECK, YES, .token = 7, .owner = "me", .slots = SLOTS_SHARED, .holders = 3);

        cli_run("release db", held,
                TO(SHOW, YES, .ROWS({ .lock = "db", .owner = "me", .token = 7, .slots = SLOTS_SHARED, .holders = 3 }, { .lock = "db", .owner = "bob", .token = 8, .slots = SLOTS_SHARED, .holders = 3 },
                                    { .lock = "db", .owner = "me", .token = 9, .slots = SLOTS_SHARED, .holders = 3 })));
        cli_failed(2, "db: you hold this lock 2 times (tokens 7, 9): choose one with --token TOKEN");
        /* One hold of the client's own is the one that is meant. */
        cli_run("release db", held,
                TO(SHOW, YES, .ROWS({ .lock = "db", .owner = "me", .token = 7, .slots = SLOTS_SHARED, .holders = 2 }, { .lock = "db", .owner = "bob", .token = 8, .slots = SLOTS_SHARED, .holders = 2 })),
                TO(RELEASE, YES, .token = 7));
        cli_said(0, "db: released, token 7\n");
}
END_TEST

START_TEST(release_names_a_part_of_many_holds)
{
        struct cli_row rows[20];
        const struct cli_reply shown = { .to = WIRE_SHOW, .outcome = WIRE_YES, .rows = rows, .count = 20 };

        for (uint16_t i = 0; i < 20; i++)
                rows[i] = (struct cli_row){ .lock = "db", .owner = "me", .token = 100U + i, .slots = SLOTS_SHARED, .holders = 20 };
        cli_run("release db", TO(CHECK, YES, .token = 100, .owner = "me", .slots = SLOTS_SHARED, .holders = 20), shown);
        cli_failed(2, "you hold this lock 20 times (tokens 100, 101, 102, 103, 104, 105, 106, 107, 108, 109, 110, 111, 112, 113, 114, 115 ...): choose one");
}
END_TEST

START_TEST(several_releases_have_a_line_each_and_the_worst_status)
{
        cli_run("release --token 7 a b c", TO(RELEASE, YES, .token = 7), TO(RELEASE, NO, .token = 8, .owner = "bob"), TO(RELEASE, YES, .token = 7));
        cli_said(1, "a: released, token 7\nb: not released, token 8, owner bob\nc: released, token 7\n");
        cli_run("--json release --token 7 d a", TO(RELEASE, YES, .token = 7), TO(RELEASE, NO));
        cli_said_json(1, "{'lock':'d','released':true,'token':7}\n{'lock':'a','released':false,'token':null}");
        cli_run("release x y", TO(CHECK, UNKNOWN, .reason = "no leader"), TO(CHECK, UNKNOWN, .reason = "no leader"));
        cli_warned("so nothing was released: no leader");
        cli_warned("x may still be held");
        cli_warned("so nothing was released: no leader");
        cli_failed(3, "y may still be held");
}
END_TEST

/* With neither --client nor $DLOCK_CLIENT. */
START_TEST(several_releases_use_the_id_that_is_kept_for_the_user)
{
        const struct cli_reply held = TO(CHECK, YES, .token = 7, .owner = CLI_SELF), released = TO(RELEASE, YES, .token = 7);

        ck_assert_int_eq(unsetenv("DLOCK_CLIENT"), 0);
        cli_run("release p q", held, released, held, released);
        cli_said(0, "p: released, token 7\nq: released, token 7\n");
        cli_asked("check p client=new consistent\nrelease p client=new token=7\ncheck q client=new consistent\nrelease q client=new token=7\n");
}
END_TEST

/* --- renew --- */

START_TEST(renewal_tells_how_long_the_lease_lives)
{
        cli_run("renew --ttl 1min 7", TO(RENEW, YES, .token = 7));
        cli_said(0, "7: renewed, expires in 59 s unless renewed\n");
        cli_asked("renew session=7 ttl=60000\n");
        cli_run("--json renew --ttl 1min 7", TO(RENEW, YES, .token = 7));
        cli_said(0, "{\"renewed\":true,\"session\":7,\"ttl_ms\":60000,\"deadline_boottime_ms\":1059400}\n");
        cli_run("renew 7", TO(RENEW, NO));
        cli_said(1, "7: not renewed, it has ended\n");
        cli_run("renew seven");
        cli_failed(2, "invalid token seven: expected a number from 1 to 2^53 - 1, as lock --ttl prints it");
}
END_TEST

/* --- break --- */

#define HELD_BY(...) TO(SHOW, YES, .ROWS(__VA_ARGS__))

START_TEST(break_finds_the_hold_and_tells_which_it_was)
{
        const struct cli_reply broken = TO(BREAK, YES, .token = 7), delayed = TO(SHOW, YES, .free_in_ms = 4000);
        const struct cli_reply lease = HELD_BY({ .lock = "db", .owner = "ann", .token = 7, .session = 7, .ttl_ms = 3600000,
                                                 .delay_ms = 60000, .expires_ms = 600000, .lease = true, .broken = true });

        cli_run("break --reason 'it hangs' db", HELD_BY({ .lock = "db", .owner = "ann", .token = 7 }), broken, TO(SHOW, YES));
        cli_said(0, "db: free, token 7 was broken\n");
        cli_asked("show db consistent\nbreak db token=7 note=it hangs\nshow db\n");
        cli_run("break --now --token 7 --reason 'it hangs' db", broken, delayed);
        cli_said(0, "db: free in 4.0 s (lock-delay), token 7 was broken\n");
        cli_asked("break db token=7 now note=it hangs\nshow db\n");
        cli_run("break --token 7 --reason 'it hangs' db", broken, lease);
        cli_said(0, "db: broken, token 7; it is free in 11 min, or earlier if its holder releases it\n"
                    "If the holder is dead, free it now (a lock-delay of 60 s follows):\n"
                    "  dlockctl break --now --token 7 --reason 'it hangs' db\n");
        cli_run("break --token 7 --reason 'it hangs' db", broken, HELD_BY({ .lock = "db", .owner = "bob", .token = 9 }));
        cli_said(0, "db: broken, token 7; now bob holds it\n");
        cli_run("break --token 7 --reason 'it hangs' db", broken, TO(SHOW, UNKNOWN));
        cli_said(0, "db: broken, token 7; dlockctl show tells when it is free\n");
        cli_run("--json break --token 7 --reason 'it hangs' db", broken, lease);
        cli_said(0, "{\"broken\":true,\"token\":7,\"owner\":null,\"free_in_ms\":660000}\n");
}
END_TEST

START_TEST(break_of_what_is_not_held_is_refused)
{
        cli_run("break --reason gone db", TO(SHOW, YES));
        cli_said(1, "db: not broken, nobody owns it\n");
        cli_run("break --reason gone --token 7 db", TO(BREAK, NO, .token = 8, .owner = "bob"));
        cli_said(1, "db: not broken, it is held under another token\n");
        cli_run("break --reason mine db", HELD_BY({ .lock = "db", .owner = "ann", .token = 7 }), TO(BREAK, REJECTED, .reason = "only root may"));
        cli_failed(2, ": only root may");
}
END_TEST

START_TEST(break_does_not_choose_between_several_holders)
{
        cli_run("break --reason 'it hangs' db", HELD_BY({ .lock = "db", .owner = "ann", .token = 7, .slots = 2, .holders = 2, .host = "web1" }, { .lock = "db", .owner = "bob", .token = 9, .slots = 2, .holders = 2 }));
        cli_failed(2, "db: 2 clients share this lock (tokens 7 of uid:1000@web1, 9 of uid:1000): choose one with --token TOKEN");
        cli_run("break db");
        cli_failed(2, "missing --reason: expected dlockctl break --reason TEXT NAME");
}
END_TEST

/* --- evict --- */

#define MEMBER_OF_LEVEL(number) TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .voter = true, .level = number }))

START_TEST(evict_names_a_user_and_a_reason)
{
        cli_run("evict --reason 'too much' uid:1000@web1", MEMBER_OF_LEVEL(2), TO(EVICT, YES));
        cli_said(0, "uid:1000@web1 holds nothing now\n");
        cli_asked("members\nevict uid:1000@web1 note=too much\n");
        cli_run("evict --reason 'too much' uid:1000", MEMBER_OF_LEVEL(2), TO(EVICT, NO));
        cli_said(1, "uid:1000 held nothing\n");
        cli_run("--json evict --reason 'too much' tcp", MEMBER_OF_LEVEL(2), TO(EVICT, YES));
        cli_said(0, "{\"evicted\":true,\"user\":\"tcp\"}\n");
        cli_run("evict --reason 'too much' uid:1000", MEMBER_OF_LEVEL(1));
        cli_failed(2, "a member of the cluster runs an older version that cannot do this: upgrade it first");
        cli_run("evict uid:1000");
        cli_failed(2, "missing --reason: expected dlockctl evict --reason TEXT USER");
        cli_run("evict --reason 'too much' alice");
        cli_failed(2, "invalid user alice: expected uid:1000 or uid:1000@web1");
        cli_run("evict --reason 'too much' uid:alice");
        cli_failed(2, "invalid user uid:alice: expected uid:1000 or uid:1000@web1");
        cli_run("evict --reason 'too much' uid:@web1");
        cli_failed(2, "invalid user uid:@web1");
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_release");
        TCase *c = cli_case(s);

        tcase_add_test(c, release_finds_the_hold_and_gives_it_back);
        tcase_add_test(c, release_of_a_lock_that_is_not_held_is_refused);
        tcase_add_test(c, release_does_not_choose_between_several_holds);
        tcase_add_test(c, release_names_a_part_of_many_holds);
        tcase_add_test(c, several_releases_have_a_line_each_and_the_worst_status);
        tcase_add_test(c, several_releases_use_the_id_that_is_kept_for_the_user);
        tcase_add_test(c, renewal_tells_how_long_the_lease_lives);
        tcase_add_test(c, break_finds_the_hold_and_tells_which_it_was);
        tcase_add_test(c, break_of_what_is_not_held_is_refused);
        tcase_add_test(c, break_does_not_choose_between_several_holders);
        tcase_add_test(c, evict_names_a_user_and_a_reason);
        return s;
}

int main(void)
{
        return run_suite(suite());
}
