"""A node that cannot start names the real cause, and leaves a sound database alone (P15, P18)."""
import itertools
import os
import re
import shutil

import wire
from kinds import takes_long
from memory import is_sanitized
from nodes import BUILD, Cluster, wait_until

# If a thread lacks memory, pthread_create(3) returns EAGAIN.
CAUSES = {"memory": "(?i)memory|Resource temporarily unavailable", "descriptors": "Too many open files"}
WRONG_ADVICE = "damaged|replace|restore|remove|another node|check the disk|create the directory|make room"


def start_short_of(node, what, at):
    """What the node says if it ends. None: it had made fewer calls when it answered."""
    mark, said = node.directory / "short", len(node.log())
    mark.unlink(missing_ok=True)
    node.environment |= {"LD_PRELOAD": str(BUILD / "tests/shortage.so"), "SHORT_OF": what, "SHORT_AT": str(at), "SHORT_MARK": str(mark)}
    node.launch()
    wait_until(lambda: node.process.poll() is not None or node.status(), "the node answers or ends")
    has_ended = node.process.poll() is not None
    node.kill()
    words = node.log()[said:]
    assert not re.search(WRONG_ADVICE, words) and not list(node.data.glob("*damaged*")), (at, words)
    assert not has_ended or re.search(CAUSES[what], words), (at, node.process.returncode, words)
    if not mark.exists():
        return None
    return words if has_ended else ""


def sweep(what, calls):
    """Each start finds the same files, with changes in the WAL. Returns the different reasons for which the node has ended."""
    with Cluster(followers=0) as cluster:
        node, reasons = cluster.leader, set()
        with node.client() as client:
            token = client.preempt("db").token
        # A sanitizer has its own allocator, which the library must not replace.
        if is_sanitized(node):
            return None
        node.kill()
        sound = shutil.copytree(node.data, cluster.directory / "sound")
        for at in calls:
            reason = start_short_of(node, what, at)
            if reason is None:
                break
            reasons.add(reason)
            shutil.copytree(sound, node.data, dirs_exist_ok=True)
        node.environment = dict(os.environ)
        with node.bring_up().client() as client:
            assert client.check("db", consistent=True).token == token
        return reasons - {""}


def test_a_start_that_lacks_a_descriptor_says_so():
    reasons = sweep("descriptors", itertools.count(1))
    assert reasons is None or len(reasons) >= 5, reasons


def test_a_start_that_lacks_memory_says_so():
    assert sweep("memory", itertools.count(1, 397)) != set()


@takes_long
def test_a_start_says_so_whichever_allocation_fails():
    assert sweep("memory", itertools.count(1, int(os.environ.get("ALLOCATION_STEP", "7")))) != set()


def test_a_broken_key_is_refused_and_kept():
    with Cluster(followers=0) as cluster:
        node = cluster.leader
        node.stop()
        key = node.data / "node.key"
        sound = key.read_bytes()
        for broken in b"", b"no key\n", sound[:len(sound) // 2], sound.replace(b"PRIVATE", b"PUBLIC"):
            key.write_bytes(broken)
            assert f"{key} has no Ed25519 key in PEM: restore the file" in node.refusal() and key.read_bytes() == broken
        key.write_bytes(sound)
        with node.bring_up().client() as client:
            assert client.preempt("db").outcome == wire.YES
