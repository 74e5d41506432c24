/* dlockctl join, with other programs in the place of dlockd and systemctl. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "unit/cli_kit.h"

#define CODE "K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XBJ"
#define AS(text, leads) { .node = "follower-1", .role = text, .leader = leads, .version = "1.0.0", .cluster = { { 1 } }, .voters = 1, .members = 2 }

static const struct wire_state votes = AS("follower", "leader"), learns = AS("learner", "leader"), joins = AS("joining", ""), removed = AS("removed", "");

/* It prints what the test has put into "answer", or for --check-config the sockets for clients. */
static const char dlockd[] =
        "#!/bin/sh\n"
        "case \"$*\" in\n"
        "*--check-config*)\n"
        "        grep -q '^role=witness' answer && echo 'clients = none' || echo \"clients = $DLOCK_SERVER, 127.0.0.1:7401\"\n"
        "        ;;\n"
        "*--known*)\n"
        "        for number; do :; done\n"
        "        cat known-$number 2>/dev/null || echo standing=none\n"
        "        ;;\n"
        "*)\n"
        "        echo \"${3##*/} code=$(cat)\" >>calls\n"
        "        cat answer 2>/dev/null && exit\n"
        "        echo 'dlockd: the code has expired' >&2\n"
        "        exit 1\n"
        "        ;;\n"
        "esac\n";

static const char systemctl[] =
        "#!/bin/sh\n"
        "[ \"$1\" = show ] && echo 'follower, term 3, commit 40, leader leader' && exit\n"
        "[ \"$1\" = cat ] && { cat unit 2>/dev/null; exit 0; }\n"
        "shift\n"
        "echo \"$*\" >>calls\n"
        "[ \"$1\" != is-active ] || exit 3\n"
        "[ ! -e broken ] || [ \"$1\" != enable ] || { echo 'Job failed.' >&2; exit 1; }\n";

/* --- files --- */

static void write_file(const char *path, const char *text)
{
        FILE *file = fopen(path, "we");

        ck_assert_ptr_nonnull(file);
        ck_assert_int_ge(fputs(text, file), 0);
        ck_assert_int_eq(fclose(file), 0);
}

static void expect_file(const char *path, const char *expected)
{
        char text[4096] = "";
        FILE *file = fopen(path, "re");

        ck_assert_msg(file != NULL, "%s is missing", path);
        ck_assert_uint_lt(fread(text, 1, sizeof(text) - 1, file), sizeof(text) - 1);
        (void)fclose(file);
        ck_assert_str_eq(text, expected);
}

/* The node that dlockd says that it has made. */
static void prepare(const char *name, const char *number, const char *role)
{
        const char *home = getenv("XDG_STATE_HOME");
        char answer[512], path[256];

        ck_assert_int_eq(home ? chdir(home) : -1, 0);
        write_file("dlockd", dlockd);
        write_file("systemctl", systemctl);
        ck_assert_int_eq(chmod("dlockd", 0700) | chmod("systemctl", 0700), 0);
        (void)mkdir("etc", 0700);
        (void)unlink("calls");
        (void)snprintf(answer, sizeof(answer), "name=%s\nnumber=%s\nrole=%s\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\n", name, number, role);
        write_file("answer", answer);
        (void)snprintf(path, sizeof(path), "%s/etc", home);
        ck_assert_int_eq(setenv("DLOCK_CONFIG_DIR", path, 1) | setenv("DLOCK_DLOCKD", "./dlockd", 1) | setenv("DLOCK_SYSTEMCTL", "./systemctl", 1), 0);
}

#define ENDS(unit, peer) "disable --now " unit ".socket " peer ".socket " unit "\n"
#define ENDS_LEADER ENDS("dlock-leader", "dlock-leader-peer")
#define STARTS(unit, peer) "daemon-reload\nis-active " unit "\nstop " unit ".socket " peer ".socket " unit "\nenable --now " unit "\n"

FIXTURE(cli_begin, cli_finish)

