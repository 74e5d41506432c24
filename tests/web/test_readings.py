"""A reading finds each service among any number of locks (ADD-ONS.md O31), and dlock-web can end it at any time."""

import contextlib
import json
import signal
import socket
from collections.abc import Iterator

import wire
from alarm_hosts import SEND, Alarms
from builds import last_dlockd
from commands import tool
from kinds import needs_history, needs_root
from masses import acquire_many, wait_for_many
from nodes import PATIENCE, Cluster, go_on, pause, wait_until
from serving import Web
from stand_in_holds import ask_as_hold, set_state

LISTS = ("/v1/nodes", "/v1/jobs", "/v1/services", "/v1/service-events", "/v1/problems", "/metrics")


def fill(cluster: Cluster, count: int, waited_count: int = 0) -> None:
    with cluster.leader.client("holder") as holder, cluster.leader.client("waiter") as waiter:
        acquire_many(holder, "a", count)
        wait_for_many(waiter, "a", waited_count)


def list_services(cluster: Cluster) -> list[str]:
    status, out, error = tool(cluster, "--json", "services")
    assert status == 0, (out, error)
    return [each["service"] for each in json.loads(out)["services"]]


def test_the_metrics_have_a_service_behind_1500_locks() -> None:
    with Cluster(0) as cluster, Web(cluster) as web:
        fill(cluster, 1500)
        ask_as_hold(cluster.leader, "hold", "shop", "dlock-hold@shop.service")
        assert 'service="shop"' in web.ask("GET", "/metrics").body.decode()


@needs_root
def test_the_alarm_sees_a_service_behind_21500_locks() -> None:
    with Cluster(0) as cluster:
        fill(cluster, 21500)
        ask_as_hold(cluster.leader, "hold", "shop", "dlock-hold@shop.service")
        set_state(cluster, "hold", "shop", "running; failed=b.service")
        subjects = Alarms(cluster, SEND).subjects()
        assert any("shop" in subject for subject in subjects), subjects


def find_service_behind_foreign_holder(cluster: Cluster) -> None:
    fill(cluster, 1100, waited_count=1100)
    with cluster.leader.client("foreign") as foreign:
        assert foreign.preempt("shop").outcome == wire.YES
    ask_as_hold(cluster.leader, "standby", "shop", "dlock-hold@shop.service")
    assert list_services(cluster) == ["shop"]
    with Web(cluster) as web:
        assert [each["subject"] for each in web.get("/v1/problems")["problems"]] == ["shop"]


def test_a_service_behind_a_foreign_holder_is_found_among_many_queues() -> None:
    with Cluster(0) as cluster:
        find_service_behind_foreign_holder(cluster)


@needs_history
def test_a_node_of_the_last_release_also_shows_a_service_among_many_queues() -> None:
    cluster = Cluster(0)
    cluster.leader.program = last_dlockd()
    with cluster:
        find_service_behind_foreign_holder(cluster)


def test_a_service_is_found_at_the_end_of_a_queue_of_several_pages() -> None:
    with Cluster(0) as cluster:
        fill(cluster, 1)
        for number in range(1001):
            ask_as_hold(cluster.leader, f"other-{number}", "a-0", "other.service")
        ask_as_hold(cluster.leader, "standby", "a-0", "dlock-hold@shop.service")
        assert list_services(cluster) == ["shop"]


def test_services_that_share_a_lock_are_found_on_both_sides_of_the_end_of_a_page() -> None:
    with Cluster(0) as cluster:
        for number in range(999):
            ask_as_hold(cluster.leader, "first", f"a-{number}", "dlock-hold@first.service")
        for name in "second", "third":
            ask_as_hold(cluster.leader, name, "pool", f"dlock-hold@{name}.service", slots=2)
        assert list_services(cluster) == ["first", "second", "third"]


@contextlib.contextmanager
def waiting_readings(cluster: Cluster, web: Web) -> Iterator[list[socket.socket]]:
    """Pauses the node, and asks for each list."""
    web.get("/v1/problems")
    pause(cluster.nodes)
    with contextlib.ExitStack() as stack:
        stack.callback(go_on, cluster.nodes)
        clients = [stack.enter_context(socket.create_connection((web.host, web.port), PATIENCE)) for _ in LISTS]
        for client, path in zip(clients, LISTS):
            client.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        web.wait_until_read()
        yield clients


def check_all_lists(web: Web) -> None:
    assert [web.ask("GET", path).status for path in LISTS] == [200] * len(LISTS)
    assert web.get("/v1/problems")["problems"] == []


def test_clients_may_leave_while_their_readings_wait() -> None:
    with Cluster(0) as cluster, Web(cluster) as web:
        with waiting_readings(cluster, web) as clients:
            for client in clients:
                client.shutdown(socket.SHUT_WR)
            for client in clients:
                while client.recv(65536):
                    pass
        check_all_lists(web)


def test_readings_that_lose_their_node_are_answered() -> None:
    with Cluster(0) as cluster, Web(cluster) as web:
        with waiting_readings(cluster, web) as clients:
            cluster.leader.kill()
            cluster.leader.start()
            for client in clients:
                assert client.recv(9, socket.MSG_WAITALL) == b"HTTP/1.1 "
        wait_until(lambda: web.ask("GET", "/v1/nodes").status == 200 and cluster.leader.is_ready(), "the node is back")
        check_all_lists(web)


def test_dlock_web_stops_while_readings_wait() -> None:
    with Cluster(0) as cluster, Web(cluster) as web, waiting_readings(cluster, web):
        web.process.send_signal(signal.SIGTERM)
        assert web.process.wait(PATIENCE) == 0, web.log()
