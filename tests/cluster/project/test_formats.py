"""What released versions wrote is read, and their programs are served: see tests/formats/README.md."""
import gzip
import json
import shutil
import struct
import subprocess
import tarfile
import time

import wire
from commands import tool
from days import own_clock
from nodes import BUILD, PATIENCE, ROOT, Cluster, empty, wait_until
from rescues import RAISE, restore, take_locks
from stranger import openssl

FORMATS = sorted(path for path in (ROOT / "tests/formats").iterdir() if path.name.isdigit())
# What changes with time, or with the node that answers.
MOVES = {"held_ms", "waiting_ms", "expires_ms", "free_in_ms", "once_per_free_in_ms", "index", "leader_age_ms"}


def lines(text):
    return [json.loads(line) for line in text.splitlines()]


def holds(new, old, moves):
    """The new value has all that the old one had. Names that were added do not count."""
    if isinstance(old, dict):
        return all(name in new and (name in moves or holds(new[name], value, moves)) for name, value in old.items())
    if isinstance(old, list):
        return len(new) == len(old) and all(holds(*pair, moves) for pair in zip(new, old))
    return new == old


def check(cluster, node, directory, command, *arguments, moves=MOVES):
    """dlockctl tells the same as then. Entries that were added to the history do not count."""
    old = lines((directory / f"{command}.jsonl").read_text())
    if command == "show":
        new = [lines(tool(cluster, "--json", command, lock["lock"], server=node.address)[1])[0] for lock in old]
    else:
        new = lines(tool(cluster, "--json", command, *arguments, server=node.address)[1])
    assert len(new) == len(old) or command == "history", (node.name, command, len(new), len(old))
    for each in zip(new, old):
        assert holds(*each, moves), (node.name, command, each)


def cluster_of(directory):
    """On copies of the databases there, and not started yet."""
    cluster = Cluster(followers=1)
    for node in cluster.nodes:
        with tarfile.open(directory / f"{node.name}.tar.gz") as archive:
            archive.extractall(node.data)
    return cluster


def keys_and_invites(node):
    """Of the newest configuration: the keys by member, the uses that are left by secret, and the revoked keys. All keys and secrets are digests."""
    body = node.sql("SELECT body FROM log WHERE kind = 'configuration' ORDER BY idx DESC LIMIT 1")[0][0]
    keys, invites, at = {}, {}, 5
    for _ in range(struct.unpack_from("<H", body, 3)[0]):
        flags, end = body[at + 25], at + 27 + body[at + 26]
        keys[body[at + 27 : end].decode()] = body[end : end + 32] if flags & 8 else None
        at = end + (32 if flags & 8 else 0) + (16 if flags & 32 else 0)  # and how it joined
        at += 13 + body[at + 12] if flags & 128 else 0  # the names of its users
    count, at = body[at], at + 1
    for _ in range(count):
        invites[body[at : at + 32]] = struct.unpack_from("<H", body, at + 40)[0]
        at += 44 + body[at + 43]
        at += 1 + body[at]
    revoked, count, at = [], body[at], at + 1
    for _ in range(count):
        revoked.append(body[at : at + 32])
        at += 32
        if struct.unpack_from("<H", body, 1)[0] >= 4:  # how it joined, the names of its users, and its own
            at += 29 + body[at + 28]
            at += 1 + body[at]
    return keys, invites, revoked


def test_nodes_that_have_a_copy_of_one_key_at_the_upgrade_say_what_to_do():
    cluster = cluster_of(ROOT / "tests/formats/1")
    first, second = [node.data / "node.key" for node in cluster.nodes]
    openssl("genpkey", "-algorithm", "ed25519", "-out", first)
    shutil.copyfile(first, second)
    with cluster:
        def keys():
            return keys_and_invites(cluster.leader)[0]

        def told():
            return [node for node in cluster.nodes if "has the same key as this node" in node.log()]
        wait_until(told, lambda: "one of them says so\n" + "\n".join(node.log() for node in cluster.nodes))
        node, = told()
        assert keys()[node.name] is None and f"remove {node.data}/node.key" in node.log(), node.log()
        node.stop()
        (node.data / "node.key").unlink()
        node.start()
        wait_until(lambda: len(set(keys().values()) - {None}) == 2, lambda: f"the cluster knows both keys: {keys()}")


def test_databases_of_released_formats_are_opened_and_tell_the_same():
    assert FORMATS
    for directory in FORMATS:
        with cluster_of(directory) as cluster:
            for node in cluster.nodes:
                check(cluster, node, directory, "list")
                check(cluster, node, directory, "show")
                check(cluster, node, directory, "history", moves={"granted"})  # a node remembers these since its start
            last = max(entry["index"] for entry in lines((directory / "history.jsonl").read_text()))
            assert take_locks(cluster.leader, "new", client="newcomer")["new"] > last


