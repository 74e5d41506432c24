"""dlock-reboot on a host without systemd: another systemctl tells how the host is, and writes down that it reboots."""
import fcntl
import hmac
import json
import os
import re
import shlex
import socket
import time
from types import SimpleNamespace

from asking import Waiter, give_back, history, shown, take, wait_for_queue
from commands import tool
from hosts import Hosts
from job_runs import EVERY, running
from kinds import needs_root, takes_long
from nodes import PATIENCE, Cluster, wait_until
from reboot_host import HERE, MACHINE, Host

APPLICATION = "fd249606edbd478c87663737aa1f101f"  # of src/reboot/this_host.c
# It tells when it has begun, and waits.
SLOW = '[ ! -e "$D/slow" ] || { touch "$D/checks"; until [ -e "$D/go" ] || [ ! -d "$D" ]; do sleep 0.02; done; }'
# It fails, and waits when it is run again.
BROKEN = '[ ! -e "$D/looked" ] || { touch "$D/looks"; until [ -e "$D/go" ] || [ ! -d "$D" ]; do sleep 0.02; done; }; touch "$D/looked"; echo broken; exit 1'


def client_of(machine):
    """As sd_id128_get_machine_app_specific(3) makes it: HMAC-SHA256, marked as a random UUID."""
    digest = bytearray(hmac.digest(bytes.fromhex(machine), bytes.fromhex(APPLICATION), "sha256")[:16])
    digest[6], digest[8] = digest[6] & 0x0F | 0x40, digest[8] & 0x3F | 0x80
    return f"reboot-{digest.hex()}"


def reboot(host):
    host.require()
    with host:
        wait_until(lambda: host.has("reboots"), host.log)


def run_to_its_end(host):
    with host:
        assert host.process.wait(PATIENCE) == 0, host.log()


@needs_root
def test_a_host_whose_turn_was_taken_away_does_not_reboot():
    with Cluster(followers=0) as cluster:
        with Host(cluster, SLOW, needs_reboot=True) as host:
            wait_until(lambda: tool(cluster, "check", "reboot")[0] == 0, host.log)
            # It looks once more whether it may go.
            (host.directory / "slow").touch()
            wait_until(lambda: host.has("checks"), host.log)
            assert tool(cluster, "break", "--reason", "another host is first", "reboot")[0] == 0
            token = take(cluster, "reboot")
            (host.directory / "go").touch()
            wait_until(lambda: "was taken away" in host.log(), host.log)
            assert not host.has("reboots"), host.log()
            give_back(cluster, token, "reboot")
            wait_until(lambda: host.has("reboots"), host.log)
            assert tool(cluster, "check", "reboot")[0] == 0


@needs_root
def test_the_reboot_lock_gets_a_rule_for_root_unless_it_has_its_own():
    """V30"""
    def rule_after_a_start():
        run_to_its_end(host)
        rules = map(json.loads, tool(cluster, "--json", "allow")[1].splitlines())
        return [rule["who"] for rule in rules if rule["locks"] == "reboot"]

    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        assert rule_after_a_start() == [["root@*"]]
        assert tool(cluster, "allow", "--yes", "reboot", "nobody")[0] == 0
        assert rule_after_a_start() == [["nobody"]]
        # A broader rule admits no guest, and so the new one does not either.
        assert tool(cluster, "allow", "--remove", "reboot")[0] == tool(cluster, "allow", "--yes", "*", "nobody")[0] == 0
        assert rule_after_a_start() == [["root"]]


@needs_root
def test_a_host_says_why_it_is_not_healthy_whatever_its_checks_print():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, r'printf "disk\t\033[31m %0188d \303\244\303\n" 0; exit 1') as host:
            wait_until(lambda: "exited with 1: see" in tool(cluster, "show", "reboot")[1], host.log)
            assert "disk??[31m" in host.log() and "disk" not in tool(cluster, "show", "reboot")[1].partition("exited with 1")[2]


