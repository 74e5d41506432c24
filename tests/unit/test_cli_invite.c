/* dlockctl with invites, keys and links between nodes. */
#include <unistd.h>

#include "unit/cli_kit.h"

#define KEY "4cf5bc59bee9e1c44c6254b5f84e7f066bd8e5fe"
#define CODE "K7Q4M-2XPRD-9TFHB-W3NCE-5JVA8-6HZ1T-XBJ"
#define MEMBERS_OF_LEVEL(number) TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .address = "10.0.0.1:7402", .voter = true, .preferred = true, .linked = true, .level = number }, \
                                                           { .id = 4, .name = "web-2", .address = "10.0.0.2:7402", .linked = true, .level = number }))
#define LINKS TO(LINKS, YES, .text = "1 this-host " KEY " - 1.1.0\n4 encrypted - guest -\n")

static bool on_terminal;

int isatty(int file)
{
        return on_terminal && file == STDOUT_FILENO;
}

START_TEST(invite_prints_the_command_for_the_other_host)
{
        const struct cli_reply one = TO(INVITE, YES, .text = "code=" CODE "\naddress=10.0.0.1:7402\n");

        cli_run("invite", MEMBERS_OF_LEVEL(3), one, MEMBERS_OF_LEVEL(3));
        cli_said(0, "Run this command as root on the new host, within one hour:\n  dlockctl join 10.0.0.1 " CODE "\n");
        cli_asked("members\ninvite uses=1 period=3600000\nmembers\n");
        cli_run("invite --uses 2 --guest --for 2d", MEMBERS_OF_LEVEL(3), one, MEMBERS_OF_LEVEL(3));
        cli_said(0, "Run this command as root on each new host, within 2 days:\n  dlockctl join 10.0.0.1 " CODE "\n");
        cli_asked("members\ninvite guest uses=2 period=172800000\nmembers\n");
        cli_run("invite --quiet --witness --for 90s leader", MEMBERS_OF_LEVEL(3), one, MEMBERS_OF_LEVEL(3));
        cli_said(0, CODE "\n");
        cli_asked("members\ninvite leader witness uses=1 period=90000\nmembers\n");
        cli_run("--json invite", MEMBERS_OF_LEVEL(3), one, MEMBERS_OF_LEVEL(3));
        cli_said(0, "{\"code\":\"" CODE "\",\"address\":\"10.0.0.1\",\"uses\":1,\"expires_in_ms\":3600000,\"id\":null}\n");
}
END_TEST

START_TEST(open_codes_are_listed_without_their_secrets)
{
        const struct cli_reply codes = TO(INVITES, YES, .text = "3fa9c2d1 voter 2 3000000 - uid:0@web1\n00c0ffee guest 1 90000 web-2 uid:4711@web2\n");

        cli_run("invite --list", MEMBERS_OF_LEVEL(3), codes);
        cli_said(0, "ID        ROLE   REPLACES  USES  EXPIRES IN  MADE BY\n"
                    "3fa9c2d1  voter  -         2     50 min      root@web1\n"
                    "00c0ffee  guest  web-2     1     90 s        uid:4711@web2\n");
        cli_run("--json invite --list", MEMBERS_OF_LEVEL(3), codes);
        cli_said(0, "{\"id\":\"3fa9c2d1\",\"role\":\"voter\",\"node\":null,\"uses\":2,\"expires_in_ms\":3000000,\"user\":\"uid:0@web1\"}\n"
                    "{\"id\":\"00c0ffee\",\"role\":\"guest\",\"node\":\"web-2\",\"uses\":1,\"expires_in_ms\":90000,\"user\":\"uid:4711@web2\"}\n");
        cli_run("invite --list", MEMBERS_OF_LEVEL(3), TO(INVITES, YES, .text = ""));
        cli_said(0, "no code is open\n");
}
END_TEST

