/* What dlockctl tells about locks as they are, and as they were: check, show, list, history. */
#include <unistd.h>

#include "unit/cli_kit.h"

/* Instead of that of libc: standard output is a file here, and some tests want it to look like a terminal. That has 80 columns. */
static bool on_terminal;

int isatty(int file)
{
        return on_terminal && file == STDOUT_FILENO;
}

static const struct wire_state follows = { .node = "leader", .role = "follower", .leader = "follower-1", .version = "1.1.0", .cluster = { .bytes = { 1 } }, .term = 3, .commit = 30,
                                           .applied = 30, .log_first = 1, .log_last = 30, .locks = 2, .voters = 3, .members = 3, .leader_age_ms = 12 };
static const struct wire_state alone = { .node = "leader", .role = "candidate", .version = "1.1.0", .cluster = { .bytes = { 1 } }, .term = 3, .commit = 30, .applied = 30, .log_first = 1,
                                         .log_last = 30, .locks = 2, .voters = 3, .members = 3, .leader_age_ms = 5000 };

/* --- check --- */

START_TEST(check_tells_who_holds_the_lock)
{
        cli_run("check db", TO(CHECK, YES, .token = 7, .owner = "ann"));
        cli_said(0, "db: owner ann, token 7 (as of entry 30, leader heard 12 ms ago)\n");
        cli_run("check --consistent db", TO(CHECK, YES, .token = 7, .owner = "ann", .slots = SLOTS_SHARED, .holders = 3));
        cli_said(0, "db: owner ann and 2 others (shared), token 7 (as of entry 30, leader heard 12 ms ago)\n");
        cli_asked("check db consistent\n");
        cli_run("--json check db", TO(CHECK, YES, .token = 7, .owner = "ann", .slots = 3, .holders = 2));
        cli_said(0, "{\"lock\":\"db\",\"owner\":\"ann\",\"token\":7,\"slots\":3,\"holders\":2,\"free_in_ms\":null,\"index\":30,\"leader_age_ms\":12}\n");
}
END_TEST

START_TEST(check_of_a_free_lock_is_a_no)
{
        cli_run("check db", TO(CHECK, NO));
        cli_said(1, "db: free (as of entry 30, leader heard 12 ms ago)\n");
        cli_run("--json check db", TO(CHECK, NO));
        cli_said_json(1, "{'owner':null,'token':null,'slots':null,'holders':0,'free_in_ms':null}");
        cli_run("check db", TO(CHECK, NO, .free_in_ms = 599000));
        cli_said(1, "db: free in 9 min 59 s (lock-delay) (as of entry 30, leader heard 12 ms ago)\n");
        cli_run("--json check db", TO(CHECK, NO, .free_in_ms = 599000));
        cli_said_json(1, "{'owner':null,'free_in_ms':599000}");
}
END_TEST

/* The node names the hold that is asked about, if it is there, and else another. */
START_TEST(check_judges_the_hold_that_is_asked_about)
{
        static const struct {
                const char *line;
                int status;
        } checks[] = { { "check --mine db", 1 }, { "--client ann check --mine db", 0 }, { "check --token 7 db", 0 }, { "check --token 8 db", 1 },
                       { "--client ann check --mine --token 7 db", 0 }, { "--client ann check --mine --token 8 db", 1 }, { "--client bob check --mine --token 7 db", 1 } };

        for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
                cli_run(checks[i].line, TO(CHECK, YES, .token = 7, .owner = "ann", .slots = SLOTS_SHARED, .holders = 3));
                cli_said(checks[i].status, "db: owner ann and 2 others (shared), token 7 (as of entry 30, leader heard 12 ms ago)\n");
        }
}
END_TEST

/* --- show --- */

