"""dlockctl recover and restore, and the join that follows them."""
import itertools
import json
import os
import re
import shutil
import signal
import unittest.mock

from days import own_clock
from kinds import needs_root, takes_long
from machines import Machines, make_cluster
from network import address
from nodes import wait_until

STOP_ALL = "systemctl stop 'dlock-leader*' 'dlock-follower*'"


def acquire(host, lock, *options):
    return json.loads(host.tool("--json", "--client", "owner", "lock", lock, *options).stdout)["token"]


def token_of(host, lock):
    return json.loads(host.tool("--json", "check", "--consistent", lock, check=False).stdout).get("token")


def cluster_of(host):
    return json.loads(host.tool("--json", "status").stdout)["cluster"]


def join_line(said):
    """The words of the last line."""
    return re.search(r"\n  dlockctl (join .*)\n$", said)[1].split()


def refusal(host, *words):
    done = host.tool(*words, check=False)
    assert done.returncode == 2, done
    return done.stderr


def files_of(host):
    return sorted(str(path) for path in host.top.rglob("*") if "home" not in path.parts)


@takes_long
def test_a_survivor_recovers_and_the_old_majority_joins_it():
    with Machines(3) as (first, second, third):
        make_cluster(first, second, third)
        acquire(first, "leased", "--ttl", "1h")
        token = acquire(first, "held")
        assert token_of(second, "held") == token
        old = cluster_of(second)
        first.cut_power()
        third.cut_power()

        before = files_of(second)
        shown = second.tool("recover", check=False)
        assert shown.returncode == 1 and "add --yes" in shown.stderr, shown
        assert "Later changes are lost" in shown.stdout and "Grants wait for 1 h" in shown.stdout, shown.stdout
        assert re.search(r"up to entry \d+ of 2\d{3}-.* ago", shown.stdout), shown.stdout
        assert "No answer came from leader on host1, follower-2 on host3.\n" in shown.stdout, shown.stdout
        assert "its node ends as soon as it reaches this host" in shown.stdout
        moved = second.tool("recover", f"{address(second.number)}:7500", check=False).stdout
        assert "they can go on as a second cluster" in moved, moved
        assert files_of(second) == before and cluster_of(second) == old

        log = second.run_directory / "dlock-follower@1.log"
        stops = log.read_text().count("stopping")
        said = second.tool("recover", "--yes").stdout
        assert log.read_text().count("stopping") == stops, "a clean stop can give the vote away"
        new = cluster_of(second)
        assert new != old and token_of(second, "held") == token
        assert list((second.state / "follower-1").glob("dlock.db.before-recover-*"))
        assert "Grants do not wait" in second.tool("recover", "--yes", "--grants-after", "0s").stdout
        assert cluster_of(second) == new and acquire(second, "new") > token

        # The others only seemed lost, and come back.
        for host in (first, third):
            host.systemctl("boot")
        for host in (third, first):
            wait_until(lambda host=host: "a recovery on host2 has replaced this cluster" in host.logs(), host.logs)
            assert "kept the earlier state directory" in host.tool(*join_line(said)).stderr
            assert cluster_of(host) == new and len(host.running()) == len(host.enabled()) == 1
        second.wait_for_voters("leader", "follower-1", "follower-2")
        titles, *rows = second.tool("members").stdout.splitlines()
        assert {row.index("  connected") for row in rows} == {titles.index("  STATE")}, rows


def node_of(host):
    return json.loads(host.tool("--json", "status").stdout)["node"]


def recover_on_the_second(hosts, *names):
    """Returns the printed join."""
    hosts[0].tool("allow", "ruled/", *(f"nobody@{name}" for name in names))
    token = acquire(hosts[0], "held")
    assert token_of(hosts[1], "held") == token
    for host in hosts:
        host.cut_power()
    return join_line(hosts[1].tool("recover", "--yes").stdout)


@needs_root
def test_each_host_gets_its_name_back_after_a_recovery():
    """A new host joins first, and the last old one has lost its state directory. All have one machine id, like clones."""
    with Machines(5) as (*hosts, new):
        make_cluster(*hosts)
        names = [node_of(host) for host in hosts]
        join = recover_on_the_second(hosts, names[0])
        new.tool(*hosts[1].invite())
        shutil.rmtree(hosts[3].state / names[3])
        for host in (hosts[3], hosts[2], hosts[0]):
            host.tool(*join)
        assert [node_of(host) for host in hosts] == names
        assert hosts[0].enabled() == ["dlock-leader"] and hosts[1].members()["leader"]["preferred"]
        assert hosts[2].directories() == ["follower-2", "follower-2.before"]


