"""One user asks much, or reads nothing, and the node serves the others. These tests count requests and bytes."""
import concurrent.futures
import contextlib
import fcntl
import os
import resource
import select
import signal
import struct
import termios

import wire
from asking import Waiter, wait_for_queue
from flooding import COUNTS, HISTORY, KINDS, LIST, NOBODY, STATUS, Flood, check, count_in, count_of, crowd, user, watch
from hostile import fill_a_page, memory_mib
from hosts import Hosts
from kinds import needs_root, takes_long
from memory import is_sanitized
from nodes import STEADY, Cluster, ms, open_files, wait_until

SHARE = 1024
REQUESTS = "dlock_requests_total"
NEVER = check(min_index=1 << 40)


@contextlib.contextmanager
def lone_node():
    with Cluster(followers=0) as cluster, cluster.leader.client("other") as other:
        cluster.directory.chmod(0o755)
        yield cluster.leader, other


@contextlib.contextmanager
def paused(node):
    """The node finds everything at once that is sent meanwhile."""
    node.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, node.process.pid, os.WSTOPPED)
    yield
    node.process.send_signal(signal.SIGCONT)


def taken_in_the_end(other):
    """The requests that the node has read when it reads no more, without those that ask for their number."""
    asked, same, last = 0, 0, None
    while same < 20:
        asked += 1
        taken = count_of(other, REQUESTS) - asked
        same, last = same + 1 if taken == last else 0, taken
    return last


def test_a_user_has_a_share_of_the_waiting_requests_and_the_rest_is_answered_later():
    with lone_node() as (node, other), crowd(node.address, 8) as many:
        wait_until(lambda: any(row[1] == "address" for row in other.history()), "the node has written its own entries")
        index, before = other.preempt("first").index, count_of(other, REQUESTS)
        for each in many:
            each.socket.sendall(check(min_index=index + 1) * SHARE)
        assert SHARE <= taken_in_the_end(other) - before <= SHARE + len(many)
        assert other.preempt("second").outcome == wire.YES, "each connection of the user still has one request"
        for each in many:
            assert {each.receive()[2][0] for _ in range(SHARE)} == {wire.NO}


def test_a_client_beyond_the_share_of_its_user_learns_that_the_node_is_alive():
    """The library asks for the status when an answer is late. Without it, it connects again and loses its place."""
    with lone_node() as (node, other), crowd(node.address, 2) as (greedy, modest):
        modest.socket.sendall(NEVER)
        taken_in_the_end(other)
        greedy.socket.sendall(NEVER * (SHARE - 1))
        taken_in_the_end(other)
        for each in (modest, greedy, modest):
            assert each.status()["role"] == "leader"


@needs_root
def test_a_full_share_of_one_user_takes_nothing_from_the_share_of_another():
    with lone_node() as (node, other), crowd(node.address, 70, NOBODY) as many:
        for each in many:
            each.socket.sendall(NEVER * SHARE)
        taken_in_the_end(other)
        other.socket.sendall(NEVER * (SHARE - 1))
        assert other.status()["role"] == "leader"


@needs_root
def test_each_other_host_has_a_share_of_its_own():
    def connect(number):
        cluster.network.enter(number)
        return wire.Connection(cluster.leader.tcp, "remote")

    with Hosts(followers=0, spare=2) as cluster, concurrent.futures.ThreadPoolExecutor(1) as thread:
        first, second, other = thread.map(connect, (2, 2, 3))
        with first, second, other:
            before = count_of(other, REQUESTS)
            for each in (first, second):
                each.socket.sendall(NEVER * SHARE)
            assert taken_in_the_end(other) - before <= SHARE + 1
            other.socket.sendall(NEVER * (SHARE - 1))
            assert other.status()["role"] == "leader"


@needs_root
def test_a_user_cannot_keep_the_node_from_noticing_that_a_process_of_another_has_died():
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(65536, resource.getrlimit(resource.RLIMIT_NOFILE)[1]),) * 2)
    waits = wire.frame(wire.AWAIT, 1, wire.request_body(wire.AWAIT, 60000, "job", token=1 << 40))
    with Cluster(followers=0) as cluster, cluster.leader.client("holder") as holder:
        node = cluster.leader
        cluster.directory.chmod(0o755)
        holder.preempt("job")
        with Waiter(cluster, "preempt", "--ttl", "24h", "--wait", "job") as waiter:
            wait_for_queue(cluster, "job", 1)
            with user(NOBODY):
                for _ in range(4200):
                    with wire.Connection(node.address, "leaver", pid=os.getpid()) as leaver:
                        leaver.socket.sendall(waits + STATUS)
                        leaver.receive()
            assert sum("pidfd" in file for file in open_files(node.process.pid)) <= 2048
            waiter.process.kill()
            wait_for_queue(cluster, "job", 0)


def test_a_parked_watch_lets_the_requests_behind_it_go_on():
    with lone_node() as (_, other):
        # Each watch takes the last place of the share for a moment.
        other.socket.sendall(NEVER * (SHARE - 1) + watch("nothing") * 32 + STATUS)
        other.socket.settimeout(10)
        assert other.receive()[0] == wire.STATE


def served_before_another_user(node, other, many, theirs, mine):
    """How many requests of the many the node has taken when it has answered mine, which was sent last."""
    before = count_of(other, REQUESTS)
    with paused(node):
        for each in many:
            each.socket.sendall(theirs)
        other.socket.sendall(mine + COUNTS)
    while (answer := other.receive())[0] != wire.PIECE:
        pass
    return count_in(answer, REQUESTS) - before


@needs_root
def test_requests_of_users_are_read_in_turn():
    for theirs in (STATUS, check(), COUNTS):
        with lone_node() as (node, other), crowd(node.address, 300, NOBODY) as many:
            assert served_before_another_user(node, other, many, theirs * 100, LIST) < 2000