TEST(join_sets_up_a_node_and_waits_for_its_vote)
{
        prepare("follower-1", "1", "voter");
        cli_run("join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &joins), TO(STATUS, YES, .state = &learns), TO(CHECK, NO), TO(STATUS, YES, .state = &votes));
        cli_said(0, "follower-1 has joined the cluster of leader (10.0.0.1); it listens on 10.0.0.2:7402 and votes\n");
        expect_file("calls", "--join=10.0.0.1:7402 code=" CODE "\n" ENDS_LEADER STARTS("dlock-follower@1", "dlock-follower-peer@1"));
}

TEST(join_can_be_repeated)
{
        prepare("follower-1", "1", "voter");
        for (int i = 0; i < 2; i++) {
                cli_run("--json join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes));
                cli_said_json(0, "{'name':'follower-1','role':'voter','votes':true,'address':'10.0.0.2:7402','unit':'dlock-follower@1','member':'leader','join':'10.0.0.1:7402'}");
        }
        cli_run("join --quiet 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes));
        cli_said(0, "");
}

TEST(join_in_the_place_of_the_leader_starts_its_unit)
{
        prepare("leader", "0", "voter");
        cli_run("join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes));
        cli_printed(0, "leader has joined the cluster of leader (10.0.0.1)");
        expect_file("calls", "--join=10.0.0.1:7402 code=" CODE "\n" STARTS("dlock-leader", "dlock-leader-peer"));
}

TEST(guest_has_joined_when_it_has_caught_up)
{
        prepare("web-2", "1", "guest");
        cli_run("join db1.example:7500 " CODE, TO(STATUS, YES, .state = &learns), TO(CHECK, UNKNOWN, .reason = "behind"), TO(STATUS, YES, .state = &learns), TO(CHECK, NO));
        cli_printed(0, "it listens on 10.0.0.2:7402 and is a guest, which never votes\n");
        expect_file("calls", "--join=db1.example:7500 code=" CODE "\n" ENDS_LEADER STARTS("dlock-follower@1", "dlock-follower-peer@1"));
}

/* It has no socket for clients. */
TEST(witness_is_watched_through_systemd)
{
        prepare("follower-1", "1", "witness");
        cli_run("join fd00::1 " CODE);
        cli_printed(0, "it listens on 10.0.0.2:7402 and votes\n");
        expect_file("calls", "--join=[fd00::1]:7402 code=" CODE "\n" ENDS_LEADER STARTS("dlock-follower@1", "dlock-follower-peer@1"));
}

/* The cluster cannot tell whose key it is, and a second node would get a second vote. */
TEST(stopped_node_with_a_key_from_systemd_is_left_alone)
{
        prepare("follower-1", "1", "voter");
        write_file("known-leader", "standing=keyless\nruns=no\n");
        write_file("unit", "[Service]\nLoadCredentialEncrypted=dlock.key\n");
        cli_run("join 10.0.0.1 " CODE);
        cli_failed(2, "dlock-leader is stopped, and gets its key from systemd: run \"systemctl start dlock-leader\"");
        ck_assert_int_lt(access("calls", F_OK), 0);
}

TEST(node_that_never_votes_ends_the_wait)
{
        prepare("follower-1", "1", "voter");
        cli_run("--timeout 5s join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &joins));
        cli_failed(3, "follower-1 has joined, but does not take part yet: ");
}

TEST(host_of_another_cluster_is_not_mixed)
{
        prepare("follower-1", "1", "voter");
        write_file("answer", "name=follower-1\nnumber=1\nrole=voter\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\ncluster=02000000-0000-0000-0000-000000000000\n");
        cli_run("--server \"$DLOCK_SERVER\" join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes));
        cli_failed(2, "this host runs a node of another cluster, which its clients use: run \"systemctl disable --now dlock-leader.socket ");
        write_file("answer", "name=follower-1\nnumber=1\nrole=voter\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\ncluster=01000000-0000-0000-0000-000000000000\n");
        cli_run("--server \"$DLOCK_SERVER\" join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes), TO(STATUS, YES, .state = &votes));
        cli_printed(0, "and votes\n");
}

#define KEY "61e44dbbd475d8d08366eed413c8bfe1ae7089836107ca1d9635c594e4cb3435"
#define CODE_OF_KEY "C7J4V-EYMEQ-CD10V-6GYF3-MZ0YX-VQ42B-MGG"
#define MEMBERS_AT(place) TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .address = place "1:7402", .voter = true, .leader = true, .level = 3 }, \
                                                    { .id = 4, .name = "follower-1", .address = place "2:7402", .voter = true, .level = 3 }))
#define MEMBERS_HERE MEMBERS_AT("10.0.0.")
#define LINKS_HERE TO(LINKS, YES, .text = "1 encrypted " KEY " -\n4 this-host - -\n")

/* As a tool that sets up many hosts does it, each time with a new code. */
TEST(host_with_a_node_of_the_cluster_needs_no_other)
{
        prepare("follower-2", "2", "voter");
        cli_run("--server \"$DLOCK_SERVER\" join 10.0.0.1 " CODE_OF_KEY, TO(STATUS, YES, .state = &votes), MEMBERS_HERE, LINKS_HERE, TO(CHECK, NO));
        cli_said(0, "this host is in the cluster already: follower-1 listens on 10.0.0.2:7402\n");
        cli_run("--server \"$DLOCK_SERVER\" --json join 10.0.0.1 " CODE_OF_KEY, TO(STATUS, YES, .state = &votes), MEMBERS_HERE, LINKS_HERE, TO(CHECK, NO));
        cli_said_json(0, "{'name':'follower-1','role':'voter','votes':true,'address':'10.0.0.2:7402','unit':null,'file':null,'member':'leader','join':'10.0.0.1:7402'}");
        cli_run("--server \"$DLOCK_SERVER\" join --quiet 10.0.0.1 " CODE_OF_KEY, TO(STATUS, YES, .state = &votes), MEMBERS_HERE, LINKS_HERE, TO(CHECK, NO));
        cli_said(0, "");
        ck_assert_int_lt(access("calls", F_OK), 0);
}

/* A witness answers no clients, and a node that still copies the locks does not know the leader yet. dlockd has asked the cluster about them. */
TEST(node_that_is_a_member_already_is_waited_for_and_stays_as_it_is)
{
        prepare("follower-1", "1", "witness");
        write_file("answer", "here=yes\nname=follower-1\nnumber=1\nrole=witness\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\n");
        cli_run("join 10.0.0.1 " CODE);
        cli_said(0, "this host is in the cluster already: follower-1 listens on 10.0.0.2:7402\n");
        write_file("answer", "here=yes\nname=follower-1\nnumber=1\nrole=voter\naddress=10.0.0.2:7402\nmember=leader\njoin=10.0.0.1:7402\n");
        cli_run("join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &joins), TO(STATUS, YES, .state = &learns), TO(CHECK, NO), TO(STATUS, YES, .state = &votes));
        cli_said(0, "this host is in the cluster already: follower-1 listens on 10.0.0.2:7402\n");
        cli_run("--json join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes));
        cli_said_json(0, "{'name':'follower-1','role':'voter','votes':true,'unit':null,'file':null}");
        expect_file("calls", "--join=10.0.0.1:7402 code=" CODE "\n--join=10.0.0.1:7402 code=" CODE "\n--join=10.0.0.1:7402 code=" CODE "\n");
}

TEST(host_with_a_trial_does_not_use_up_the_code)
{
        prepare("follower-1", "1", "voter");
        cli_run("--server \"$DLOCK_SERVER\" join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &votes), MEMBERS_AT("127.0.0."), LINKS_HERE);
        cli_failed(2, "this host runs a cluster of its own, which its clients use: end it first with "
                      "\"systemctl disable --now dlock-leader.socket dlock-leader-peer.socket dlock-leader\", and run this command again");
        ck_assert_int_lt(access("calls", F_OK), 0);
}

/* It listens for an existing cluster for 3 s, and would make its own one while this host joins another. */
TEST(node_that_was_started_a_moment_ago_is_asked_until_it_has_a_cluster)
{
        prepare("follower-1", "1", "voter");
        cli_run("--server \"$DLOCK_SERVER\" join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &joins), TO(STATUS, YES, .state = &joins), TO(STATUS, YES, .state = &votes),
                MEMBERS_AT("127.0.0."), LINKS_HERE);
        cli_failed(2, "this host runs a cluster of its own, which its clients use: end it first");
        ck_assert_int_lt(access("calls", F_OK), 0);
}

TEST(removed_node_is_not_waited_for)
{
        prepare("follower-1", "1", "voter");
        cli_run("join 10.0.0.1 " CODE, TO(STATUS, YES, .state = &removed));
        cli_failed(2, "follower-1 was removed from the cluster: run \"systemctl disable --now dlock-follower@1.socket dlock-follower-peer@1.socket dlock-follower@1\" here, "
                      "\"dlockctl invite\" on a member, and join with the new code");
}

TEST(join_fails_in_one_line)
{
        prepare("follower-1", "1", "voter");
        cli_run("join 10.0.0.1 K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XB0");
        cli_failed(2, "the code is mistyped; compare it with the output of \"dlockctl invite\"");
        cli_run("join 10.0.0.256 " CODE);
        cli_failed(2, "invalid address 10.0.0.256: expected a host name or address of a member, such as 10.0.0.1");
        cli_run("join 10.0.0.1");
        cli_failed(2, "missing argument for join: expected dlockctl join [OPTIONS] ADDRESS CODE");
        write_file("broken", "");
        cli_run("join 10.0.0.1 " CODE);
        cli_warned("Job failed.");
        cli_failed(2, "follower-1 has joined, but \"systemctl enable\" failed: \"journalctl -u dlock-follower@1\" may say why; then run this command again");
        ck_assert_int_eq(unlink("answer"), 0);
        cli_run("join 10.0.0.1 " CODE);
        cli_failed(2, "dlockctl: the code has expired");
        ck_assert_int_eq(unlink("dlockd"), 0);
        cli_run("join 10.0.0.1 " CODE);
        cli_failed(2, "./dlockd is missing: install the package dlock-server, and run this command again");
}

TEST(join_can_only_print_what_it_would_do)
{
        prepare("follower-1", "1", "voter");
        cli_run("join --print 10.0.0.1 k7q4m 2xprd 9tfhb w3nce 5jva8 6hz1t xbj");
        cli_printed(0, "#   peers = ADDRESS:7402\n#   [cluster]\n#   join = 10.0.0.1:7402\n");
        ck_assert_int_lt(access("calls", F_OK), 0);
}
