"""Codes: which hosts get into a cluster with one, and which don't."""
import contextlib
import json
import os
import time

from commands import tool
from hosts import Hosts
from kinds import needs_root, takes_long
from network import CLIENTS, address
from nodes import BUILD, PATIENCE, wait_until
from stranger import COPY, UNKNOWN_CODE, USED, Impostor, Key, Link, enter, identity_of, secret_of


def closed(**options):
    """A leader alone on its host, which lets nobody in without an invite."""
    return Hosts(followers=0, is_open=False, **options)


@contextlib.contextmanager
def three_voters(spare):
    """They have joined with codes. spare: hosts without a node."""
    with closed(spare=2 + spare) as cluster:
        for _ in range(2):
            cluster.grow()
        cluster.wait_for_voters(3)
        yield cluster


def assert_refused(cluster, number, code, why):
    node, error = cluster.joined(number, address(cluster.leader.number), code)
    assert node is None and error.count("\n") == 1 and why in error, error


@needs_root
def test_hosts_join_with_one_code_until_it_is_used_up():
    with closed(spare=3) as cluster:
        code = cluster.invite("--uses", "2")
        member = address(cluster.leader.number)
        for number, typed in ((2, code), (3, code.lower().replace("-", " "))):
            node, error = cluster.joined(number, member, typed)
            assert node, error
            cluster.nodes.append(node.start())
        cluster.wait_for_voters(3)
        cluster.wait_until_encrypted()
        assert_refused(cluster, 4, code, f'follower-2 ({address(3)}) has already used this code; run "dlockctl invite" on a member for a new one\n')
        again, _ = cluster.joined(2, member, code)
        assert again.name == "follower-1" and cluster.leader.status()["members"] == 3, "a host that joins twice joins once"

        # Somebody who heard of the code and of a member.
        def replay(key, **more):
            return enter(cluster.leader.peer, key, secret_of(code), **more)
        own, member_key = Key(cluster.directory), Key(cluster.directory, cluster.nodes[1].data / "node.key")
        incarnation = identity_of(cluster.nodes[1])[2]
        assert cluster.outside(lambda: replay(own)) == USED
        assert cluster.outside(lambda: replay(own, incarnation=incarnation)) == COPY
        assert cluster.outside(lambda: replay(member_key)) == COPY
        for why in "its code is used up", "it has the key or the database of a member":
            assert f"refused a new node from {address(CLIENTS)}: {why}" in cluster.leader.log(), cluster.leader.log()
        assert cluster.leader.status()["members"] == 3


@needs_root
def test_a_code_that_is_mistyped_or_expired_is_refused():
    with closed(spare=1) as cluster:
        code = cluster.invite("--for", "1s")
        other = "1" if code[-1] != "1" else "2"
        assert_refused(cluster, 2, code[:-1] + other, "the code is mistyped")
        time.sleep(2)  # the time that is tested, not a wait
        assert_refused(cluster, 2, code, 'the code has expired; run "dlockctl invite"')
        assert cluster.leader.status()["members"] == 1


@needs_root
def test_a_code_that_nobody_used_can_be_found_and_cancelled():
    with closed(spare=2) as cluster:
        cluster.grow()
        follower = cluster.nodes[1]
        codes = [cluster.invite("--for", "1d", *options) for options in [("--guest",), ("--uses", "3")] + 14 * [()]]
        status, _, error = tool(cluster, "invite", server=cluster.leader.address)
        assert status == 2 and "16 codes are open" in error and "--cancel" in error, (status, error)

        def listed():
            status, out, error = tool(cluster, "--json", "invite", "--list", server=follower.address)
            assert status == 0 and not any(code in out for code in codes), error
            return [json.loads(line) for line in out.splitlines()]
        wait_until(lambda: len(listed()) == 16, lambda: f"a follower knows all of them: {listed()}")
        guest, *others = listed()
        assert (guest["role"], guest["uses"], others[0]["uses"]) == ("guest", 1, 3) and guest["user"].startswith("uid:0@"), listed()
        status, out, error = tool(cluster, "invite", "--cancel", guest["id"], server=follower.address)
        assert status == 0, (out, error)
        assert_refused(cluster, 3, codes[0], "the cluster does not know this code")
        status, _, error = tool(cluster, "invite", "--cancel", guest["id"], server=follower.address)
        assert status == 2 and "no open code has this id" in error, error
        for _ in range(2):
            assert tool(cluster, "invite", "--cancel", "all", server=cluster.leader.address)[0] == 0
        wait_until(lambda: not listed(), "no code is left")
        _, history, _ = tool(cluster, "history", server=cluster.leader.address)
        assert f"cancelled the invite {guest['id']}" in history and "cancelled all invites" in history, history