START_TEST(show_tells_all_that_is_known_of_a_holder)
{
        const struct cli_reply held = TO(SHOW, YES, .ROWS({ .lock = "db", .owner = "ann", .token = 7, .held_ms = 4200, .session = 7, .ttl_ms = 3600000, .delay_ms = 37000, .expires_ms = 30000,
                                                            .lease = true, .waiting = 2, .host = "web1", .unit = "app.service", .note = "nightly", .pid = 123 }));
        const struct cli_reply queue = TO(QUEUE, YES, .ROWS({ .lock = "db", .owner = "next", .token = 8, .held_ms = 3200, .session = 8, .ttl_ms = 20000, .host = "web2", .reported = true },
                                                            { .lock = "db", .owner = "last", .token = 9, .held_ms = 1200, .session = 9, .ttl_ms = 10000, .slots = SLOTS_SHARED, .note = "weekly" }));

        cli_run("show db", held, queue);
        cli_said(0, "db\n"
                    "  owner   ann\n"
                    "  token   7\n"
                    "  since   2023-11-14 22:13:20, for 4.2 s\n"
                    "  lease   of 60 min, ends in 30 s unless renewed; lock-delay 37 s\n"
                    "  user    uid:1000\n"
                    "  host    web1\n"
                    "  unit    app.service\n"
                    "  process 123\n"
                    "  note    nightly\n"
                    "  waiting 2\n"
                    "  queue   1. next, for 3.2 s; uid:1000 on web2?\n"
                    "          2. last, for 1.2 s, shared; uid:1000: weekly\n"
                    "as of entry 30, leader heard 12 ms ago\n");
        cli_run("--json show --consistent db", held, queue);
        cli_asked("show db consistent\nqueue db consistent\nrules db\n");
        cli_said(0, "{\"lock\":\"db\",\"owner\":\"ann\",\"token\":7,\"held_ms\":4200,\"since_wall_ms\":1700000000000,\"session\":7,\"ttl_ms\":3600000,\"lock_delay_ms\":37000,"
                    "\"expires_ms\":30000,\"lease\":true,\"broken\":false,\"user\":\"uid:1000\",\"host\":\"web1\",\"host_verified\":true,\"unit\":\"app.service\",\"pid\":123,\"note\":\"nightly\",\"waiting\":2,"
                    "\"slots\":1,\"holders\":[{\"owner\":\"ann\",\"token\":7,\"held_ms\":4200,\"since_wall_ms\":1700000000000,\"session\":7,\"ttl_ms\":3600000,\"lock_delay_ms\":37000,"
                    "\"expires_ms\":30000,\"lease\":true,\"broken\":false,\"user\":\"uid:1000\",\"host\":\"web1\",\"host_verified\":true,\"unit\":\"app.service\",\"pid\":123,\"note\":\"nightly\"}],\"free_in_ms\":null,\"last\":null,\"once_per_free_in_ms\":null,"
                    "\"queue\":[{\"owner\":\"next\",\"waiter\":8,\"waiting_ms\":3200,\"since_wall_ms\":1700000000000,\"session\":8,\"ttl_ms\":20000,\"slots\":1,\"user\":\"uid:1000\","
                    "\"host\":\"web2\",\"host_verified\":false,\"unit\":null,\"pid\":null,\"note\":null},{\"owner\":\"last\",\"waiter\":9,\"waiting_ms\":1200,\"since_wall_ms\":1700000000000,\"session\":9,"
                    "\"ttl_ms\":10000,\"slots\":\"shared\",\"user\":\"uid:1000\",\"host\":null,\"host_verified\":null,\"unit\":null,\"pid\":null,\"note\":\"weekly\"}],\"rule\":null,\"index\":30,\"leader_age_ms\":12}\n");
}
END_TEST

START_TEST(show_tells_that_a_lease_is_broken)
{
        const struct cli_reply held = TO(SHOW, YES, .ROWS({ .lock = "db", .owner = "ann", .token = 7, .session = 7, .ttl_ms = 3600000, .lease = true, .broken = true }));

        cli_run("show db", held, TO(QUEUE, YES));
        cli_said(0, "db\n"
                    "  owner   ann\n"
                    "  token   7\n"
                    "  since   2023-11-14 22:13:20, for 0.0 s\n"
                    "  lease   of 60 min; broken: it cannot be renewed\n"
                    "  free    in up to 60 min, or earlier if its holder releases it\n"
                    "          If the holder is dead, free it now:\n"
                    "            dlockctl break --now --token 7 --reason 'its holder is dead' db\n"
                    "  user    uid:1000\n"
                    "as of entry 30, leader heard 12 ms ago\n");
        cli_run("--json show db", held, TO(QUEUE, YES));
        cli_said_json(0, "{'broken':true,'lease':true,'waiting':0,'queue':[]}");
}
END_TEST