START_TEST(code_is_cancelled_by_its_id)
{
        cli_run("invite --cancel 3fa9c2d1", MEMBERS_OF_LEVEL(3), TO(CANCEL_INVITE, YES));
        cli_said(0, "the code is cancelled\n");
        cli_asked("members\ncancel-invite 3fa9c2d1\n");
        cli_run("--json invite --cancel all", MEMBERS_OF_LEVEL(3), TO(CANCEL_INVITE, YES));
        cli_said(0, "{\"cancelled\":\"all\"}\n");
        cli_run("invite --cancel x", MEMBERS_OF_LEVEL(3), TO(CANCEL_INVITE, REJECTED, .reason = "no open code has this id"));
        cli_failed(2, "no open code has this id");
        cli_run("invite --list --cancel all");
        cli_failed(2, "contradictory options: expected --list alone");
        cli_run("invite --cancel all --guest");
        cli_failed(2, "contradictory options: expected --cancel alone");
}
END_TEST

START_TEST(invite_says_that_it_replaces_nobody)
{
        cli_run("invite --quiet laeder", MEMBERS_OF_LEVEL(3), TO(INVITE, YES, .text = "code=" CODE "\naddress=10.0.0.1:7402\n"), MEMBERS_OF_LEVEL(3));
        cli_warned("no member is called laeder: the new node gets this name, but replaces no other one");
        cli_said(0, CODE "\n");
}
END_TEST

START_TEST(invite_names_the_port_that_is_not_the_usual_one)
{
        cli_run("invite", MEMBERS_OF_LEVEL(3), TO(INVITE, YES, .text = "code=" CODE "\naddress=[fd00::1]:7402\n"));
        cli_printed(0, "dlockctl join fd00::1 " CODE "\n");
        cli_run("invite", MEMBERS_OF_LEVEL(3), TO(INVITE, YES, .text = "code=" CODE "\naddress=[fd00::1]:7500\n"));
        cli_printed(0, "dlockctl join [fd00::1]:7500 " CODE "\n");
}
END_TEST

START_TEST(invite_that_is_refused_says_why)
{
        cli_run("invite", MEMBERS_OF_LEVEL(2));
        cli_failed(2, "a member of the cluster runs an older version that cannot do this: upgrade it first");
        cli_run("invite", MEMBERS_OF_LEVEL(3), TO(INVITE, REJECTED, .reason = "leader listens on 127.0.0.1 only"));
        cli_failed(2, "leader listens on 127.0.0.1 only");
        cli_run("invite --uses 2 leader", MEMBERS_OF_LEVEL(3));
        cli_failed(2, "invalid number of nodes: expected one to replace leader");
        cli_run("invite --uses 129");
        cli_failed(2, "invalid --uses 129: expected a number from 1 to 128");
        cli_run("invite --for 31d");
        cli_failed(2, "invalid --for 31d: expected a duration from 1s to 30d, such as 2h");
        cli_run("invite --guest --witness");
        cli_failed(2, "contradictory options: expected one of --witness and --guest");
}
END_TEST

START_TEST(members_show_how_they_are_connected)
{
        cli_run("members", MEMBERS_OF_LEVEL(3), LINKS);
        cli_printed(0, "NAME                        ID  ROLE     STATE           BEHIND  ADDRESS                NOTE       LINK       VERSION\n"
                       "leader                       1  voter    connected            -  10.0.0.1:7402          preferred  this host  1.1.0\n"
                       "web-2                        4  learner  connected            -  10.0.0.2:7402          guest      encrypted  1.0.0\n");
        cli_run("--json members", MEMBERS_OF_LEVEL(3), LINKS);
        cli_said_json(0, "{'name':'leader','link':'this-host','key':'" KEY "','guest':false,'version':'1.1.0'}\n{'name':'web-2','link':'encrypted','key':null,'guest':true,'version':'1.0.0'}\n");
        on_terminal = true;
        cli_run("members", MEMBERS_OF_LEVEL(3), TO(LINKS, YES, .text = "1 this-host " KEY " -\n4 plain - -\n"));
        cli_printed(0, "NAME    HOST      ROLE    STATE      BEHIND  NOTE       VERSION  LINK\n"
                       "leader  10.0.0.1  votes   connected  -       preferred  1.0.0    this host\n"
                       "web-2   10.0.0.2  learns  connected  -                  1.0.0    PLAIN\n");
}
END_TEST

START_TEST(keys_can_be_compared)
{
        cli_run("members --keys", MEMBERS_OF_LEVEL(3), LINKS);
        cli_said(0, "leader                    " KEY "\nweb-2                     -\n");
}
END_TEST

