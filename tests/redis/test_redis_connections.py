"""Connections to dlock-redis: who is served, and what bad input does."""
import os
import resource
import subprocess
import threading

from gateways import USERS, Client, Error, Gateway, encode, two_gateways
from kinds import needs_root
from memory import is_sanitized
from nodes import BUILD, Cluster, wait_until
from users import as_user


def test_clients_connect_with_both_protocols():
    with two_gateways(followers=0) as (_, gateway, _):
        client = gateway.client()
        assert is_sanitized(gateway) or gateway.memory_mib() < 10
        assert {b"redis_version:8.4.0", b"role:master", b"loading:0", b"cluster_enabled:0"} <= set(client("INFO").split(b"\r\n"))
        assert client("AUTH", "secret") == client("CLIENT", "SETNAME", "me") == client("client", "setinfo", "lib-name", "x") == "OK"
        assert client("HELLO", 4).startswith("NOPROTO") and client("HELLO")[4:6] == [b"proto", 2]
        assert client("HELLO", 3, "AUTH", "default", "secret", "SETNAME", "me")[b"proto"] == 3
        client.send("GET", "free")
        assert client.file.readline() == b"_\r\n"
        assert client("QUIT") == "OK" and client.is_closed()


def test_bad_input_closes_the_connection_and_changes_nothing():
    good = encode("SET", "k", "v")
    with two_gateways(followers=0) as (_, gateway, _):
        for bad in (b"SET k v\r\n", b"POST / HTTP/1.1\r\n\r\n", b"*0\r\n", b"*-1\r\n", b"*1\r\n:1\r\n", b"*1\r\n$-1\r\n", b"*1\r\n$4\r\nPINGS\r\n",
                    b"*1\n", b"*1\r\n$99999999999999999999\r\n", encode("DEL", *"k" * 64), encode("ECHO", "x" * 32760)):
            client = Client(gateway.socket)
            client.socket.sendall(encode("PING") + bad + good)
            assert client.read() == "PONG" and client.read().startswith("ERR Protocol error") and client.is_closed(), bad[:40]
        client = gateway.client()
        client.socket.sendall(good[:-1])
        client.socket.shutdown(1)
        assert client.is_closed()
        client = gateway.client()
        client.socket.sendall(encode("MULTI") + good + encode("EXEC") + encode("GET", "k"))
        assert [type(client.read()) for _ in range(4)] == [Error, Error, Error, type(None)]
        assert client("FLUSHDB") == "ERR unknown command 'FLUSHDB': dlock-redis serves only locks"
        assert client("X\r\n+OK").startswith("ERR unknown command") and client("DEL", *"k" * 63) == 0


def test_pipelines_keep_their_order_and_unread_replies_take_little_memory():
    with two_gateways(followers=0) as (_, gateway, _):
        client = Client(gateway.socket)
        client.socket.sendall(b"".join(encode("SETNX", "k", n) + encode("GET", "k") + encode("DEL", "k") for n in range(50)))
        assert [[client.read() for _ in range(3)] for _ in range(50)] == [[1, b"%d" % n, 1] for n in range(50)]
        # Libraries send a whole pipeline before they read.
        client.socket.sendall(encode("ECHO", b"x" * 100) * 10000)
        assert all(client.read() == b"x" * 100 for _ in range(10000))
        count, word, before = 1000, b"x" * 30000, gateway.memory_mib()
        sender = threading.Thread(target=client.socket.sendall, args=[encode("ECHO", word) * count])
        sender.start()
        other = gateway.client()
        assert all(other("PING") == "PONG" for _ in range(2 * count))
        assert sender.is_alive() and (is_sanitized(gateway) or gateway.memory_mib() < before + 10)
        assert all(client.read() == word for _ in range(count))
        sender.join()


def test_1024_clients_are_served_at_once_and_no_more():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with two_gateways(followers=0) as (_, gateway, _):
        clients = [gateway.client() for _ in range(1024)]
        assert gateway.client().read() == "ERR max number of clients reached"
        for number, client in enumerate(clients):
            client.send("SET", number % 512, number, "NX")
        assert sorted(str(client.read()) for client in clients) == ["None"] * 512 + ["OK"] * 512
        clients.pop().close()
        wait_until(lambda: gateway.client()("PING") == "PONG", "a new client is served")


@needs_root
def test_other_users_are_refused_and_take_no_connections_away():
    """tests/system/client/test_redis.py has the members of the group."""
    with two_gateways(followers=0) as (_, first, second):
        for address in first.port, first.socket:
            assert as_user(first.user.pw_uid, lambda address=address: Client(address)("PING")) == "PONG"
            reply = as_user(second.user.pw_uid, lambda address=address: Client(address)("SET", "k", "v"))
            assert reply == f"NOPERM {USERS[1]} is not in the group dlock-redis. Run as root: adduser {USERS[1]} dlock-redis"

        def crowd():
            strangers = [Client(first.socket) for _ in range(200)]
            return strangers[0].is_closed() and strangers[-1]("PING").startswith("NOPERM")
        assert as_user(second.user.pw_uid, crowd) == "True"
        assert len(os.listdir(f"/proc/{first.process.pid}/fd")) < 40 and first.client()("GET", "k") is None


@needs_root
def test_each_command_of_a_refused_user_gets_the_reason():
    """Since version 5, redis-py greets with two commands, and ignores their errors."""
    commands = (("CLIENT", "SETINFO", "LIB-NAME", "redis-py"), ("CLIENT", "SETINFO", "LIB-VER", "5.0.0"),
                ("HELLO", 3), ("SET", "k", "v" * 20000), ("SET", "k", "v"))

    def is_told(address):
        client = Client(address)
        for words in commands:
            client.fails("is not in the group dlock-redis", *words)
        client.socket.sendall(b"*x\r\n")
        return client.read().startswith("NOPERM") and client.is_closed()

    with two_gateways(followers=0) as (_, first, second):
        for address in first.port, first.socket:
            assert as_user(second.user.pw_uid, lambda address=address: is_told(address)) == "True"
        assert first.client()("GET", "k") is None


@needs_root
def test_the_unix_socket_serves_a_process_that_has_the_group():
    """The gateway gets its own /etc/group, which lists no member."""
    with Cluster(0) as cluster:
        gateway = Gateway(cluster, cluster.nodes, "root")
        (gateway.home / "group").write_text("dlock-redis:x:60123:\n")
        gateway.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/group && exec "$@"', gateway.home / "group"]
        with gateway:
            for group, others, reply in (60123, [], b"PONG"), (61234, [60123], b"PONG"), (61234, [60124], b"NOPERM"):
                said = subprocess.check_output(["redis-cli", "-s", gateway.socket, "ping"], user=61234, group=group, extra_groups=others)
                assert said.startswith(reply), said


def test_wrong_usage_gets_one_line():
    for words, status in (["--nonsense"], 2), (["word"], 2), (["--listen=no address"], 1), (["--listen="], 1), (["--version"], 0):
        done = subprocess.run([BUILD / "dlock-redis", *words], capture_output=True, text=True, check=False)
        assert done.returncode == status and (done.stdout + done.stderr).count("\n") == 1, done
    done = subprocess.run([BUILD / "dlock-redis", "--listen=localhost:1"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "expected a socket path or a numeric address" in done.stderr, done