@needs_root
def test_a_host_joins_through_a_follower_while_the_leader_dies():
    with three_voters(spare=1) as cluster:
        leader, follower = cluster.nodes[:2]
        code = cluster.invite(node=follower)
        joining = cluster.join(4, address(follower.number), code)
        leader.kill()
        out, error = joining.communicate(timeout=2 * PATIENCE)
        assert joining.returncode == 0 and "name=follower-3" in out, error
        leader.start()
        node, _ = cluster.joined(4, address(follower.number), code)
        cluster.nodes.append(node.start())
        cluster.wait_for_voters(4)
        cluster.wait_until_encrypted()


@needs_root
def test_who_guesses_codes_neither_fills_the_journal_nor_asks_faster_than_it_is_answered():
    with closed() as cluster:
        leader, key = cluster.leader, Key(cluster.directory)
        said, begin = len(leader.log()), time.monotonic()

        def guess():
            with Link(leader.peer, key) as link:
                assert link.enter(key, os.urandom(10)) == UNKNOWN_CODE
                for _ in range(100):
                    assert link.ask(key, os.urandom(10)) == UNKNOWN_CODE
                with contextlib.suppress(OSError):  # it is cut off
                    link.socket.sendall(link.request(key, os.urandom(10)) * 1000)
                    while link.socket.recv(65536):
                        pass
        cluster.outside(guess)
        lines = leader.log()[said:].strip().splitlines()
        assert len(lines) <= 12 * (1 + (time.monotonic() - begin) // 60), lines[:20]


def join_through_another(key, why, **more):
    """Somebody else answers at the address that the new host was told."""
    with closed(spare=2) as cluster:
        code = cluster.invite()
        with Impostor(cluster.network, 2, key and Key(cluster.directory), **more) as impostor:
            node, error = cluster.joined(3, address(2), code)
            assert node is None and why in error and impostor.met and secret_of(code) not in impostor.heard, error
        assert cluster.joined(3, address(1), code)[0], "the code is as good as before"


@needs_root
def test_a_man_in_the_middle_does_not_get_the_secret():
    join_through_another(True, "is not the node that made this code")


@needs_root
def test_a_relay_that_removes_the_encryption_does_not_get_the_secret():
    join_through_another(False, "it does not answer with TLS", answer=b"\x30\0\0\0\2" + bytes(47))


@needs_root
def test_a_node_that_lost_its_key_or_its_disk_is_replaced_by_name():
    with three_voters(spare=1) as cluster:
        leader, follower = cluster.nodes[:2]
        status, _, error = tool(cluster, "invite", "leader", server=follower.address)
        assert status == 2 and "connected" in error, (status, error)
        leader.kill()
        wait_until(lambda: follower.status()["leader"] not in ("", "leader"), "another node leads")
        code = cluster.invite("leader", node=follower)
        node, error = cluster.joined(4, address(follower.number), code)
        assert node and node.name == "leader", error
        cluster.nodes[0] = cluster.leader = node.start()
        cluster.wait_for_voters(3)
        cluster.wait_until_encrypted()
        assert node.status()["members"] == 3


@needs_root
def test_clocks_do_not_matter():
    def in_year(year):
        seconds = int((year - 2026) * 365.25 * 86400)
        return {"LD_PRELOAD": str(BUILD / "tests/wall_clock.so"), "WALL_CLOCK": str(seconds), "ASAN_OPTIONS": "verify_asan_link_order=0"}
    with closed(spare=2) as cluster:
        leader = cluster.leader
        leader.stop()
        leader.environment |= in_year(1980)
        leader.bring_up()
        joining = cluster.join(2, address(leader.number), cluster.invite(), "env", *(f"{name}={value}" for name, value in in_year(2090).items()))
        error = joining.communicate(timeout=2 * PATIENCE)[1]
        assert joining.returncode == 0, error
        cluster.grow()
        follower = cluster.nodes[1]
        follower.stop()
        # It was off for years, as far as it knows.
        follower.environment |= in_year(2036)
        follower.start()
        wait_until(lambda: follower.is_ready() and cluster.links(follower)["leader"] == "encrypted", "it is back")


def replace(cluster, nodes):
    """Two nodes by two new ones, which are returned."""
    new = [cluster.grow(member=nodes[0]) for _ in nodes]
    for node in nodes:
        wait_until(lambda: new[0].status()["voters"] >= 4, "the new nodes vote")
        status, _, error = tool(cluster, "remove", node.name, server=new[0].address)
        assert status == 0, error
        node.kill()
    return new


@takes_long
def test_a_node_that_returns_after_all_others_were_replaced_twice_says_how_to_join_again():
    with three_voters(spare=5) as cluster:
        *others, old = cluster.nodes
        old.kill()
        # It links to the first new ones, because it knows who let them in.
        new = replace(cluster, replace(cluster, others))
        old.start()
        wait_until(lambda: 'run "dlockctl invite follower-2"' in old.log(), lambda: f"it says what to do\n{old.log()}")
        old.kill()
        back, error = cluster.joined(old.number, address(new[0].number), cluster.invite("follower-2", node=new[0]))
        assert back and back.name == "follower-2", error
        cluster.nodes = [*new, back.start()]
        cluster.wait_for_voters(3)