/* They take the question for malformed. */
START_TEST(older_nodes_are_not_asked_for_links)
{
        static const struct wire_state old = { .node = "leader", .role = "leader", .leader = "leader", .version = "1.0.0", .cluster = { { 1 } }, .voters = 1, .members = 2 },
                                       upgraded = { .node = "leader", .role = "leader", .leader = "leader", .version = "1.1.0", .cluster = { { 1 } }, .voters = 1, .members = 2 };

        cli_run("members", MEMBERS_OF_LEVEL(1), TO(STATUS, YES, .state = &old));
        cli_printed(0, "10.0.0.2:7402          -          -          1.0.0\n");
        cli_asked("members\nstatus\n");
        cli_run("--json members", MEMBERS_OF_LEVEL(1), TO(STATUS, YES, .state = &old));
        cli_said_json(0, "{'name':'leader','link':null,'key':null,'version':'1.0.0'}\n{'name':'web-2'}\n");
        cli_run("--json members", MEMBERS_OF_LEVEL(1), TO(STATUS, YES, .state = &upgraded), LINKS);
        cli_said_json(0, "{'name':'leader','link':'this-host','version':'1.1.0'}\n{'name':'web-2','version':'1.0.0'}\n");
}
END_TEST

START_TEST(status_tells_a_guest_what_it_is)
{
        static const struct wire_state guest = { .node = "web-2", .role = "learner", .leader = "leader", .version = "1.0.0", .cluster = { { 1 } }, .voters = 1, .members = 2 };

        cli_run("status", TO(STATUS, YES, .state = &guest), MEMBERS_OF_LEVEL(3), LINKS);
        cli_printed(0, "role     learner (this host is a guest: it uses locks, but never votes or leads)\n");
        cli_run("--json status", TO(STATUS, YES, .state = &guest), MEMBERS_OF_LEVEL(3), LINKS);
        cli_said_json(0, "{'role':'learner','guest':true,'host':'10.0.0.2'}");
}
END_TEST

START_TEST(remove_tells_how_the_host_can_join_again)
{
        cli_run("remove web-2", TO(MEMBERS, YES), TO(REMOVE, YES), TO(MEMBERS, YES, .MEMBERS({ .id = 1, .name = "leader", .voter = true, .level = 3 })));
        cli_printed(0, "web-2 is removed from the cluster; 1 member left, 1 of them voting. It is cut off, and cannot come back with its key.\n"
                       "On its host, run \"systemctl disable --now\" for the node and its sockets, or the next boot starts it again.\n"
                       "To let that host join again, run \"dlockctl invite\" on a member, and \"dlockctl join\" there.\n");
        cli_run("remove follower-12", TO(MEMBERS, YES), TO(REMOVE, YES), TO(MEMBERS, YES));
        cli_printed(0, "\"systemctl disable --now dlock-follower@12.socket dlock-follower-peer@12.socket dlock-follower@12\"");
        cli_run("remove web-2", TO(MEMBERS, YES), TO(REMOVE, YES, .reason = "1 code that was made there is cancelled"), TO(MEMBERS, YES));
        cli_printed(0, "web-2 is removed from the cluster; 0 members left, 0 of them voting. 1 code that was made there is cancelled. It is cut off");
        cli_run("--json remove web-2", TO(MEMBERS, YES), TO(REMOVE, YES, .reason = "1 code that was made there is cancelled"));
        cli_said_json(0, "{'removed':'web-2','note':'1 code that was made there is cancelled'}");
}
END_TEST

static Suite *suite(void)
{
        Suite *s = suite_create("cli_invite");
        TCase *c = cli_case(s);

        tcase_add_test(c, invite_prints_the_command_for_the_other_host);
        tcase_add_test(c, open_codes_are_listed_without_their_secrets);
        tcase_add_test(c, code_is_cancelled_by_its_id);
        tcase_add_test(c, invite_says_that_it_replaces_nobody);
        tcase_add_test(c, invite_names_the_port_that_is_not_the_usual_one);
        tcase_add_test(c, invite_that_is_refused_says_why);
        tcase_add_test(c, members_show_how_they_are_connected);
        tcase_add_test(c, keys_can_be_compared);
        tcase_add_test(c, older_nodes_are_not_asked_for_links);
        tcase_add_test(c, status_tells_a_guest_what_it_is);
        tcase_add_test(c, remove_tells_how_the_host_can_join_again);
        return s;
}

int main(void)
{
        return run_suite(suite());
}