START_TEST(show_tells_all_who_hold_a_lock_together)
{
        const struct cli_reply first = TO(SHOW, YES, .more = true,
                                          .ROWS({ .lock = "db", .owner = "ann", .token = 7, .slots = SLOTS_SHARED, .holders = 3, .waiting = 1, .note = "reads" },
                                                { .lock = "db", .owner = "bob", .token = 8, .slots = SLOTS_SHARED, .holders = 3, .waiting = 1, .session = 8, .ttl_ms = 3600000, .lease = true }));
        const struct cli_reply second = TO(SHOW, YES, .ROWS({ .lock = "db", .owner = "ann", .token = 9, .slots = SLOTS_SHARED, .holders = 3, .waiting = 1 }));
        const struct cli_reply queue = TO(QUEUE, YES, .ROWS({ .lock = "db", .owner = "w", .token = 10, .session = 10, .ttl_ms = 10000 }));

        cli_run("show db", first, second, queue);
        cli_said(0, "db\n"
                    "  held    shared, by 3\n"
                    "  waiting 1\n"
                    "\n"
                    "  owner   ann\n"
                    "  token   7\n"
                    "  since   2023-11-14 22:13:20, for 0.0 s\n"
                    "  user    uid:1000\n"
                    "  note    reads\n"
                    "\n"
                    "  owner   bob\n"
                    "  token   8\n"
                    "  since   2023-11-14 22:13:20, for 0.0 s\n"
                    "  lease   of 60 min\n"
                    "  user    uid:1000\n"
                    "\n"
                    "  owner   ann\n"
                    "  token   9\n"
                    "  since   2023-11-14 22:13:20, for 0.0 s\n"
                    "  user    uid:1000\n"
                    "  queue   1. w, for 0.0 s; uid:1000\n"
                    "as of entry 30, leader heard 12 ms ago\n");
        cli_asked("show db\nshow db after-token=8\nqueue db\nrules db\n");
        cli_run("--json show db", first, second, queue);
        cli_said_json(0, "{'owner':'ann','token':7,'slots':'shared','waiting':1}");
}
END_TEST

/* Nothing is known of an earlier hold. */
#define NO_LAST TO(HISTORY, YES), TO(SHOW, YES)

START_TEST(show_of_a_free_lock_is_a_no)
{
        cli_run("show db", TO(SHOW, YES), TO(QUEUE, YES), NO_LAST);
        cli_said(1, "db: free (as of entry 30, leader heard 12 ms ago)\n");
        cli_run("--json show db", TO(SHOW, YES), TO(QUEUE, YES), NO_LAST);
        cli_said_json(1, "{'lock':'db','owner':null,'token':null,'slots':null,'broken':null,'holders':[],'free_in_ms':null,'waiting':0,'queue':[],'last':null,'once_per_free_in_ms':null}");
        cli_asked("show db\nqueue db\nhistory db\nshow db last-grant\nrules db\n");
        cli_run("show db", TO(SHOW, YES, .free_in_ms = 599000), TO(QUEUE, YES), NO_LAST);
        cli_said(1, "db: free in 9 min 59 s (lock-delay) (as of entry 30, leader heard 12 ms ago)\n");
        cli_run("--json show db", TO(SHOW, YES, .free_in_ms = 599000), TO(QUEUE, YES), NO_LAST);
        cli_said_json(1, "{'owner':null,'free_in_ms':599000}");
}
END_TEST