@needs_root
def test_two_voting_nodes_that_may_go_at_the_same_moment_leave_a_majority():
    with Hosts() as cluster:
        cluster.wait_until_encrypted()
        first, second = (Host(cluster, settings="hosts = 2", node=node, machine=f"{number:032x}", needs_reboot=True)
                         for number, node in enumerate(cluster.followers, 1))
        with first, second:
            wait_until(lambda: any("1 of 3 voting nodes are left" in host.log() for host in (first, second)), lambda: first.log() + second.log())
            wait_until(lambda: first.has("reboots") or second.has("reboots"), lambda: first.log() + second.log())
            assert not first.has("reboots") or not second.has("reboots")


@needs_root
def test_a_host_does_not_reboot_while_packages_are_installed_or_somebody_inhibits_it():
    with Cluster(followers=0) as cluster:
        host = Host(cluster, needs_reboot=True)
        with open(host.directory / "run/unattended-upgrades.lock", "w", encoding="utf-8") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            with host:
                wait_until(lambda: f"(PID {os.getpid()}) has installed packages" in host.log(), host.log)
                (host.directory / "inhibited").touch()
                fcntl.lockf(lock, fcntl.LOCK_UN)
                wait_until(lambda: "inhibits the shutdown" in host.log(), host.log)
                assert tool(cluster, "check", "reboot")[0] == 1 and not host.has("reboots")
                (host.directory / "inhibited").unlink()
                wait_until(lambda: host.has("reboots"), host.log)


@needs_root
def test_a_host_with_a_half_configured_package_takes_no_turn():
    with Cluster(followers=0) as cluster:
        (cluster.directory / "status").write_text("Package: kernel\nVersion: 1\nArchitecture: all\nStatus: install ok half-configured\n")
        with Host(cluster, prefix=("env", f"DPKG_ADMINDIR={cluster.directory}"), needs_reboot=True) as host:
            wait_until(lambda: "\n" in host.log(), host.log)
            assert "unfinished package kernel" in host.log() and tool(cluster, "check", "reboot")[0] == 1, host.log()


@needs_root
def test_a_host_waits_for_another_one_with_the_same_machine_id():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, name="copy") as host:
            wait_until(lambda: f"waits for {HERE}, which has the same machine id" in host.log(), host.log)
            assert tool(cluster, "check", "reboot")[0] == 0
            assert tool(cluster, "--client", client_of(MACHINE), "unlock", "reboot")[0] == 0
            assert host.process.wait(PATIENCE) == 0, host.log()


@needs_root
def test_copies_of_a_host_with_one_name_do_not_end_each_others_turn():
    with Cluster(followers=1) as cluster:
        first, second = (Host(cluster, identity=node) for node in cluster.nodes)
        reboot(first)
        run_to_its_end(second)
        assert tool(cluster, "check", "reboot")[0] == 0, second.log()
        first.boot("renamed")
        run_to_its_end(first)
        assert tool(cluster, "check", "reboot")[0] == 1, first.log()


@needs_root
def test_a_host_without_a_node_ends_its_turn_under_a_new_name():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        reboot(host)
        host.boot("renamed")
        run_to_its_end(host)
        assert tool(cluster, "check", "reboot")[0] == 1, host.log()


@needs_root
def test_a_newly_installed_host_names_its_old_turn_and_ends_it_when_the_old_node_is_removed():
    with Cluster() as cluster:
        lost, cluster.nodes[:] = cluster.nodes[1], [cluster.nodes[0], cluster.nodes[2]]
        try:
            reboot(Host(cluster, identity=lost))
        finally:
            lost.kill()
        with Host(cluster, identity=cluster.nodes[1], machine="2" * 32) as host:
            wait_until(lambda: f"an earlier {HERE} has not come back" in host.log(), host.log)
            assert tool(cluster, "check", "reboot")[0] == 0
            assert tool(cluster, "remove", lost.name)[0] == 0
            assert host.process.wait(PATIENCE) == 0 and "its node was removed" in host.log(), host.log()
        assert tool(cluster, "check", "reboot")[0] == 1


@needs_root
def test_a_key_of_no_member_is_not_used_for_a_turn():
    """It may be of a trial that has ended. Other hosts would take this host for a removed one."""
    with Cluster(followers=0) as cluster:
        (cluster.directory / "trial").mkdir()
        (cluster.directory / "trial/node.id").write_text("7" * 64 + "\n", encoding="utf-8")
        reboot(Host(cluster, identity=SimpleNamespace(name="trial", data=cluster.directory / "trial")))
        run_to_its_end(Host(cluster, machine="2" * 32, name="other"))
        assert tool(cluster, "check", "reboot")[0] == 0


