"""dlockctl allow with real nodes and users. tests/sim/scenarios/rules.txt has the rules of the decision."""
import json
import os
import pwd
import re
import shutil
import subprocess

import programs
from asking import Waiter, history
from commands import tool
from exchanges import info
from hosts import Hosts
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, STEADY, Cluster, empty, lasting, wait_until
from reboot_host import Host
from rescues import backup, recover, restore
from serving import Web

IS_ROOT = os.geteuid() == 0
# No rule refuses root. So root tests as nobody, and any other user as itself.
USER = 65534 if IS_ROOT else None
NAME = pwd.getpwuid(USER or os.geteuid()).pw_name


def try_allow(cluster, *words, server=None):
    """A preview waits for the names of other nodes for half of the timeout."""
    return tool(cluster, "--timeout", lasting(30), "allow", *words, server=server)


def allow(cluster, *words, server=None):
    status, out, error = try_allow(cluster, *words, server=server)
    assert status == 0, (out, error)
    return out


def waiter(cluster, *words, server=None, user=USER):
    """A dlockctl of that user, who may not be able to look into the tree."""
    program, home = cluster.directory / "users-dlockctl", cluster.directory / f"home-of-{user}"
    if not home.exists():
        cluster.directory.chmod(0o755)
        home.mkdir()
        home.chmod(0o777)
    if not program.exists():
        shutil.copy(DLOCKCTL, program)
    return Waiter(cluster, *words, server=server or cluster.nodes[-1].address, user=user, cwd=home, executable=program,
                  variables={"XDG_STATE_HOME": str(home), "HOME": str(home)})


def as_user(cluster, *words, **more):
    with waiter(cluster, *words, **more) as program:
        return program.finish(2 * PATIENCE)


def refusal(lock, host, rule, who, user=NAME):
    return f"dlockctl: {lock}: refused: {user} on {host} may not take it. Rule {rule} allows: {who}\n"


def test_a_rule_shows_whom_it_would_refuse_and_then_refuses_them():
    with Cluster(followers=2, settings=STEADY) as cluster:
        one = cluster.nodes[1].address
        for words in ("run", "deploy/a", "true"), ("lock", "deploy/a"), ("run", "other", "true"):
            assert as_user(cluster, *words)[0] == 0
        assert as_user(cluster, "run", "deploy/b", "true", server=one)[0] == 0
        status, out, _ = try_allow(cluster, "deploy/", "deploy", "@*-1", server=cluster.leader.address)
        assert status == 1 and re.fullmatch(
            rf"Not changed yet\. These took such locks lately, and would be refused: {re.escape(NAME)} on follower-2 "
            r"\(2 times, last .* ago\)\.\nAdd them, or repeat the command with --yes\.\n", out), out
        assert allow(cluster) == "LOCKS    MAY BE TAKEN BY   SET BY\nothers   everybody\n"
        out = allow(cluster, "--yes", "deploy/", "deploy", "@*-1")
        assert out == ("deploy/: only deploy and all users of follower-1 may take these locks. "
                       "1 other holder keeps its lock until it releases it.\n"), out
        assert re.fullmatch(r"LOCKS     MAY BE TAKEN BY   SET BY\n"
                            r"deploy/   deploy, @\*-1      \S+@follower-2, [0-9-]{10}\n"
                            r"others    everybody\n", allow(cluster, server=one))

        refused = 125, "", refusal("deploy/a", "follower-2", "deploy/", "deploy, @*-1")
        for words in (("run", "-E", "0", "deploy/a", "true"), ("run", "--once-per", "1h", "deploy/a", "true"),
                      ("lock", "--shared", "deploy/a"), ("lock", "--wait", "deploy/a"), ("hold", "--try", "deploy/a"),
                      ("run", "--every", "1h", "--until-success", "deploy/a", "true"),
                      ("run", "--once-for", "v1", "deploy/a", "true"), ("run", "--wait=100ms", "deploy/a", "true"),
                      ("allow", "--test", "deploy/a")):
            assert as_user(cluster, *words) == refused, words
        assert as_user(cluster, "lock", "a", "deploy/a") == (125, "", refused[2].replace("deploy/a", "a, deploy/a"))
        assert as_user(cluster, "allow", "--test", "deploy/a", server=one)[:2] == (0, "deploy/a: you may take it\n")
        assert "a client over TCP may not" in as_user(cluster, "lock", "deploy/b", server=cluster.nodes[1].tcp)[2]
        assert as_user(cluster, "unlock", "deploy/a")[0] == 0

        assert "  rule    deploy/ allows: deploy, @*-1\n" in tool(cluster, "show", "deploy/a")[1]
        assert "rules    1, for deploy/ " in tool(cluster, "status")[1]
        rule = json.loads(allow(cluster, "--json"))
        assert (rule["locks"], rule["who"]) == ("deploy/", ["deploy", "@*-1"])
        assert json.loads(tool(cluster, "--json", "status")[1])["rules"] == [rule]
        assert json.loads(tool(cluster, "--json", "show", "deploy/a")[1])["rule"] == rule
        assert history(cluster, "deploy/")[-1]["detail"].endswith("@follower-2 allowed deploy, @*-1")

        out = allow(cluster, "--remove", "deploy/")
        assert out == "deploy/: the rule is removed, so everybody may take these locks.\n", out
        assert as_user(cluster, "run", "deploy/a", "true")[0] == 0
        assert tool(cluster, "allow", "--remove", "deploy/")[0] == 1