START_TEST(show_of_a_free_lock_tells_the_last_hold_and_when_it_may_run_again)
{
        const struct cli_reply entries = TO(HISTORY, YES, .ROWS({ .entry = "preempt", .lock = "job", .owner = "ann", .token = 6, .detail = "uid:0 on web1: nightly on web9", .index = 6 },
                                                                { .entry = "release", .lock = "job", .owner = "ann", .token = 6, .index = 9 }));
        const struct cli_reply grant = TO(SHOW, YES, .ROWS({ .lock = "job", .owner = "ann", .token = 6, .held_ms = 3600000, .expires_ms = 79200000 }));

        cli_run("show job", TO(SHOW, YES), TO(QUEUE, YES), entries, grant);
        cli_said(1, "job: free (as of entry 30, leader heard 12 ms ago)\n"
                    "  last    held by root@web1 until 2023-11-14 22:13:29, for 3.0 s\n"
                    "  period  --once-per allows it again in 22 h 0 min\n");
        cli_run("--json show job", TO(SHOW, YES), TO(QUEUE, YES), entries, grant);
        cli_said_json(1, "{'last':{'owner':'ann','user':'uid:0','host':'web1','host_verified':true,'token':6,'since_wall_ms':1700000006000,'until_wall_ms':1700000009000},'once_per_free_in_ms':79200000}");
        /* The log has forgotten it. */
        cli_run("show job", TO(SHOW, YES), TO(QUEUE, YES), TO(HISTORY, YES), grant);
        cli_said(1, "job: free (as of entry 30, leader heard 12 ms ago)\n"
                    "  last    held by uid:1000 from 2023-11-14 22:13:20\n"
                    "  period  --once-per allows it again in 22 h 0 min\n");
}
END_TEST

/* It got the lock by the release of another. The entry of its wait says where it is. */
START_TEST(show_of_a_free_lock_tells_of_a_hold_that_came_from_the_queue)
{
        cli_run("show job", TO(SHOW, YES), TO(QUEUE, YES),
                TO(HISTORY, YES, .ROWS({ .entry = "preempt", .lock = "job", .owner = "ann", .token = 6, .detail = "uid:0 on web1", .index = 6 },
                                       { .entry = "wait", .lock = "job", .owner = "bob", .detail = "uid:7 on web2: weekly", .index = 7 },
                                       { .entry = "release", .lock = "job", .owner = "ann", .token = 6, .index = 9 }, { .entry = "release", .lock = "job", .owner = "bob", .token = 9, .index = 12 })),
                TO(SHOW, YES));
        cli_said(1, "job: free (as of entry 30, leader heard 12 ms ago)\n"
                    "  last    held by uid:7@web2 until 2023-11-14 22:13:32, for 3.0 s\n");
}
END_TEST

/* It waits for another lock at the same time, which is held. */
START_TEST(free_lock_shows_who_waits_for_it)
{
        const struct cli_reply queue = TO(QUEUE, YES, .ROWS({ .lock = "a", .owner = "both", .token = 10, .held_ms = 1200, .session = 10, .ttl_ms = 10000 }));

        cli_run("show a", TO(SHOW, YES), queue, NO_LAST);
        cli_said(1, "a: free (as of entry 30, leader heard 12 ms ago)\n"
                    "  queue   1. both, for 1.2 s; uid:1000\n");
        cli_run("--json show a", TO(SHOW, YES), queue, NO_LAST);
        cli_said_json(1, "{'owner':null,'waiting':1}");
}
END_TEST

/* --- list --- */

START_TEST(list_has_a_line_for_each_hold)
{
        const struct cli_reply rows = TO(LIST, YES, .ROWS({ .lock = "db", .owner = "ann", .token = 7, .held_ms = 4200, .slots = SLOTS_SHARED, .holders = 2, .waiting = 1 },
                                                          { .lock = "db", .owner = "bob", .token = 8, .session = 8, .ttl_ms = 3600000, .expires_ms = 30000, .lease = true, .slots = SLOTS_SHARED, .holders = 2, .waiting = 1 },
                                                          { .lock = "of-3", .owner = "ann", .token = 9, .slots = 3 }, { .lock = "x", .owner = "eve", .token = 11, .session = 10, .ttl_ms = 60000 }));

        cli_run("list", rows);
        cli_said(0, "LOCK                              OWNER                                      TOKEN          HELD  SINCE                   SESSION           TTL          LEFT  WAITING       HOLDERS\n"
                    "db                                ann                                            7         4.2 s  2023-11-14 22:13:20           -             -             -        1      2 shared\n"
                    "db                                bob                                            8         0.0 s  2023-11-14 22:13:20       lease        60 min          30 s        1      2 shared\n"
                    "of-3                              ann                                            9         0.0 s  2023-11-14 22:13:20           -             -             -        0        1 of 3\n"
                    "x                                 eve                                           11         0.0 s  2023-11-14 22:13:20          10          60 s             -        0             1\n");
        cli_run("--json list", rows);
        cli_said_json(0, "{'lock':'db','owner':'ann','token':7,'slots':'shared','holders':2,'waiting':1}\n"
                         "{'lock':'db','owner':'bob','token':8,'slots':'shared','holders':2,'waiting':1,'ttl_ms':3600000,'lease':true}\n"
                         "{'lock':'of-3','owner':'ann','token':9,'slots':3,'holders':1,'waiting':0}\n"
                         "{'lock':'x','owner':'eve','token':11,'slots':1,'holders':1,'session':10}");
        cli_run("list", TO(LIST, YES));
        cli_said(0, "");
}
END_TEST