@needs_root
def test_a_host_in_the_queue_names_the_one_that_stays_away_and_the_command():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, settings="patience = 5s", machine="2" * 32, name="other", needs_reboot=True) as host:
            command = wait_until(lambda: re.search(f"{HERE} has not come back .* run: dlockctl (.*)\n", host.log()), host.log)[1]
            assert tool(cluster, *shlex.split(command))[0] == 0
            wait_until(lambda: host.has("reboots"), host.log)


@needs_root
def test_a_host_that_needs_a_reboot_after_each_boot_reboots_twice():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        for _ in range(2):
            reboot(host)
            host.boot(HERE)
        host.require()
        with host:
            wait_until(lambda: "is back after 2 reboots in a row" in host.log(), host.log)
            assert tool(cluster, "check", "reboot")[0] == 1 and not host.has("reboots")
            there = {"DLOCK_TROUBLE_DIRECTORY": str(host.directory / "run/dlock-trouble")}
            status, out, _ = tool(cluster, "status", "--problems", **there)
            assert status == 1 and f"On {HERE}, reboots are stopped" in out, out
            (host.directory / "run/reboot-required").unlink()
            wait_until(lambda: tool(cluster, "status", "--problems", **there)[0] == 0, "the problem ends")
        (host.directory / "run/dlock-reboot/now").touch()
        reboot(host)


@needs_root
def test_a_turn_from_before_the_upgrade_ends_after_the_reboot():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, identity=cluster.leader, needs_reboot=True) as host:
            wait_until(lambda: host.has("reboots"), host.log)
            owner = shown(cluster, "reboot")["owner"]
        assert owner.startswith("reboot-") and owner != client_of(MACHINE), owner


@needs_root
def test_a_host_that_was_lost_while_it_waited_gives_its_turn_to_others():
    with Cluster(followers=0) as cluster:
        token = take(cluster, "reboot")
        with Waiter(cluster, "lock", "--wait=10min", "reboot", client=client_of(MACHINE)) as before:
            wait_for_queue(cluster, "reboot", 1)
            with Host(cluster) as host:
                wait_until(lambda: "old place in the queue" in host.log(), host.log)
                give_back(cluster, token, "reboot")
                assert before.finish()[0] == 0 and host.process.wait(PATIENCE) == 0, host.log()
                assert tool(cluster, "check", "reboot")[0] == 1


@needs_root
def test_the_turn_of_a_host_lasts_until_its_own_node_has_caught_up():
    """The clients of this host use another node."""
    with Cluster(followers=0) as cluster, socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(cluster.directory / "silent"))
        silent.listen()
        silent.settimeout(PATIENCE)
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, node=SimpleNamespace(name="leader", address=cluster.directory / "silent")) as host:
            asked = silent.accept()[0]
            assert tool(cluster, "check", "reboot")[0] == 0
            host.socket("leader").unlink()
            host.socket("leader").symlink_to(cluster.leader.address)
            asked.close()
            silent.close()
            assert host.process.wait(PATIENCE) == 0, host.log()
            assert tool(cluster, "check", "reboot")[0] == 1


@needs_root
def test_a_host_waits_for_a_day_of_its_window():
    """No change of the date during the test reaches that day."""
    day = time.strftime("%a", time.gmtime(time.time() + 3 * 24 * 3600))
    with Cluster(followers=0) as cluster, Host(cluster, settings=f"window = {day}", needs_reboot=True) as host:
        wait_until(lambda: f"waits for {day} 00:00" in host.log(), host.log)
        assert tool(cluster, "check", "reboot")[0] == 1 and not host.has("reboots")


