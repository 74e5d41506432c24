"""What another user of a node's host can do to it."""
import contextlib
import functools
import os
import resource
import signal
import socket
import struct

import wire
from kinds import needs_root
from network import Network, address
from nodes import NETWORK, PATIENCE, Cluster
from stranger import HELLO, REFUSAL, UNKNOWN_NODE, WELCOME, hello, identity_of
from users import NOBODY, as_user, become


@contextlib.contextmanager
def crowd(uid, address):
    """As many connections as this user gets, for as long as the context lasts: their number."""
    told, counted = os.pipe()
    wait, leave = os.pipe()
    child = os.fork()
    if child == 0:
        os.close(leave)
        try:
            become(uid)
            connections = []
            with contextlib.suppress(wire.Refused, wire.Closed, ConnectionError):
                while True:
                    connections.append(wire.Connection(address, f"crowd-{uid}"))
            os.write(counted, str(len(connections)).encode())
            os.close(counted)
            os.read(wait, 1)
        finally:
            os._exit(0)
    for descriptor in (counted, wait):
        os.close(descriptor)
    try:
        with os.fdopen(told) as count:
            yield int(count.read())
    finally:
        os.close(leave)
        os.waitpid(child, 0)


@needs_root
def test_one_user_cannot_take_all_connections_of_a_node():
    with Cluster(followers=0) as cluster:
        leader = cluster.leader
        cluster.directory.chmod(0o755)
        leader.restart_with_limit(resource.RLIMIT_NOFILE, 200)      # 100 of them for clients

        def hold():
            with wire.Connection(leader.address, "holder") as holder:
                return holder.preempt("job", ttl_ms=86400000).token

        def renew(client):
            with wire.Connection(leader.address, client) as again:
                return again.renew(int(token)).outcome
        token = as_user(1001, hold)
        with crowd(NOBODY, leader.address) as first:
            assert first == 50, first
            assert as_user(1002, lambda: renew("other")) == str(wire.NO), "another user is served"
            with crowd(1002, leader.address) as second:
                assert 0 < second < 50 - 10, second
                assert as_user(1001, lambda: renew("holder")) == str(wire.YES), "a holder can renew its lease"
                with leader.client("root") as root:
                    assert root.preempt("of-root").outcome == wire.YES
                for user, client in ((1001, "stranger"), (1003, "holder")):
                    try:
                        as_user(user, functools.partial(renew, client))
                    except AssertionError:
                        continue
                    raise AssertionError(f"user {user} got one of the last connections as {client}")


def release(lock, token):
    """In the name of root's client."""
    return wire.frame(wire.RELEASE, 1, wire.request_body(wire.RELEASE, 60000, lock, os.urandom(16), 1, "of-root", token=token))


@needs_root
def test_a_client_that_leaves_before_it_is_accepted_is_not_taken_for_root():
    with Cluster(followers=0) as cluster, cluster.leader.client("of-root") as root:
        leader = cluster.leader
        token = root.preempt("job").token
        # More requests than a node takes from one client at once. So it does not read on, and does not see that the client has left.
        releases = release("job", token) + b"".join(release("x", 1) for _ in range(1050))

        def ask_and_leave():
            with wire.connect(leader.tcp) as connection:
                connection.sendall(wire.hello("of-nobody") + releases)
        leader.process.send_signal(signal.SIGSTOP)
        as_user(NOBODY, ask_and_leave)
        leader.process.send_signal(signal.SIGCONT)
        with leader.client("other") as other:
            assert other.preempt("after").outcome == wire.YES, "what was asked before is decided"
        assert root.check("job").token == token


def test_a_node_takes_orders_of_operators_through_its_unix_socket_only():
    """Behind a TCP connection of root may be a proxy, which forwards for anybody."""
    with Cluster(followers=1) as cluster, cluster.leader.client("alice") as alice:
        leader, follower = cluster.nodes
        token = alice.preempt("job").token
        with wire.Connection(leader.tcp, "alice") as proxied:
            for answer in (proxied.transfer(follower.name), proxied.remove(follower.name), proxied.change(wire.BREAK, "job", token=token, now=True)):
                assert answer.outcome == wire.REJECTED and "Unix socket" in answer.reason, answer
        assert alice.check("job").token == token and leader.status()["members"] == 2
        assert alice.change(wire.BREAK, "job", token=token, now=True).outcome == wire.YES
        assert alice.transfer(follower.name).outcome == wire.YES


def hello_of_a_new_member(node):
    return hello(HELLO, (identity_of(node)[0], UNKNOWN_NODE, os.urandom(16)), "follower-9", protocol=1)


@needs_root
def test_another_user_is_no_node():
    with Cluster(followers=1) as cluster:
        leader = cluster.leader
        greeting = hello_of_a_new_member(leader)

        def greet():
            with wire.connect(leader.peer) as connection:
                connection.sendall(greeting)
                return connection.recv(5)[4]
        assert as_user(NOBODY, greet) == str(REFUSAL)
        assert greet() == WELCOME, "root is refused"
        assert "belongs to another user" in leader.log()


@needs_root
def test_a_node_tells_nothing_to_another_user_who_listens_at_the_address_of_a_dead_member():
    with Cluster() as cluster:
        victim = cluster.followers[0]
        identity = identity_of(victim)
        victim.kill()

        def answer():
            with socket.create_server(("127.0.0.1", victim.peer_port)) as server:
                server.settimeout(PATIENCE)
                connection, _ = server.accept()
                connection.settimeout(PATIENCE)
                with connection:
                    connection.recv(4096)
                    connection.sendall(hello(WELCOME, identity, "follower-9", protocol=1))
                    return connection.recv(5)[4]
        assert as_user(NOBODY, answer) == str(REFUSAL)


@needs_root
def test_a_local_user_is_known_behind_each_address_of_the_host():
    network, cluster = Network(NETWORK, [1]), Cluster(followers=0)
    leader = cluster.leader
    leader.prefix = network.prefix(1)
    try:
        with cluster, leader.client("of-root") as root:
            token = root.preempt("job").token
            greeting = hello_of_a_new_member(leader)

            def from_other_address(server, data):
                connection = socket.socket()
                connection.settimeout(PATIENCE)
                connection.bind((address(1), 0))
                connection.connect(("127.0.0.1", server))
                connection.sendall(data)
                return connection

            def act():
                network.enter(1)
                become(NOBODY)
                with from_other_address(leader.peer_port, greeting) as node:
                    answer = node.recv(5)[4]
                with from_other_address(leader.client_port, wire.hello("of-nobody") + release("job", token)) as client, client.makefile("rb") as said:
                    for _ in ("welcome", "result"):
                        said.read(struct.unpack("<I", said.read(4))[0])
                return answer
            assert as_user(0, act) == str(REFUSAL)
            assert root.check("job").token == token
    finally:
        network.close()