START_TEST(list_goes_on_behind_the_last_hold_of_a_page)
{
        cli_run("--json list d", TO(LIST, YES, .more = true, .ROWS({ .lock = "db", .owner = "ann", .token = 7, .slots = SLOTS_SHARED, .holders = 2 })),
                TO(LIST, YES, .ROWS({ .lock = "db", .owner = "bob", .token = 8, .slots = SLOTS_SHARED, .holders = 2 }, { .lock = "dc", .owner = "bob", .token = 9 })));
        cli_said_json(0, "{'lock':'db','token':7}\n{'lock':'db','token':8}\n{'lock':'dc','token':9}");
        cli_asked("list d\nlist d after=db after-token=7\n");
}
END_TEST

START_TEST(list_fits_a_terminal)
{
        const struct cli_reply rows = TO(LIST, YES, .ROWS({ .lock = "backup", .owner = "ann", .token = 7, .host = "web1", .note = "nightly" }, { .lock = "x", .owner = "eve", .token = 11, .waiting = 3 }));
        const struct cli_reply long_rows = TO(LIST, YES, .ROWS({ .lock = "a/very/long/name/of/a/lock/that/nobody/types", .owner = "ann", .token = 7, .host = "db-1.internal.example",
                                                                 .note = "moves all tables of the shop to the new disks" }));

        on_terminal = true;
        cli_run("list", rows, TO(STATUS, YES, .state = &follows));
        cli_said(0, "LOCK    HOLDER         SINCE             WAITING  NOTE\n"
                    "backup  uid:1000@web1  2023-11-14 22:13  0        nightly\n"
                    "x       uid:1000       2023-11-14 22:13  3\n");
        cli_run("list", long_rows, TO(STATUS, YES, .state = &follows));
        cli_said(0, "LOCK              HOLDER            SINCE             WAITING  NOTE\n"
                    "a/very/long/n...  uid:1000@db-1...  2023-11-14 22:13  0        moves all tabl...\n");
        cli_run("list --wide", long_rows, TO(STATUS, YES, .state = &follows));
        cli_said(0, "LOCK                                          HOLDER                          SINCE             WAITING  NOTE\n"
                    "a/very/long/name/of/a/lock/that/nobody/types  uid:1000@db-1.internal.example  2023-11-14 22:13  0        moves all tables of the shop to the new disks\n");
}
END_TEST

START_TEST(list_says_on_a_terminal_that_there_is_no_lock_and_no_majority)
{
        on_terminal = true;
        cli_run("list", TO(LIST, YES), TO(STATUS, YES, .state = &follows));
        cli_said(0, "No locks are held.\n");
        cli_run("list job/", TO(LIST, YES), TO(STATUS, YES, .state = &alone));
        cli_said(0, "No lock that begins with job/ is held.\n"
                    "No majority: this list may be old, and no lock can change hands now.\n");
}
END_TEST

/* --- history --- */

