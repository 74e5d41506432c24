"""W5: whoever follows a leader says "unknown" while its node is down, frozen or cut off, and then recovers."""
import contextlib

from asking import give_back, take
from guides import BACKGROUND, examples
from nodes import STEADY, Cluster, go_on, pause, wait_until
from programs import Program
from runs import waiters
from serving import Events, Web

# The loop of dlock-python(7), with the token in the place of the note.
FOLLOWER = """
    import dlock
    leader, is_known = 0, False
    for change in dlock.watch("leader", exact=True):
        if change.kind in ("complete", "unknown", "anew"):
            is_known = change.kind == "complete"
        if change.kind not in ("complete", "unknown"):
            leader = change.token if change.kind in ("held", "granted") else 0
        print(leader if is_known else "unknown")
"""


@contextlib.contextmanager
def frozen(nodes):
    pause(nodes)
    try:
        yield
    finally:
        go_on(nodes)


@contextlib.contextmanager
def down(node):
    node.kill()
    yield
    node.start()


def web_at(cluster, *nodes):
    web = Web(cluster)
    web.environment["DLOCK_SERVER"] = ",".join(node.address for node in nodes)
    return web


def skip_to(stream, kind):
    """Returns the changes before the next event of this kind."""
    changes = []
    while (event := stream.next())[0] != kind:
        changes += [(event[2]["kind"], event[2]["token"])] if event[0] == "change" else []
    return changes


def next_known(program):
    return next(line for line in iter(program.line, None) if line != "unknown")


def skip_to_unknown(program):
    assert "unknown" in iter(program.line, None), program.errors


def says_only_unknown(web):
    """Of a new stream. dlock-web has one thread, so it has sent all that follows at once when it answers a later request."""
    with Events(web) as stream:
        first = stream.next()[0]
        shown_leader(web)
        stream.connection.sock.settimeout(0.01)
        try:
            stream.next()
        except TimeoutError:
            return first == "unknown"
        return False


def shown_leader(web):
    """As the clients read it. None: unknown."""
    answer = web.ask("GET", "/v1/locks/leader?queue=0")
    lock = answer.json()
    if answer.status == 503 or lock["leader_age_ms"] is None or lock["leader_age_ms"] > 3000:
        return None
    return lock["holders"][0]["token"]


def test_no_follower_names_a_former_leader_while_its_node_is_frozen_or_down():
    with Cluster(settings=STEADY) as cluster:
        node, token = cluster.followers[0], take(cluster, "leader")
        cluster.wait_until_equal()
        with web_at(cluster, node) as web, Events(web) as stream, Program(cluster, FOLLOWER, nodes=[node]) as program:
            skip_to(stream, "anew")
            assert next_known(program) == str(token)
            for fault in frozen([node]), down(node):
                with fault:
                    former = token
                    give_back(cluster, former, "leader")
                    token = take(cluster, "leader")
                    assert shown_leader(web) is None
                    skip_to(stream, "unknown")
                    skip_to_unknown(program)
                assert next_known(program) == str(token)
                # A node that has restarted may have forgotten the changes.
                assert skip_to(stream, "anew") in ([("released", former), ("granted", token)], [])
                wait_until(lambda token=token: shown_leader(web) == token, "dlock-web names the new leader")


def test_a_node_that_is_cut_off_names_no_leader_even_to_a_new_follower():
    with Cluster(settings=STEADY) as cluster:
        node, token = cluster.followers[0], take(cluster, "leader")
        cluster.wait_until_equal()
        with web_at(cluster, node) as web, Events(web) as stream, Program(cluster, FOLLOWER, nodes=[node]) as program, contextlib.ExitStack() as exits:
            skip_to(stream, "anew")
            assert next_known(program) == str(token)
            with frozen([cluster.leader, cluster.followers[1]]):
                skip_to(stream, "unknown")
                skip_to_unknown(program)
                assert shown_leader(web) is None
                late_stream, late_program = exits.enter_context(Events(web)), exits.enter_context(Program(cluster, FOLLOWER, nodes=[node]))
                assert late_stream.next()[0] == "unknown"
                assert [late_program.line(), late_program.line()] == ["unknown", "unknown"], "the outage, and the held lock"
                assert says_only_unknown(web)
            for each in stream, late_stream:
                skip_to(each, "anew")
            assert next_known(program) == next_known(late_program) == str(token)


def test_a_stream_says_unknown_if_its_node_is_down_from_the_start():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as exits:
        with down(cluster.leader):
            stream = exits.enter_context(Events(web))
            assert stream.next()[0] == "unknown"
        assert stream.next()[0] == "anew"


def test_followers_leave_a_frozen_node_for_another_one():
    with Cluster(settings=STEADY) as cluster:
        nodes, token = [cluster.followers[0], cluster.leader], take(cluster, "leader")
        cluster.wait_until_equal()
        with web_at(cluster, *nodes) as web, Program(cluster, FOLLOWER, nodes=nodes) as program:
            assert next_known(program) == str(token)
            wait_until(lambda: shown_leader(web) == token, "dlock-web names the leader")
            with frozen(nodes[:1]):
                give_back(cluster, token, "leader")
                token = take(cluster, "leader")
                assert str(token) in iter(program.line, None)
                wait_until(lambda: shown_leader(web) == token, "dlock-web names the new leader")


def test_the_loops_of_the_python_manual_elect_one_leader_and_follow_it():
    candidate, follower = (each.text for each in examples("dlock-python", BACKGROUND) if each.heading == "ELECT A LEADER")
    candidate = candidate.replace("ttl=10", "ttl=600")
    with Cluster(followers=0, settings=STEADY) as cluster, Program(cluster, follower) as following, Program(cluster, candidate) as first:
        assert first.line() == "leading" and "10.0.0.5:8080" in iter(following.line, None)
        with Program(cluster, candidate.replace("10.0.0.5", "10.0.0.6")) as second:
            wait_until(lambda: waiters(cluster, "shop/leader"), "the second candidate waits")
            assert second.lines.empty()
            first.process.kill()
            assert second.line() == "leading" and "10.0.0.6:8080" in iter(following.line, None)
