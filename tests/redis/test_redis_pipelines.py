"""Many commands on one connection, a stop of the gateway, and what the operator sees."""
import contextlib
import signal
import socket
import threading
import time

from gateways import RELEASE, Client, Gateway, allow_gateways, dlockctl, encode, two_gateways
from kinds import needs_idle_machine, takes_long
from memory import is_sanitized
from nodes import PATIENCE, STEADY, Cluster, wait_until


def has_closed(client):
    """Whether a write fails. Over TCP, the second one after the close does."""
    try:
        client.send("PING")
    except ConnectionError:
        return True
    return False


def test_commands_keep_the_database_protocol_and_script_that_they_arrived_with():
    commands = [("SET", "k", "zero", "EX", 600), ("EVAL", "redis.call('select', 0) return redis.call('get', KEYS[1])", 1, "k"),
                ("PERSIST", "k"), ("PERSIST", "k"), ("TTL", "k"), ("SCRIPT", "FLUSH"), ("SELECT", 1), ("GET", "k"), ("HELLO", 3), ("GET", "k")]
    with two_gateways(followers=0) as (_, gateway, _):
        client = gateway.client()
        client.socket.sendall(b"".join(encode(*words) for words in commands))
        assert [client.read() for _ in range(7)] == ["OK", b"zero", 1, 0, -1, "OK", "OK"]
        assert client.file.readline() == b"$-1\r\n" and client.read()[b"proto"] == 3 and client.file.readline() == b"_\r\n"


def test_a_stop_answers_the_commands_that_have_arrived():
    with two_gateways(followers=0) as (cluster, gateway, _):
        clients, idle = [gateway.client(), Client(gateway.socket)], gateway.client()
        for number, client in enumerate(clients):
            assert all(client("SET", f"{number}/{key}", "v") == "OK" for key in range(20))
        assert idle("PING") == "PONG"
        gateway.process.send_signal(signal.SIGSTOP)
        gateway.process.terminate()
        for number, client in enumerate(clients):
            client.socket.sendall(b"".join(encode("EVAL", RELEASE, 1, f"{number}/{key}", "v") for key in range(20)))
        gateway.process.send_signal(signal.SIGCONT)
        for client in clients:
            assert [client.read() for _ in range(20)] == [1] * 20 and client.is_closed()
        assert idle.is_closed() and dlockctl(cluster, "list") == ""


def test_a_stop_lets_a_client_write_until_it_has_read_its_replies():
    """Z10. After a write that fails, Node drops what it has not read."""
    with two_gateways(followers=0) as (_, gateway, _):
        clients, idle = [gateway.client(), Client(gateway.socket)], gateway.client()
        assert idle("PING") == "PONG"
        for number, client in enumerate(clients):
            client.send("SETNX", number, "v")
            assert client.socket.recv(4, socket.MSG_PEEK) == b":1\r\n"
        gateway.process.terminate()
        assert idle.is_closed()
        wait_until(lambda: has_closed(idle), "the gateway closes a connection without unread replies")
        assert not any(has_closed(client) for client in clients * 3)
        for client in clients:
            assert client.read() == 1 and client.is_closed()
        assert gateway.process.wait(PATIENCE) == 0


def test_the_journal_has_each_kind_of_refusal_once_and_a_stale_key_can_be_cleared():
    with Cluster(0) as cluster, Gateway(cluster, cluster.nodes) as gateway:
        client = gateway.client()
        for number in range(3):
            client.fails("NOPERM no rule", "EXISTS", "health")
            client.fails("unknown command", f"WORD{number}")
            client.fails("NOSCRIPT", "EVALSHA", "0" * 40, 0)
        assert [line.split("refused a command: ")[1].split()[0] for line in gateway.log_path.read_text().splitlines()] == ["NOPERM", "ERR"]
        allow_gateways(cluster)
        assert client("EXISTS", "health") == 0 and client("SET", "KEY", "v") == "OK"
        dlockctl(cluster, "break", "--now", "--reason", "stale", "redis-key/0/KEY")
        assert client("SETNX", "KEY", "w") == 1


@takes_long
def test_without_a_majority_the_commands_of_a_connection_fail_together():
    with Cluster(2, STEADY) as cluster:
        allow_gateways(cluster)
        with Gateway(cluster, [cluster.leader]) as gateway:
            for node in cluster.followers:
                node.kill()
            client, begin = gateway.client(), time.monotonic()
            client.socket.sendall(b"".join(encode("SETNX", number % 6, "v") for number in range(18)))
            assert all(client.read().startswith("UNAVAILABLE ") for _ in range(18)) and time.monotonic() - begin < 9


@contextlib.contextmanager
def flooding(gateway, data, reads):
    client, received = Client(gateway.socket), []

    def repeat(action):
        with contextlib.suppress(OSError):
            while (result := action()) != b"":
                received.append(bool(result))

    actions = [lambda: client.socket.sendall(data), lambda: client.socket.recv(1 << 20)][: 1 + reads]
    threads = [threading.Thread(target=repeat, args=[action]) for action in actions]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: not reads or any(received), "the flood to begin")
        yield
    finally:
        client.socket.shutdown(socket.SHUT_RDWR)
        for thread in threads:
            thread.join()


@needs_idle_machine
def test_clients_that_pipeline_without_end_leave_time_and_memory_to_others():
    slow, large = "while true do end", "return {ARGV[1], ARGV[1]}"
    floods = (("EVAL", slow, 1), (), True), (("EVAL", large, 1), ("x" * 30000,), False), (("SET",), ("v",), True)
    with two_gateways() as (_, gateway, _), contextlib.ExitStack() as stack:
        for before, after, reads in floods * 2:
            stack.enter_context(flooding(gateway, b"".join(encode(*before, key, *after) for key in range(600)), reads))
        client, slowest_s = gateway.client(), 0
        for number in range(100):
            begin = time.monotonic()
            client.socket.sendall(b"".join(encode("SETNX", f"mine/{number}/{key}", "v") for key in range(20)))
            assert [client.read() for _ in range(20)] == [1] * 20
            slowest_s = max(slowest_s, time.monotonic() - begin)
        print(f"      20 keys took {slowest_s:.2f} s at most; the gateway has {gateway.memory_mib():.0f} MiB")
        assert slowest_s < 3 and (is_sanitized(gateway) or gateway.memory_mib() < 64)