@needs_root
def test_a_host_whose_turn_comes_after_the_window_leaves_it_to_others():
    with Cluster(followers=0) as cluster:
        token = take(cluster, "reboot")
        host = Host(cluster, settings="window = 00:00-12:00", needs_reboot=True)
        host.set_hour(6)
        with host:
            wait_for_queue(cluster, "reboot", 1)
            host.set_hour(18)
            give_back(cluster, token, "reboot")
            wait_until(lambda: "waits for 00:00" in host.log(), host.log)
            assert tool(cluster, "check", "reboot")[0] == 1 and not host.has("reboots")
            host.set_hour(6)
            wait_until(lambda: host.has("reboots"), host.log)


@takes_long
def test_a_window_that_opens_during_a_failing_check_allows_no_reboot():
    with Cluster(followers=0) as cluster:
        token = take(cluster, "reboot")
        host = Host(cluster, f'{SLOW}; [ -e "$D/healthy" ] || {{ echo broken; exit 1; }}', "window = 00:00-12:00", needs_reboot=True)
        # Once an overdue reboot has been reported, the checks also run while the window is closed.
        os.utime(host.directory / "run/reboot-required", (1, 1))
        host.set_hour(6)
        with host:
            wait_until(lambda: "broken" in host.log(), host.log)
            (host.directory / "healthy").touch()
            wait_for_queue(cluster, "reboot", 1)
            (host.directory / "healthy").rename(host.directory / "slow")
            host.set_hour(18)
            give_back(cluster, token, "reboot")
            wait_until(lambda: host.has("checks"), host.log)
            host.set_hour(6)
            (host.directory / "go").touch()
            wait_until(lambda: host.has("reboots") or tool(cluster, "check", "reboot")[0] == 1, host.log)
            assert not host.has("reboots"), host.log()


@needs_root
def test_a_witness_counts_for_the_majority():
    """It serves no clients, so the servers of others say how many are left."""
    with Hosts(followers=1, spare=1) as cluster:
        witness = cluster.grow("--witness")
        (follower,) = cluster.followers[:1]
        cluster.wait_until_encrypted()
        host = Host(cluster, prefix=cluster.network.prefix(witness.number), needs_reboot=True)
        follower.kill()
        with host:
            wait_until(lambda: "1 of 3 voting nodes are left" in host.log(), host.log)
            follower.start()
            wait_until(lambda: host.has("reboots"), host.log)


@needs_root
def test_a_host_that_may_have_a_witness_does_not_reboot():
    """Its address has a name that nobody can resolve."""
    with Hosts(followers=1, spare=1) as cluster:
        witness = cluster.grow("--witness")
        witness.stop()
        witness.configure([cluster.leader.peer], f"{cluster.settings}[peer]\nadvertise = witness.invalid:7402\n")
        witness.start()
        with Host(cluster, prefix=cluster.network.prefix(witness.number), needs_reboot=True) as host:
            wait_until(lambda: "cannot resolve its address witness.invalid:7402" in host.log() or host.has("reboots"), host.log)
            assert not host.has("reboots")


@needs_root
def test_a_host_does_not_reboot_when_packages_are_installed_since_its_checks_began():
    with Cluster(followers=0) as cluster:
        with Host(cluster, SLOW, needs_reboot=True) as host, open(host.directory / "run/unattended-upgrades.lock", "w", encoding="utf-8") as lock:
            wait_until(lambda: tool(cluster, "check", "reboot")[0] == 0, host.log)
            (host.directory / "slow").touch()
            wait_until(lambda: host.has("checks"), host.log)
            fcntl.lockf(lock, fcntl.LOCK_EX)
            (host.directory / "go").touch()
            wait_until(lambda: host.has("reboots") or "has installed packages" in host.log(), host.log)
            assert not host.has("reboots")


@needs_root
def test_a_host_that_is_not_healthy_stops_all_others_also_while_it_looks_again():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "--slots=2", "reboot")[0] == 0
        other = Host(cluster, settings="hosts = 2", machine="1" * 32, needs_reboot=True)
        with Host(cluster, BROKEN, settings="hosts = 2") as host:
            wait_until(lambda: host.has("looks"), host.log)
            with other:
                wait_until(lambda: other.has("reboots") or "is not healthy: the check check exited with 1" in other.log(), other.log)
                assert not other.has("reboots")
                # V29: only the journal of its own host has the output.
                assert "journalctl -u dlock-reboot" in other.log() and "broken" not in other.log(), other.log()
                assert "the check check exited with 1: broken" in host.log(), host.log()