START_TEST(history_tells_who_did_what)
{
        const struct cli_reply entries = TO(HISTORY, YES, .log_first = 5,
                                            .ROWS({ .entry = "noop", .index = 5 }, { .entry = "preempt", .lock = "a", .owner = "ann", .token = 6, .detail = "with b, c", .index = 6 },
                                                  { .entry = "wait", .lock = "a", .owner = "bob", .token = 7, .index = 7 },
                                                  { .entry = "break", .lock = "a", .owner = "ann", .token = 6, .detail = "uid:0 on web1: it hangs since noon", .index = 8 },
                                                  { .entry = "open", .owner = "bob", .token = 9, .index = 9 }));

        /* Somebody waited, so the node is asked for grants from the queue. It remembers none. */
        cli_run("history", entries, TO(WATCH, YES));
        cli_said(0, "(entries before 5 are no longer in the log)\n"
                    "         5  2023-11-14 22:13:25  noop\n"
                    "         6  2023-11-14 22:13:26  preempt        a                                 ann  token 6  with b, c\n"
                    "         7  2023-11-14 22:13:27  wait           a                                 bob  token 7\n"
                    "         8  2023-11-14 22:13:28  break          a                                 ann  token 6  uid:0 on web1: it hangs since noon\n"
                    "         9  2023-11-14 22:13:29  open                                             bob  session 9\n");
        cli_run("--json history a", entries, TO(WATCH, YES));
        cli_said_json(0, "{'index':5,'term':1,'kind':'noop','lock':null,'client':null,'token':null,'detail':null,'cluster_ms':5000,'wall_ms':1700000005000}\n"
                         "{'index':6,'kind':'preempt','lock':'a','client':'ann','token':6,'detail':'with b, c'}\n"
                         "{'index':7,'kind':'wait','lock':'a','client':'bob','token':7,'detail':null}\n"
                         "{'index':8,'kind':'break','token':6,'detail':'uid:0 on web1: it hangs since noon'}\n"
                         "{'index':9,'kind':'open','lock':null,'client':'bob','token':9}");
        cli_asked("history a\nwatch a exact\n");
}
END_TEST

START_TEST(history_tells_where_a_request_came_from)
{
        const struct cli_reply entries = TO(HISTORY, YES, .log_first = 1, .ROWS({ .entry = "preempt", .lock = "a", .owner = "ann", .token = 6, .detail = "uid:0 on web1: nightly", .index = 6 },
                                                                                { .entry = "release", .lock = "a", .owner = "ann", .token = 6, .index = 8 }));

        cli_run("history a", entries);
        cli_said(0, "         6  2023-11-14 22:13:26  preempt        a                                 ann  token 6  uid:0 on web1: nightly\n"
                    "         8  2023-11-14 22:13:28  release        a                                 ann  token 6\n");
        /* A script may count on null here. */
        cli_run("--json history a", entries);
        cli_said_json(0, "{'kind':'preempt','client':'ann','detail':null,'user':'uid:0','host':'web1','host_verified':true,'note':'nightly','granted':[]}\n"
                         "{'kind':'release','client':'ann','detail':null,'user':null,'host':null,'host_verified':null,'note':null}");
        on_terminal = true;
        cli_run("history a", entries);
        cli_said(0, "TIME                 EVENT    LOCK  WHO        TOKEN  NOTE\n"
                    "2023-11-14 22:13:26  preempt  a     root@web1  6      nightly\n"
                    "2023-11-14 22:13:28  release  a     root@web1  6\n");
}
END_TEST

START_TEST(history_tells_who_got_a_lock_from_the_queue)
{
        const struct cli_reply entries = TO(HISTORY, YES, .log_first = 1, .ROWS({ .entry = "preempt", .lock = "a", .owner = "ann", .token = 6, .detail = "uid:0 on web1", .index = 6 },
                                                                                { .entry = "wait", .lock = "a", .owner = "bob", .detail = "uid:0 on web2", .index = 7 },
                                                                                { .entry = "release", .lock = "a", .owner = "ann", .token = 6, .index = 8 }));
        const struct cli_reply forgotten = TO(WATCH, NO, .log_first = 5);
        const struct cli_reply changes = TO(WATCH, YES, .ROWS({ .kind = 1, .lock = "a", .owner = "ann", .token = 6, .index = 6, .host = "web1" },
                                                              { .kind = 2, .lock = "a", .owner = "ann", .token = 6, .index = 8 },
                                                              { .kind = 1, .lock = "a", .owner = "bob", .token = 8, .index = 8, .host = "web2", .note = "weekly" }));

        cli_run("history a", entries, forgotten, changes);
        cli_said(0, "         6  2023-11-14 22:13:26  preempt        a                                 ann  token 6  uid:0 on web1\n"
                    "         7  2023-11-14 22:13:27  wait           a                                 bob  uid:0 on web2\n"
                    "         8  2023-11-14 22:13:28  release        a                                 ann  token 6\n"
                    "         8  2023-11-14 22:13:28  granted        a                                 bob  token 8  on web2: weekly\n");
        cli_asked("history a\nwatch a exact\nwatch a after-index=5 exact\n");
        cli_run("--json history a", entries, forgotten, changes);
        cli_said_json(0, "{'kind':'preempt','granted':[]}\n{'kind':'wait','host':'web2'}\n"
                         "{'kind':'release','granted':[{'lock':'a','owner':'bob','token':8,'host':'web2','host_verified':true,'note':'weekly'}]}");
        on_terminal = true;
        cli_run("history a", entries, forgotten, changes);
        cli_said(0, "TIME                 EVENT    LOCK  WHO        TOKEN  NOTE\n"
                    "2023-11-14 22:13:26  preempt  a     root@web1  6\n"
                    "2023-11-14 22:13:27  wait     a     root@web2\n"
                    "2023-11-14 22:13:28  release  a     root@web1  6\n"
                    "2023-11-14 22:13:28  granted  a     root@web2  8      weekly\n");
}
END_TEST