@takes_long
def test_a_recovery_does_not_give_a_removed_host_its_name_back():
    with Machines(3) as hosts:
        make_cluster(*hosts)
        hosts[0].tool("allow", "of-the-third/", "nobody@follower-2")
        hosts[0].tool("remove", "follower-2")
        join = recover_on_the_second(hosts, "leader")
        hosts[2].tool(*join)
        assert node_of(hosts[2]) == "follower-3"

        # The same holds for the host of the recovery, if it leaves afterwards.
        hosts[2].tool("allow", "of-the-second/", "nobody@follower-1")
        hosts[1].tool("leave", "--yes")
        hosts[1].tool(*hosts[2].invite())
        assert node_of(hosts[1]) == "follower-4"


@takes_long
def test_a_host_that_had_joined_without_a_code_gets_its_name_back_and_an_invite_can_name_one():
    with Machines(4) as hosts:
        hosts[0].lead(more="[listen]\nallow_insecure = yes\n")
        for host, number, name in zip(hosts[1:], (1, 2, 7), ("follower-1", "follower-2", "database")):
            (host.config / f"follower-{number}.ini").write_text(
                f"[node]\nname = {name}\n[listen]\npeers = {address(host.number)}\nallow_insecure = yes\n"
                f"[cluster]\njoin = {address(1)}\n")
            host.systemctl("enable", "--now", f"dlock-follower@{number}")
        hosts[0].wait_for_voters("leader", "follower-1", "follower-2", "database")
        join = recover_on_the_second(hosts, "follower-2", "database")
        hosts[3].tool(*join)
        hosts[2].tool(*hosts[1].invite("follower-2"))
        found = node_of(hosts[2]), node_of(hosts[3]), hosts[3].enabled()
        assert found == ("follower-2", "database", ["dlock-follower@7"])


@takes_long
def test_no_second_cluster_is_made_beside_a_majority_or_a_new_cluster():
    with Machines(4) as (first, second, third, fresh):
        make_cluster(first, second, third)
        backup = first.site.directory / "backup.db"
        first.tool("backup", backup)
        restore = "restore", backup, address(fresh.number), "--yes"
        assert "still works" in refusal(third, "recover", "--yes")
        third.cut_power()
        for host, words in ((third, ("recover", "--yes")), (fresh, restore)):
            assert re.search(f"still works, with leader on host1.*{re.escape(STOP_ALL)}", refusal(host, *words))
        assert "no database to recover from" in refusal(fresh, "recover", "--yes")

        acquire(first, "late")
        assert token_of(second, "late")
        first.cut_power()
        assert '"systemctl start dlock-follower@2"' in refusal(third, "recover", "--yes")
        assert "follower-1 on host2 has newer data" in fresh.tool(*restore[:-1], check=False).stdout
        assert "follower-1 on host2 has newer data" in second.tool("restore", backup, check=False).stdout

        assert "nothing was changed" in second.at_terminal("n", "recover", expected=1)
        assert "dlockctl join" in second.at_terminal("y", "recover")
        for host, words in ((third, ("recover", "--yes")), (fresh, restore)):
            assert "follower-1 on host2 is in a new cluster already" in refusal(host, *words)
        assert fresh.directories() == fresh.enabled() == []


@takes_long
def test_a_backup_is_not_restored_on_a_second_host():
    """The restored node has another key than the backup names."""
    with Machines(2) as (first, second):
        make_cluster(first, second)
        backup = first.site.directory / "backup.db"
        first.tool("backup", backup)
        first.cut_power()
        second.cut_power()
        first.tool("restore", backup, "--yes")
        for words in (("restore", backup), ("recover",)):
            assert "leader on host1 is in a new cluster already" in refusal(second, *words, "--yes")


@takes_long
def test_a_cluster_from_a_backup_ends_no_working_node_without_consent():
    with Machines(3) as (first, second, staging):
        make_cluster(first, second)
        backup = first.site.directory / "backup.db"
        first.tool("backup", backup)
        production = cluster_of(first)
        for host in (first, second):
            host.cut_power()  # so that the restore does not reach them
        join = join_line(staging.tool("restore", backup, address(staging.number), "--yes").stdout)
        for host in (first, second):
            host.systemctl("boot")
        wait_until(lambda: second.tool("status", "--check", check=False).returncode == 0, "a majority")

        refused = second.tool(*join, check=False)
        assert refused.returncode == 1 and "still has a majority" in refused.stderr and "add --yes" in refused.stderr, refused
        assert "nothing was changed" in second.at_terminal("n", *join, expected=1)
        assert cluster_of(second) == production and second.directories() == ["follower-1"]
        second.at_terminal("y", *join)
        first.tool(*join, "--yes")
        assert cluster_of(first) == cluster_of(second) == cluster_of(staging)