def test_what_is_no_rule_is_refused_in_one_line():
    with Cluster(followers=0) as cluster:
        for words in (("a",), ("a/*", "bob"), ("a", "1000"), ("a", "bob@"), ("a", "*"), ("a", "@a/b"), ("a", "x" * 65),
                      ("a", *["y" * 60] * 9), ("", "bob"), ("--test",), ("--remove", "a", "bob"), ("dlock/x", "bob"),
                      ("a/*/", "bob"), ("a*/b", "bob"), ("a", "everybody"), ("a", "%admin")):
            status, out, error = tool(cluster, "allow", *words)
            assert (status, out, error.count("\n")) == (2, "", 1), (words, error)
        assert "no member is called web* yet" in tool(cluster, "allow", "a", "bob, @web*")[2]
        assert tool(cluster, "--complete", "allow", "--remove", "")[1] == "a\tbob, @web*\n"


def test_hold_and_run_log_a_refusal_once_and_go_on_when_the_rule_is_corrected():
    with Cluster(followers=0, settings=STEADY) as cluster:
        allow(cluster, "a/", "bob")
        with waiter(cluster, "run", "--wait", "a/run", "echo", "ran") as run, waiter(cluster, "hold", "a/hold") as hold:
            assert run.process.stderr.readline() == refusal("a/run", "leader", "a/", "bob")
            assert hold.process.stderr.readline() == refusal("a/hold", "leader", "a/", "bob")
            allow(cluster, "a/", "bob", NAME)
            assert run.finish() == (0, "ran\n", "")
            wait_until(lambda: tool(cluster, "check", "a/hold")[0] == 0, "hold has its lock")
            hold.process.terminate()
            assert "refused" not in hold.finish()[2]


def test_a_signal_ends_the_wait_for_a_rule():
    with Cluster(followers=0, settings=STEADY) as cluster:
        allow(cluster, "a", "bob")
        for words in ("run", "--wait", "a", "true"), ("hold", "a"):
            with waiter(cluster, *words) as waiting:
                assert "refused" in waiting.process.stderr.readline()
                waiting.process.terminate()
                assert waiting.finish()[0] in (-15, 143)


def test_rules_outlast_a_recovery_and_a_restore():
    with Cluster(followers=1, settings=STEADY) as cluster:
        leader = cluster.leader
        allow(cluster, "gone", "bob")
        allow(cluster, "a/", "bob")
        wait_until(lambda: len(leader.sql("SELECT * FROM promise WHERE what LIKE 'rule %'")) == 2, "a base")
        assert leader.sql("SELECT lock FROM audit WHERE kind = 'rule'") == [("gone",), ("a/",)]
        allow(cluster, "--remove", "gone")
        allow(cluster, "b", "@web*")
        rules, file = allow(cluster), backup(cluster, "backup")
        cluster.nodes.pop().kill()

        def comes_back_with_them(status, _, error):
            assert status == 0, error
            wait_until(leader.start().is_ready, "it leads")
            tool(cluster, "forget-cluster")
            assert allow(cluster) == rules
            assert as_user(cluster, "--client=other", "allow", "--test", "a/b")[0] == 125
            as_user(cluster, "forget-cluster")
            leader.kill()

        leader.kill()
        comes_back_with_them(*recover(leader, "--accept-loss"))
        empty(leader)
        comes_back_with_them(*restore(leader, file, "--accept-loss"))


@needs_root
def test_only_root_changes_rules_and_takes_the_locks_of_dlock():
    with Cluster(followers=0) as cluster:
        assert "permission denied" in as_user(cluster, "allow", "a", NAME)[2]
        assert as_user(cluster, "lock", "dlock/x") == (125, "", refusal("dlock/x", "leader", "dlock/", "root"))
        assert as_user(cluster, "lock", "a", "dlock/drained")[0] == 125
        allow(cluster, "a", "daemon")
        assert tool(cluster, "lock", "a", "dlock/x")[0] == 0
        assert "uid:12345 on leader may not take it" in as_user(cluster, "lock", "a", user=12345)[2]