START_TEST(history_fits_a_terminal)
{
        const struct cli_reply entries = TO(HISTORY, YES, .log_first = 1, .ROWS({ .entry = "break", .lock = "a", .owner = "ann", .token = 6, .index = 8,
                                                                                  .detail = "uid:0 on web1: it hangs since noon, and the next backup has to begin" }));

        on_terminal = true;
        cli_run("history a", entries);
        cli_said(0, "TIME                 EVENT  LOCK  WHO  TOKEN  NOTE\n"
                    "2023-11-14 22:13:28  break  a     ann  6      uid:0 on web1: it hangs since n...\n");
        cli_run("history --wide a", entries);
        cli_printed(0, "and the next backup has to begin\n");
        cli_run("history", TO(HISTORY, YES, .log_first = 1, .ROWS({ .entry = "preempt", .lock = "projects/warehouse/nightly-export", .owner = "ann", .token = 8, .index = 8,
                                                                    .detail = "uid:1000 on db-1.internal.example: moves all tables to the new disks" })));
        cli_said(0, "TIME                 EVENT    LOCK           WHO            TOKEN  NOTE\n"
                    "2023-11-14 22:13:28  preempt  projects/w...  uid:1000@d...  8      moves all ...\n");
}
END_TEST

/* --- status, members --- */

#define ROSTER TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .address = "10.0.0.1:7402", .voter = true, .preferred = true, .linked = true, .level = 2 }, \
                                         { .id = 2, .name = "follower-1", .address = "[fd00::2]:7402", .voter = true, .leader = true, .linked = true, .level = 2 }, \
                                         { .id = 3, .name = "follower-2", .address = "db-3:7402", .away = true, .level = 2 }))

START_TEST(status_tells_a_role_from_a_name)
{
        cli_run("status", TO(STATUS, YES, .state = &follows), ROSTER);
        cli_printed(0, "majority yes\n"
                       "node     leader on 10.0.0.1\n"
                       "role     follower (another node leads)\n"
                       "leader   follower-1 on fd00::2\n"
                       "         leader heard 12 ms ago\n");
        cli_run("--json status", TO(STATUS, YES, .state = &follows), ROSTER);
        cli_said_json(0, "{'node':'leader','role':'follower','leader':'follower-1','majority':true,'voters_connected':null,'no_grants':null,'host':'10.0.0.1','leader_host':'fd00::2'}");
}
END_TEST

START_TEST(status_can_fail_without_a_majority)
{
        cli_run("--json status --check", TO(STATUS, YES, .state = &follows), ROSTER);
        cli_said_json(0, "{'majority':true}");
        cli_run("--json status --check", TO(STATUS, YES, .state = &alone), ROSTER);
        cli_said_json(1, "{'majority':false,'leader':null}");
        cli_run("--json status", TO(STATUS, YES, .state = &alone), ROSTER);
        cli_said_json(0, "{'majority':false}");
}
END_TEST

