"""A command that prints little gets little from its node, however many entries or locks there are (ADD-ONS.md O38)."""
import contextlib
import json
import select
import socket
import threading

from builds import last_dlockd
from commands import tool
from days import YEAR, Days
from kinds import needs_history
from masses import acquire_many, add_services, wait_for_many
from nodes import Cluster
from screen import on_terminal
from serving import Web
from stand_in_holds import ask_as_hold

MANY = 12000


class Meter:
    """Stands between clients and a node, and counts the bytes of the answers."""

    def __init__(self, cluster):
        self.cluster, self.address, self.count = cluster, str(cluster.directory / "meter.sock"), 0
        self.listener = socket.create_server(self.address, family=socket.AF_UNIX)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.copy, args=self.listener.accept()[:1], daemon=True).start()

    def copy(self, client):
        with client, socket.socket(socket.AF_UNIX) as node, contextlib.suppress(OSError):
            node.connect(self.cluster.leader.address)
            while data := (source := select.select([client, node], [], [])[0][0]).recv(65536):
                self.count += len(data) if source is node else 0
                (client if source is node else node).sendall(data)

    def measure(self, action):
        """What the action returns, and the bytes."""
        before = self.count
        return action(), self.count - before

    def ask(self, *words):
        """The objects that dlockctl prints, and the bytes."""
        (status, out, error), size = self.measure(lambda: tool(self.cluster, "--json", *words, server=self.address))
        assert status == 0, (words, out, error)
        return [json.loads(line) for line in out.splitlines()], size


def fill(cluster, prefix, count):
    with cluster.leader.client() as client:
        acquire_many(client, prefix, count)


def use(cluster, lock, times):
    with cluster.leader.client() as client:
        for _ in range(times):
            client.release(lock, token=client.preempt(lock).token)


def indexes(entries):
    return [entry["index"] for entry in entries]


def test_the_last_entries_cost_little_and_are_those_of_the_whole_log():
    with Cluster(0) as cluster:
        meter = Meter(cluster)
        use(cluster, "rare", 3)
        use(cluster, "busy", 600)
        fill(cluster, "old", MANY)
        use(cluster, "busy", 3)
        fill(cluster, "new", 1500)
        use(cluster, "rare", 1)
        everything, whole = meter.ask("history")

        last, size = meter.ask("history", "-n", "10")
        assert last == everything[-10:] and size < whole / 5, (size, whole)
        screen, size = meter.measure(lambda: on_terminal(cluster, "history", node=meter))
        assert "new-1499" in screen and "earlier changes are not shown" in screen and size < whole / 5, (screen, size)

        for count in 1, 2000, len(everything), len(everything) + 1:
            assert indexes(meter.ask("history", "-n", str(count))[0]) == indexes(everything[-count:]), count
        for lock in "rare", "busy":
            of_lock = [entry for entry in everything if entry["lock"] == lock]
            for count in 1, 5, 6, 7, 300:
                assert indexes(meter.ask("history", "-n", str(count), lock)[0]) == indexes(of_lock[-count:]), (lock, count)


def test_since_finds_each_entry_although_the_clock_was_set_back_and_the_log_is_trimmed():
    with Days() as days:
        days.leader.configure([], f"[log]\nkeep_entries = {MANY}\n")
        meter = Meter(days)
        days.go_to("01-02 12:00")
        fill(days, "trimmed", 6000)
        assert tool(days, "break", "--reason", "kept", "trimmed-0")[0] == 0
        for when, count in ("01-03", 7000), ("01-09", 5), ("01-04", 7000), ("01-07", 5), ("01-05", 5), ("01-06", 5):
            days.go_to(f"{when} 12:00")
            fill(days, when, count)
        everything, whole = meter.ask("history")
        assert [entry["kind"] for entry in everything if (entry["lock"] or "").startswith("trimmed-")][:1] == ["break"]

        def compare(day, *words):
            since = days.moment(f"{day} 00:00")
            expected = [entry for entry in everything if entry["wall_ms"] >= 1000 * since]
            found, size = meter.ask("history", "--since", f"{YEAR}-{day}", *words)
            assert indexes(found) == indexes(expected[-int(words[1]):] if words else expected), (day, words)
            return size

        # The node may still be trimming the entries of 01-03.
        since_first_day, left = (set(indexes(meter.ask("history", *words)[0])) for words in (("--since", f"{YEAR}-01-02"), ()))
        assert left <= since_first_day <= set(indexes(everything))
        compare("01-04")
        for day in "01-05", "01-07", "01-08", "01-10":
            assert compare(day) < whole / 3, day
            assert compare(day, "-n", "8") < whole / 3, day
        status, out, error = tool(days, "history", "--since", f"{YEAR}-01-10", "01-04-6999")
        assert (status, error) == (0, "") and "no longer in the log" in out and "preempt" not in out, (out, error)


def fill_around_services(cluster):
    fill(cluster, "z-oldest", 5)
    fill(cluster, "a", MANY)
    add_services(cluster.leader, 2)
    ask_as_hold(cluster.leader, "standby", "a-9999", "dlock-hold@blocked.service")
    fill(cluster, "z", 1000)


def ask_services_and_top(meter):
    """Returns the bytes for each of the two."""
    (listed,), services_size = meter.ask("services")
    assert [each["service"] for each in listed["services"]] == ["app0", "app1", "blocked"] and not listed["incomplete"], listed
    (top,), top_size = meter.ask("top", "--once")
    oldest = [f"z-oldest-{number}" for number in range(5)] + [f"a-{number}" for number in range(15)]
    assert [row["lock"] for row in top["longest_held"]] == oldest, top
    assert [row["lock"] for row in top["most_waited"]] == ["a-9999"] and "blocked" in [each["subject"] for each in top["problems"]], top
    return services_size, top_size


def test_services_and_top_find_their_few_locks_without_a_list_of_all():
    with Cluster(0) as cluster:
        meter = Meter(cluster)
        fill_around_services(cluster)
        _, whole = meter.ask("list")
        services_size, top_size = ask_services_and_top(meter)
        assert services_size < whole / 8 and top_size < whole / 3, (services_size, top_size, whole)

        web = Web(cluster)
        web.environment["DLOCK_SERVER"] = meter.address
        with web:
            listed, size = meter.measure(lambda: web.get("/v1/services"))
        assert [each["service"] for each in listed["services"]] == ["app0", "app1", "blocked"] and size < whole / 8, (listed, size)


def test_the_list_of_services_reads_only_the_queues_in_which_a_hold_unit_waits():
    with Cluster(0) as cluster, cluster.leader.client("waiter") as waiter:
        meter = Meter(cluster)
        fill(cluster, "a", 1100)
        wait_for_many(waiter, "a", 1100)
        ask_as_hold(cluster.leader, "standby", "a-999", "dlock-hold@blocked.service")
        _, whole = meter.ask("list")
        (listed,), size = meter.ask("services")
        assert [each["service"] for each in listed["services"]] == ["blocked"] and size < whole / 20, (listed, size, whole)


@needs_history
def test_a_node_of_the_last_release_gives_the_same_results():
    cluster = Cluster(0)
    cluster.leader.program = last_dlockd()
    with cluster:
        meter = Meter(cluster)
        fill_around_services(cluster)
        ask_services_and_top(meter)
        assert [entry["lock"] for entry in meter.ask("history", "-n", "1")[0]] == ["z-999"]
        assert meter.ask("history", "--since", "2999-01-01")[0] == []