@needs_root
def test_a_check_that_is_missing_after_the_reboot_keeps_the_turn():
    """Its disk may be the one that is lost."""
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        host = Host(cluster)
        (host.directory / "etc/dlock/reboot.d/archive").mkdir()
        (host.directory / "etc/dlock/reboot.d/data").symlink_to("/nonexistent/check")
        with host:
            wait_until(lambda: host.process.poll() is not None or "the check data does not run" in host.log(), host.log)
            assert tool(cluster, "check", "reboot")[0] == 0


@needs_root
def test_a_reboot_that_systemd_refuses_does_not_come_later():
    with Cluster(followers=0) as cluster:
        host = Host(cluster)
        host.word = "now"
        with host:
            assert host.process.wait(PATIENCE) == 0 and host.has("run/dlock-reboot/now"), host.log()
        (host.directory / "refuses").touch()
        with host:
            assert host.process.wait(PATIENCE) == 1 and not host.has("run/dlock-reboot/now"), host.log()


@needs_root
def test_a_command_that_keeps_all_hosts_up_for_long_is_no_host_that_was_lost():
    with Cluster(followers=0) as cluster:
        token = take(cluster, "reboot")
        with Host(cluster, settings="patience = 1ms", needs_reboot=True) as host:
            wait_until(lambda: "\n" in host.log(), host.log)
            assert host.log() == "waits for its turn\n"
            wait_for_queue(cluster, "reboot", 1)
            give_back(cluster, token, "reboot")
            wait_until(lambda: host.has("reboots"), host.log)


@needs_root
def test_a_command_that_waits_until_all_hosts_are_up_is_no_complaint():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "--slots=2", "reboot")[0] == 0
        host = Host(cluster, settings="hosts = 2", machine="1" * 32, needs_reboot=True)
        with Waiter(cluster, "lock", "--wait=10min", "reboot", client="backup"):
            wait_for_queue(cluster, "reboot", 1)
            with host:
                wait_until(lambda: "\n" in host.log(), host.log)
                assert host.log() == "waits for its turn\n"


@needs_root
def test_a_host_with_bad_settings_says_so_once_and_waits_for_better_ones():
    with Cluster(followers=0) as cluster:
        with Host(cluster, settings="hosts = 0", needs_reboot=True) as host:
            wait_until(lambda: 'invalid hosts "0"' in host.log(), host.log)
            assert host.process.poll() is None
            (host.directory / "etc/dlock/reboot.ini").write_text("[reboot]\n", encoding="utf-8")
            wait_until(lambda: host.has("reboots"), host.log)
            assert host.log().count("invalid") == 1


@needs_root
def test_an_unhealthy_host_whose_turn_was_taken_away_leaves_the_lock_alone():
    with Cluster(followers=0) as cluster:
        assert tool(cluster, "--client", client_of(MACHINE), "lock", "reboot")[0] == 0
        with Host(cluster, BROKEN) as host:
            wait_until(lambda: host.has("looks"), host.log)
            wait_for_queue(cluster, "reboot", 1)
            assert tool(cluster, "break", "--reason", "go on", "reboot")[0] == 0
            wait_until(lambda: any(entry["kind"] == "release" for entry in history(cluster, "reboot")), host.log)
            (host.directory / "go").touch()
            assert host.process.wait(PATIENCE) == 0, host.log()
            assert sum(entry["kind"] == "release" for entry in history(cluster, "reboot")) == 1


@takes_long
def test_a_host_waits_for_its_own_jobs_until_its_patience_is_over():
    with Cluster(followers=0) as cluster, running(cluster, *EVERY, name="backup") as job:
        reboot(Host(cluster, machine="1" * 32, name="other", settings="lock = first"))
        impatient = Host(cluster, machine="2" * 32, settings="lock = second\npatience = 1s")
        with Host(cluster, needs_reboot=True) as host:
            reboot(impatient)
            assert "waits no longer for the job backup" in impatient.log(), impatient.log()
            assert "waits for the job backup" in host.log() and not host.has("reboots"), host.log()
            job.finish_with("0\n")
            wait_until(lambda: host.has("reboots"), host.log)