START_TEST(members_have_a_host_and_a_role)
{
        struct wire_state old = follows;

        (void)strcpy(old.version, "1.0.0");
        cli_run("--json members", ROSTER, TO(STATUS, YES, .state = &old));
        cli_said_json(0, "{'name':'leader','role':'voter','host':'10.0.0.1'}\n{'name':'follower-1','role':'leader','host':'fd00::2'}\n{'name':'follower-2','role':'learner','host':'db-3'}");
        on_terminal = true;
        cli_run("members", ROSTER, TO(STATUS, YES, .state = &old));
        cli_said(0, "NAME        HOST      ROLE    STATE      BEHIND  NOTE       VERSION\n"
                    "leader      10.0.0.1  votes   connected  -       preferred  1.0.0\n"
                    "follower-1  fd00::2   leads   connected  -                  1.0.0\n"
                    "follower-2  db-3      learns  stopped    -                  1.0.0\n"
                    "(this node does not lead, so it does not know how far the others are behind)\n");
}
END_TEST

/* --- reset-period --- */

START_TEST(reset_period_names_the_grant_that_is_to_be_forgotten)
{
        const struct cli_reply grant = TO(SHOW, YES, .ROWS({ .lock = "job", .owner = "ann", .token = 6, .held_ms = 3600000, .expires_ms = 79200000 }));

        cli_run("reset-period --reason 'it failed' job", grant, TO(RESET_PERIOD, YES));
        cli_said(0, "job: --once-per allows it again now\n");
        cli_asked("show job last-grant consistent\nreset-period job token=6 note=it failed\n");
        cli_run("--json reset-period job", grant, TO(RESET_PERIOD, YES));
        cli_said(0, "{\"reset\":true,\"lock\":\"job\",\"owner\":\"ann\",\"token\":6}\n");
        cli_run("reset-period job", grant, TO(RESET_PERIOD, REJECTED, .reason = "permission denied"));
        cli_failed(2, "permission denied");
}
END_TEST

START_TEST(reset_period_without_a_grant_is_a_no)
{
        cli_run("reset-period job", TO(SHOW, YES), ROSTER, TO(JOBS, YES, .text = ""));
        cli_said(1, "job: no grant counts for --once-per\n");
        cli_run("--json reset-period job", TO(SHOW, YES), ROSTER, TO(JOBS, YES, .text = ""));
        cli_said(1, "{\"reset\":false,\"lock\":\"job\",\"owner\":null,\"token\":null}\n");
        /* Nodes of 1.0.0 do not tell of such a grant. */
        cli_run("reset-period job", TO(SHOW, YES), TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .voter = true, .level = 1 })));
        cli_failed(2, "a member of the cluster runs an older version that cannot do this: upgrade it first");
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_show");
        TCase *c = cli_case(s);

        tcase_add_test(c, check_tells_who_holds_the_lock);
        tcase_add_test(c, check_of_a_free_lock_is_a_no);
        tcase_add_test(c, check_judges_the_hold_that_is_asked_about);
        tcase_add_test(c, show_tells_all_that_is_known_of_a_holder);
        tcase_add_test(c, show_tells_that_a_lease_is_broken);
        tcase_add_test(c, show_tells_all_who_hold_a_lock_together);
        tcase_add_test(c, show_of_a_free_lock_is_a_no);
        tcase_add_test(c, show_of_a_free_lock_tells_the_last_hold_and_when_it_may_run_again);
        tcase_add_test(c, show_of_a_free_lock_tells_of_a_hold_that_came_from_the_queue);
        tcase_add_test(c, free_lock_shows_who_waits_for_it);
        tcase_add_test(c, list_has_a_line_for_each_hold);
        tcase_add_test(c, list_goes_on_behind_the_last_hold_of_a_page);
        tcase_add_test(c, list_fits_a_terminal);
        tcase_add_test(c, list_says_on_a_terminal_that_there_is_no_lock_and_no_majority);
        tcase_add_test(c, history_tells_who_did_what);
        tcase_add_test(c, history_tells_where_a_request_came_from);
        tcase_add_test(c, history_tells_who_got_a_lock_from_the_queue);
        tcase_add_test(c, history_fits_a_terminal);
        tcase_add_test(c, status_tells_a_role_from_a_name);
        tcase_add_test(c, status_can_fail_without_a_majority);
        tcase_add_test(c, members_have_a_host_and_a_role);
        tcase_add_test(c, reset_period_names_the_grant_that_is_to_be_forgotten);
        tcase_add_test(c, reset_period_without_a_grant_is_a_no);
        return s;
}

int main(void)
{
        return run_suite(suite());
}