@needs_root
def test_pages_of_users_are_written_in_turn():
    for page in (LIST, HISTORY):
        with lone_node() as (node, other), crowd(node.address, 100, NOBODY) as many:
            fill_a_page(node)
            written = served_before_another_user(node, other, many, page + STATUS, page) - len(many) - 2
            assert written < 10, f"{written} pages of the other user came first"


def test_a_turn_accepts_32_connections():
    with lone_node() as (node, other), contextlib.ExitStack() as stack:
        with paused(node):
            for _ in range(500):
                stack.enter_context(wire.connect(node.address))
            other.socket.sendall(LIST + COUNTS)
        assert other.receive()[0] == wire.ROWS
        assert count_in(other.receive(), "dlock_client_connections") <= 1 + 2 * 32
        assert node.status(), "the others are accepted later"


@needs_root
def test_three_nodes_serve_another_user_during_a_flood_through_all_of_them():
    serves_during(["locks"], 10)


@takes_long
def test_three_nodes_serve_a_user_during_every_kind_of_flood():
    serves_during(KINDS, 20)


def serves_during(kinds, rounds):
    with Cluster(settings=STEADY) as cluster, wire.Connection(cluster.followers[0].tcp, "other") as other:
        cluster.directory.chmod(0o755)
        addresses = [address for node in cluster.nodes for address in (node.address, node.tcp)]
        term, lease = other.status()["term"], other.preempt("job", ttl_ms=ms(10)).token
        for kind in kinds:
            with Flood(addresses, kind, 100000):
                for number in range(rounds):
                    assert other.renew(lease).outcome == wire.YES, kind
                    seen = other.check("job", consistent=True).index
                    granted = other.preempt(f"other/{kind}/{number}")
                    assert granted.outcome == wire.YES, (kind, granted)
                    assert other.list("job") == [("job", "other", lease)], kind
                    assert other.watch("other/", seen).events[0].token == granted.token, kind
        assert other.status()["term"] == term


# --- answers that nobody reads ---


def ask_and_read_nothing(connections, requests):
    for each in connections:
        each.socket.setblocking(False)
        each.socket.send(requests)


def test_unread_answers_of_every_kind_take_little_memory():
    for requests in (STATUS * 8000, COUNTS * 200, LIST * 10, HISTORY * 10, watch("") * 32):
        with lone_node() as (node, other), crowd(node.address, 150) as many:
            fill_a_page(node)
            before = memory_mib(node)
            ask_and_read_nothing(many, requests)
            for each in many:
                wait_until(lambda each=each: in_kernel(each) > 0, "each connection has an answer")
            taken_in_the_end(other)
            assert is_sanitized(node) or memory_mib(node) - before < 64, requests[4]
            assert max(map(in_kernel, many)) <= 32768, "the kernel keeps little, too"


def in_kernel(connection):
    return struct.unpack("i", fcntl.ioctl(connection.socket, termios.FIONREAD, bytes(4)))[0]


def test_unread_requests_stay_out_of_the_memory_of_the_node():
    with lone_node() as (node, other), crowd(node.address, 800) as many:
        before = memory_mib(node)
        ask_and_read_nothing(many, NEVER * 3000)
        taken_in_the_end(other)
        assert is_sanitized(node) or memory_mib(node) - before < 20


def begin_to_read(node, connection):
    """It asks for a page, and reads more of it than the kernel had."""
    connection.socket.sendall(LIST)
    # The node must find the socket full once. It has done so when it answers another client.
    wait_until(lambda: in_kernel(connection) > 0, "the page begins")
    wait_until(node.status, "the node has ended that turn")
    while len(connection.buffer) < 65536:
        connection.buffer += connection.socket.recv(4096)


def test_clients_that_do_not_read_are_disconnected_before_a_slow_reader():
    with lone_node() as (node, slow), crowd(node.address, 100) as many:
        fill_a_page(node)
        begin_to_read(node, slow)
        ask_and_read_nothing(many, LIST)
        wait_until(lambda: in_kernel(many[-1]) > 0, "the last one has its page")
        assert has_ended(many[0]) and not has_ended(many[-1])
        assert slow.receive()[0] == wire.ROWS
        assert node.log().count("do not read their answers") == 1


def test_answers_to_watches_wait_for_a_client_that_reads_later():
    with lone_node() as (node, other), crowd(node.address, 40) as many:
        fill_a_page(node)
        before = memory_mib(node)
        for each in many:
            each.socket.sendall(watch("") * 32)
        taken_in_the_end(other)
        assert is_sanitized(node) or memory_mib(node) - before < 32
        for _ in range(32):
            assert {each.receive()[0] for each in many} == {wire.CHANGES}


@needs_root
def test_all_users_together_have_one_limit_for_unread_answers_and_the_largest_share_is_cut():
    with lone_node() as (node, other), contextlib.ExitStack() as stack:
        fill_a_page(node)
        before = memory_mib(node)
        other.socket.sendall(LIST[:-2] + struct.pack("<H", 250))  # few enough rows to stay unread for any time
        for uid in range(2000, 2008):
            many = stack.enter_context(crowd(node.address, 60, uid))
            ask_and_read_nothing(many, LIST)
            wait_until(lambda many=many: in_kernel(many[-1]) > 0, "the last one has its page")
        assert is_sanitized(node) or memory_mib(node) - before < 80
        assert other.receive()[0] == wire.ROWS


def has_ended(connection):
    """The node has closed it, whatever is still unread."""
    poll = select.poll()
    poll.register(connection.socket, select.POLLRDHUP)
    return bool(poll.poll(0))