def test_keys_invites_and_revoked_keys_are_kept_when_the_members_change():
    with cluster_of(ROOT / "tests/formats/2") as cluster:
        keys, invites, revoked = keys_and_invites(cluster.leader)
        assert set(keys) == {"leader", "follower-1", "follower-2"} and all(keys.values()) and sorted(invites.values()) == [0, 1, 1, 3] and len(revoked) == 1
        with cluster.leader.client("operator") as operator:
            assert operator.remove("follower-2").outcome == wire.YES
        for node in cluster.nodes:
            wait_until(lambda node=node: "follower-2" not in keys_and_invites(node)[0], f"{node.name} knows that follower-2 is gone")
            assert keys_and_invites(node) == ({name: keys[name] for name in ("leader", "follower-1")}, invites, [*revoked, keys["follower-2"]])


def cluster_back_then(directory):
    """Nodes forget a job after 400 days. So their clocks show the time of the last entry."""
    cluster = cluster_of(directory)
    then = lines((directory / "history.jsonl").read_text())[-1]["wall_ms"] // 1000
    for node in cluster.nodes:
        node.environment.update(own_clock(then - int(time.time())))
    return cluster


def test_schedules_rules_and_fixed_leases_of_format_3_go_on():
    with cluster_back_then(ROOT / "tests/formats/3") as cluster:
        jobs = {job["job"]: (job.get("schedule"), job["result"]) for job in lines(tool(cluster, "--json", "jobs")[1])}
        assert jobs == {"migrate": (None, "ok"), "weekdays": ("30 2 * * mon-fri", "failed"), "yearly": ("@yearly", "ok")}, jobs
        assert [rule["locks"] for rule in lines(tool(cluster, "--json", "allow")[1])] == ["*", "fixed/"]
        left_ms = lines(tool(cluster, "--json", "show", "fixed/extended")[1])[0]["expires_ms"]
        assert 29 < left_ms / 86400000 <= 30, left_ms


def test_hosts_pauses_stops_and_sums_of_format_4_go_on():
    with cluster_back_then(ROOT / "tests/formats/4") as cluster:
        def ask(node, *words):
            return lines(tool(cluster, "--json", *words, server=node.address)[1])

        for node in cluster.nodes:
            backup, signaled, untidy = ask(node, "jobs")
            hosts = [(host["host"], host["schedule"], host["zone"], host["timer"]) for host in backup["hosts"]]
            assert hosts == [("web1", "30 2 * * *", "UTC", True), ("web2", "0 4 * * *", "UTC-05:00/-04:00", True)], hosts
            assert backup["paused"] and signaled["signal"] == "SIGTERM", (backup, signaled)
            assert untidy["killed_processes"] and not untidy["paused"] and len(untidy["hosts"]) == 1, untidy
            (service,) = ask(node, "service")[0]["services"]
            assert (service["service"], service["stopped_by"]["reason"]) == ("app", "new disk"), service
            wait_until(lambda node=node: ask(node, "status")[0]["maps_equal_index"], "the nodes compare their maps")
            assert ask(node, "metrics")[0]["dlock_map_repairs_total"] == 0, node.log()


def test_backups_of_released_formats_become_a_new_cluster():
    for directory in FORMATS:
        with Cluster(followers=0) as cluster:
            leader, file = cluster.leader, cluster.directory / "backup.db"
            leader.stop()
            empty(leader)
            file.write_bytes(gzip.decompress((directory / "backup.db.gz").read_bytes()))
            done = restore(leader, file, "--accept-loss", "--grants-after=0")
            assert done[0] == 0, done
            leader.start()
            wait_until(leader.is_ready, "the new cluster leads")
            check(cluster, leader, directory, "list")
            assert take_locks(leader, "new", client="newcomer")["new"] > RAISE


def test_a_program_of_the_first_release_is_served_with_each_released_header():
    with Cluster(followers=1) as cluster:
        servers = ",".join(node.address for node in cluster.nodes)
        for header in "tree", *sorted(path.name for path in (ROOT / "tests/formats/headers").iterdir()):
            done = subprocess.run([BUILD / f"tests/client_{header}", servers], capture_output=True, text=True, timeout=10 * PATIENCE, check=False,
                                  env={"XDG_STATE_HOME": str(cluster.directory)})
            assert done.returncode == 0, done
