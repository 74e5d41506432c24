"""The moves and restarts of a service, from real nodes to "service status", dlock-web and the alarm (ADD-ONS.md V50 to V53)."""
import json
import signal
import socket
import subprocess

from alarm_hosts import SEND, Alarms
from holds import APP, added_service
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, Cluster, edit, wait_until
from runs import environment_of
from screen import on_terminal
from serving import Web
from stand_in_holds import ask_as_hold, set_state

HOST = socket.gethostname()
SHORT_LOG = "[log]\nkeep_entries = 1000\n"


def ctl(cluster, *words, node=None):
    environment = environment_of(cluster) | {"DLOCK_SERVER": (node or cluster.leader).address}
    return subprocess.run([DLOCKCTL, *words], env=environment, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout


def events(cluster, name, node=None):
    return json.loads(ctl(cluster, "--json", "service", "status", name, node=node))["services"][0]["events"]


def start(cluster, client, name):
    ask_as_hold(cluster.leader, client, name, f"dlock-hold@{name}.service")
    set_state(cluster, client, name, "starting")
    set_state(cluster, client, name, "running")


def crash(cluster, client, name, count):
    set_state(cluster, client, name, f"stopped; crashes={count}; last=signal 9")
    set_state(cluster, client, name, f"running; crashes={count}")


def drain(cluster, client, heir, name):
    ask_as_hold(cluster.leader, heir, name, f"dlock-hold@{name}.service")
    set_state(cluster, client, name, "stopping; cause=drain; reason=<b>new disk")
    with cluster.leader.client(client) as holder:
        holder.release(name)
    set_state(cluster, heir, name, "starting")
    set_state(cluster, heir, name, "running")


def push_all_out_of_the_log(cluster):
    last = cluster.leader.status()["applied"]
    with cluster.leader.client("busy") as busy:
        def is_trimmed():
            for _ in range(200):
                busy.preempt("other")
                busy.release("other")
            return all(node.sql("SELECT min(idx) FROM log")[0][0] > last for node in cluster.nodes)
        wait_until(is_trimmed, "the log to be trimmed", 4 * PATIENCE)


@needs_root
def test_a_hold_unit_names_the_cause_before_it_releases():
    with added_service() as (cluster, bus, hold, app):
        app.kill()
        bus.properties[APP, "ActiveState"] = "inactive"
        bus.is_awake.set()
        assert hold.end(signal.SIGTERM)[0] == 0
        state, release = ctl(cluster, "history", "job").splitlines()[-2:]
        assert "stopping; cause=hold-stopped" in state and " release " in release, (state, release)


@needs_root
def test_the_events_of_a_service_outlast_a_busy_log_a_noisy_neighbour_and_a_restart():
    with Cluster(followers=1, settings=SHORT_LOG) as cluster:
        start(cluster, "a", "db")
        crash(cluster, "a", "db", 1)
        drain(cluster, "a", "b", "db")
        before = events(cluster, "db")
        assert [(each["cause"], each["from"], each["to"], each["detail"], each["unplanned"]) for each in before] == [
            ("drain", HOST, HOST, "<b>new disk", False), ("crash", HOST, HOST, "signal 9", True)], before

        # An earlier version has left no list of the locks of services.
        follower = cluster.followers[0]
        cluster.wait_until_equal()
        follower.stop()
        edit(follower.data / "dlock.db", "DROP TABLE service_lock")
        follower.start()

        start(cluster, "c", "noisy")
        for count in range(1, 170):
            crash(cluster, "c", "noisy", count)
        push_all_out_of_the_log(cluster)
        follower.stop()
        follower.start()
        cluster.wait_until_equal()
        assert events(cluster, "db") == events(cluster, "db", follower) == before
        assert len(events(cluster, "noisy")) == 30
        assert follower.sql("SELECT lock, count(*) FROM audit WHERE lock IN ('noisy', 'other') GROUP BY lock") == [("noisy", 300)]
        assert f"{HOST} was drained: <b>new disk" in ctl(cluster, "service", "status", "db", node=follower)
        with Web(cluster) as web:
            assert web.get("/v1/service-events")["services"][0]["events"] == before


@needs_root
def test_a_restart_between_two_looks_is_told_once_and_a_drain_never():
    with Cluster(followers=0) as cluster:
        alarms = Alarms(cluster, SEND, SEND)
        start(cluster, "a", "db")
        drain(cluster, "a", "b", "db")
        assert alarms.look() == []

        crash(cluster, "b", "db", 1)
        alarms.write(0, "mail", "exit 1")
        assert alarms.start(0).wait(PATIENCE) == 1
        alarms.write(0, "mail", SEND)
        ((subject, text),) = alarms.look()
        assert subject == f"The service db was restarted on {HOST}: it crashed on {HOST}: signal 9", subject
        assert text.startswith(f"{subject}\n  When: ") and "  Next step: dlockctl service status db\n" in text, text
        assert alarms.look() == []

        def crash_and_look():
            set_state(cluster, "b", "db", "running")
            crash(cluster, "b", "db", 1)
            return len(alarms.look())
        assert [crash_and_look() for _ in range(4)] == [1, 1, 0, 0]
        # A message about something else takes them along.
        subprocess.run([DLOCKCTL, "run", "--every", "1d", "backup", "false"], env=environment_of(cluster), check=False)
        ((subject, text),) = alarms.look()
        assert subject.startswith("backup failed") and text.count("was restarted on") == 2, text


@needs_root
def test_dlockctl_without_a_command_has_a_line_for_services_and_one_for_jobs():
    with Cluster(followers=0) as cluster:
        def lines():
            return [line for line in on_terminal(cluster, node=cluster.leader, columns=200).splitlines() if line.startswith(("services", "jobs"))]
        assert lines() == []
        start(cluster, "a", "db")
        for name, command in (("good", "true"), ("bad", "false")):
            subprocess.run([DLOCKCTL, "run", "--every", "1d", name, command], env=environment_of(cluster), check=False)
        assert lines() == [f"services db runs on {HOST}", 'jobs     2 in all, 1 late or failed: "dlockctl jobs" lists them']
        for name in ("mail", "web", "proxy"):
            start(cluster, name, name)
        set_state(cluster, "web", "web", "stopped")
        assert lines()[0] == 'services 3 of 4 run: "dlockctl services" lists them'
