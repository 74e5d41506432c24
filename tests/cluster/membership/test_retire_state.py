"""A node that is ended takes only its own files with it, wherever its settings have put them."""
import shutil

from kinds import needs_root
from machines import Machines
from nodes import Cluster
from rescues import one_host, recover
from sites import make_directory


def end_own_cluster(host, directory):
    host.lead(is_trial=True, more=f"[node]\ndirectory = {directory}\n")
    host.systemctl("stop", "dlock-leader")


@needs_root
def test_join_leaves_other_files_in_the_directory_of_an_old_node():
    with Machines(2) as (a, b):
        a.lead()
        shared = make_directory(b.top / "shared")
        (shared / "not-ours").touch()
        end_own_cluster(b, shared)
        b.tool(*a.invite())
        assert (shared / "not-ours").exists() and not (shared / "dlock.db").exists()
        assert len(list(shared.glob("before-join-*/dlock.db"))) == 1


@needs_root
def test_join_does_not_move_the_new_node_away_with_an_old_one():
    for old, new in (("nodes", "nodes/new"), ("nodes/", "new")):
        with Machines(2) as (a, b):
            a.lead()
            make_directory(b.top / "nodes")
            end_own_cluster(b, f"{b.top}/{old}")
            (b.config / "follower.ini").write_text(f"[node]\ndirectory = {b.top}/{new}\n")
            b.tool(*a.invite(), "--timeout", "30s")
            a.wait_for_voters("leader", "follower-1")
            assert (b.top / new / "dlock.db").exists() and not (b.top / old / "dlock.db").exists()


def test_recover_does_not_move_the_rescued_node_away_with_an_old_one():
    for name in ("", "link"):
        with Cluster(followers=1) as cluster:
            leader, survivor = cluster.nodes
            for node in cluster.nodes:
                node.kill()
            options, _ = one_host(cluster)
            settings = survivor.config / "leader.ini"
            settings.write_text(f"[node]\ndirectory = {cluster.directory / name}{'/' * bool(name)}\n")
            if name:
                (cluster.directory / name).symlink_to(survivor.data)
            else:
                shutil.copytree(leader.data, cluster.directory, dirs_exist_ok=True)
            status, out, error = recover(survivor, "--accept-loss", **options)
            assert (status, error) == (0, "") and (survivor.data / "dlock.db").exists(), (out, error)
            assert not (cluster.directory / "dlock.db").exists()