@takes_long
def test_a_recovery_names_a_newer_survivor():
    with Machines(4) as (first, second, third, guest):
        make_cluster(first, second, third)
        guest.tool(*first.invite("--guest"))
        wait_until(lambda: third.members().get("follower-3", {}).get("host_name"), "the name of the guest's host")
        third.cut_power()
        acquire(guest, "late")
        first.cut_power()
        second.cut_power()
        third.systemctl("boot")
        wait_until(third.members, "the node answers")
        said = third.tool("recover", "--yes").stdout
        assert re.search(r"on host4 has newer data", said) and "dlockctl invite --guest" in said, said
        guest.tool(*third.invite("--guest"))
        assert cluster_of(guest) == cluster_of(third)


@needs_root
def test_a_new_host_restores_a_backup_once_and_never_repeats_tokens():
    with Machines(2) as (old, new):
        old.lead()
        token = acquire(old, "held")
        backup = old.site.directory / "backup.db"
        old.tool("backup", backup)
        assert "still works" in refusal(old, "restore", backup, "--yes")
        assert "still works" in refusal(old, "recover", "--yes")
        old.cut_power()
        advice = refusal(new, "restore", backup, "--yes", "--grants-after", "0s")
        assert f"ADDRESS such as {address(new.number)}" in advice

        restore = advice.split('"')[1].replace("ADDRESS", address(new.number)).split()[1:]
        assert " ago." in new.tool(*restore).stdout
        later, cluster = acquire(new, "later"), cluster_of(new)
        assert token_of(new, "held") == token < later
        assert "has its new cluster already" in new.tool(*restore).stdout
        assert (cluster_of(new), token_of(new, "later")) == (cluster, later)

        new.cut_power()
        (new.state / "leader").rename(new.top / "lost")
        # With a clock that is a day behind, only the host's note knows of the first restore.
        with unittest.mock.patch.dict(os.environ, own_clock(-86400)):
            new.tool("restore", backup, "--yes", "--grants-after", "0s")
        assert acquire(new, "later") > later

        # The operator remembers the tokens of a cluster on another host.
        high = 1 << 50
        assert "still works" in refusal(new, *restore, "--tokens-above", str(high))
        new.cut_power()
        said = new.tool(*restore, "--tokens-above", str(high)).stdout
        assert acquire(new, "later") > high
        assert "has its new cluster already" in new.tool(*restore, "--tokens-above", str(high)).stdout
        old.tool(*join_line(said))
        assert cluster_of(old) == cluster_of(new)


@takes_long
def test_voters_that_all_start_from_copies_are_stopped_and_recovered():
    with Machines(3) as hosts:
        make_cluster(*hosts)
        for host in hosts:
            host.cut_power()
        for host in hosts:
            shutil.copytree(host.state.rename(host.top / "original"), host.state)
            host.systemctl("boot")
        wait_until(lambda: "dlockctl recover" in hosts[0].tool("status", "--problems", check=False).stdout, "the problem")
        assert STOP_ALL in refusal(hosts[0], "recover", "--yes")
        for host in hosts:
            host.systemctl("stop", *host.running())
        said = hosts[0].tool("recover", "--yes").stdout
        for host in hosts[1:]:
            host.tool(*join_line(said))
        assert "dlockctl recover" not in hosts[0].tool("status", "--problems", check=False).stdout


def interrupt_at_each_order(words_for):
    for orders in itertools.count():
        with Machines(2) as (first, second):
            make_cluster(first, second)
            token = acquire(second, "held")
            backup = first.site.directory / "backup.db"
            second.tool("backup", backup)
            first.cut_power()
            (second.run_directory / "interrupt").write_text(str(orders))
            done = second.tool(*words_for(backup), "--yes", check=False)
            if done.returncode == 0:
                assert orders >= 4
                return
            assert done.returncode == -signal.SIGKILL, done
            second.cut_power()
            second.systemctl("boot")
            said = second.tool(*words_for(backup), "--yes").stdout
            assert token_of(second, "held") == token and second.enabled() == ["dlock-follower@1"]
            assert len([*second.state.glob("*/dlock.db"), *second.state.glob("*/dlock.db.before-*")]) == 2
            first.tool(*join_line(said))


@takes_long
def test_a_recovery_is_repeated_after_an_interruption_at_each_step():
    interrupt_at_each_order(lambda _: ["recover"])


@takes_long
def test_a_restore_is_repeated_after_an_interruption_at_each_step():
    interrupt_at_each_order(lambda backup: ["restore", backup])