@needs_root
def test_a_hanging_name_service_delays_only_the_requests_that_need_a_name():
    cluster = Cluster(followers=0, settings=STEADY)
    passwd = cluster.directory / "passwd"
    passwd.write_text(f"root:x:0:0::/:/bin/sh\nann:x:{USER}:{USER}::/:/bin/sh\n")
    cluster.leader.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', passwd]
    with cluster:
        allow(cluster, "a", "ann")
        assert as_user(cluster, "run", "a", "true")[0] == 0
        # Opening a pipe blocks until it has a writer.
        os.mkfifo(cluster.directory / "pipe")
        node = ["nsenter", "--mount", f"--target={cluster.leader.process.pid}"]
        subprocess.run([*node, "mount", "--bind", cluster.directory / "pipe", "/etc/passwd"], check=True)
        # The number may belong to another user by now.
        wait_until(lambda: as_user(cluster, "--timeout", "2s", "allow", "--test", "a")[0] == 3, "the old name expires")
        assert as_user(cluster, "run", "b", "true")[0] == 0
        with waiter(cluster, "--timeout", lasting(30), "run", "a", "true") as run:
            subprocess.run([*node, "umount", "--lazy", "/etc/passwd"], check=True)
            os.close(os.open(cluster.directory / "pipe", os.O_WRONLY))
            assert run.finish()[0] in (0, 125)       # the lookup that hung has failed
        wait_until(lambda: as_user(cluster, "run", "a", "true")[0] == 0, "the node knows the name")


@needs_root
def test_guests_are_numbered_and_their_root_needs_their_name():
    with Hosts(followers=0, spare=2) as cluster:
        code = cluster.invite("--guest", "--uses", "2", "--name", "web")
        assert "web-*" in tool(cluster, "invite", "--list")[1]
        one, two = (cluster.add_by_code(number, code) for number in (2, 3))
        leader = cluster.leader.address
        assert as_user(cluster, "run", "a", "true", server=one)[0] == 0
        assert f"refused: {NAME} on web-1 (1 time" in try_allow(cluster, "a", NAME, server=leader)[1]
        allow(cluster, "--yes", "a", "root", "root@web-2", server=leader)
        assert tool(cluster, "lock", "a", server=one)[2] == refusal("a", "web-1", "a", "root, root@web-2", "root")
        assert tool(cluster, "lock", "a", server=two)[0] == 0
        assert tool(cluster, "--client=one", "lock", "dlock/drained", server=one)[0] == 0
        assert tool(cluster, "--client=one", "lock", "dlock/alarm/mail", server=one)[0] == 125
        assert tool(cluster, "--client=one", "lock", "dlock/other", server=one)[0] == 125
        assert "is a guest" in tool(cluster, "allow", "--remove", "a", server=two)[2]


@needs_root
def test_dlock_reboot_logs_a_refusal_once_and_goes_on_when_the_rule_is_corrected():
    with Hosts(followers=0, spare=1) as cluster:
        cluster.add_by_code(2, cluster.invite("--guest", "web1"))
        allow(cluster, "reboot", "root", server=cluster.leader.address)
        host = Host(cluster, node=cluster.nodes[1])
        host.require()
        with host:
            wait_until(lambda: "reboot: refused: root on web1 may not take it" in host.log(), host.log)
            allow(cluster, "reboot", "root@*", server=cluster.leader.address)
            wait_until(lambda: host.has("reboots"), host.log)
        assert host.log().count("refused") == 1, host.log()


def test_the_longest_rule_decides_and_refuses_only_what_it_names():
    with Cluster(followers=0, settings=STEADY) as cluster:
        allow(cluster, "deploy/open/", NAME)
        # The preview of the shorter rule leaves this grant out.
        assert as_user(cluster, "lock", "deploy/open/before")[0] == 0
        allow(cluster, "deploy/", "deploy")
        locks = ("deploy/a", "deploy/open/a", "deploy", "deployment/a")
        assert [as_user(cluster, "lock", lock)[0] for lock in locks] == [125, 0, 0, 0]


def test_python_and_http_tell_a_refusal_in_the_same_words():
    prefix = ["setpriv", f"--reuid={USER}", "--clear-groups"] if IS_ROOT else []
    with Cluster(followers=0, settings=STEADY) as cluster:
        cluster.directory.chmod(0o777)
        allow(cluster, "a", "bob")
        allow(cluster, "terraform/", "bob")
        words = refusal("a", "leader", "a", "bob").removeprefix("dlockctl: ").strip()
        assert programs.run(cluster, f"""
            import dlock, os
            os.environ["DLOCK_CLIENT"] = "python"
            os.environ["XDG_STATE_HOME"] = "{cluster.directory}/state-of-python"
            os.seteuid({USER or os.geteuid()})
            for wait in False, True:
                try:
                    with dlock.lock("a", wait=wait):
                        pass
                except dlock.Refused as error:
                    print(error, error.cause, error.temporary)
        """) == [f"{words} rule False"] * 2
        web = Web(cluster, prefix=prefix)
        (cluster.directory / "web-state").chmod(0o777)
        with web:
            answer = web.acquire("a")
            assert (answer.status, answer.json()["detail"], answer.json()["cause"]) == (403, words, "rule")
            assert web.acquire("free", also=["a"]).json()["detail"] == f"free, {words}"
            answer = web.ask("LOCK", "/terraform/shop", info())
            assert answer.status == 403 and "Rule terraform/ allows: bob" in answer.json()["detail"]
            assert [rule["locks"] for rule in web.get("/v1/rules")["rules"]] == ["a", "terraform/"]
