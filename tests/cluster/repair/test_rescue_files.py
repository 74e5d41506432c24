"""The files of a rescue: backups that were damaged, a recovery that is undone, and the nodes that it replaces."""
import os
import random
import re
import shutil
import subprocess

from nodes import ROOT, Cluster, edit, empty, picture
from rescues import assert_said, backup, held_by, one_host, only_a_backup, recover, restore, sql, take_locks

CHECKSUM_BYTES = 94


def test_a_backup_with_a_flipped_bit_or_without_its_end_is_refused():
    with only_a_backup("job") as (leader, file):
        whole = file.read_bytes()
        # The page size, the change counters, the number of pages, a holder, the checksum, and anywhere.
        places = [16, 27, 31, 95, whole.index(b"uid:") + 4, *range(len(whole) - CHECKSUM_BYTES, len(whole), 10),
                  *random.Random(1).sample(range(100, len(whole)), 20)]
        damaged = [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1:] for at in places]
        for content in (*damaged, whole[:-1], whole[:-4096], whole + b"\n"):
            file.write_bytes(content)
            assert_said(restore(leader, file, "--accept-loss"), 1, f"{file} is damaged", "checksum")
            assert picture(leader.data) == {}
        file.write_bytes(whole)
        assert "Checksum: right" in restore(leader, file, "--accept-loss")[1]
        assert (leader.data / "dlock.db").stat().st_size % 4096 == 0


def test_restore_says_if_no_checksum_protects_a_backup():
    with only_a_backup("job") as (leader, file):
        assert sql(file, "PRAGMA integrity_check") == [("ok",)]
        edit(file, "UPDATE meta SET term = term + 1")
        assert "Checksum: not compared: somebody changed" in restore(leader, file)[1]
        os.truncate(file, file.stat().st_size - CHECKSUM_BYTES)
        status, out, _ = restore(leader, file, "--accept-loss")
        assert status == 0 and "Checksum: none" in out, out


def undo_of_the_manual(directory):
    text = (ROOT / "packaging/man/dlock-operations.7.md").read_text(encoding="utf-8")
    text = text.partition("### Undo a recovery")[2]
    commands = re.search(r"```sh\n(.*?)```", text, re.S)[1].replace("/var/lib/dlock/follower-1", str(directory))
    return [line for line in commands.splitlines() if not line.startswith("systemctl")]


def test_the_kept_database_is_refused_beside_the_new_wal_and_comes_back_as_the_manual_says():
    with Cluster() as cluster:
        leader, survivor, _ = cluster.nodes
        tokens = take_locks(leader, "old")
        cluster.wait_until_equal()
        cluster.kill()
        assert recover(survivor, "--accept-loss")[0] == 0
        survivor.bring_up()
        take_locks(survivor, "new")
        survivor.kill()
        rename, delete, _ = undo_of_the_manual(survivor.data)
        subprocess.run(rename, shell=True, check=True)
        before = picture(survivor.data)
        assert "delete the -wal" in survivor.refusal() and picture(survivor.data) == before
        subprocess.run(delete, shell=True, check=True)
        for node in cluster.nodes:
            node.start()
        cluster.wait_for_voters(3)
        cluster.wait_until_equal()
        assert survivor.status()["cluster"] == leader.status()["cluster"] and set(held_by(survivor)) == set(tokens)


def test_recover_ends_the_other_nodes_of_its_cluster_on_this_host_and_no_others():
    with Cluster() as cluster, Cluster(followers=0) as stranger:
        leader, survivor, other = cluster.nodes
        for node in (*cluster.nodes, stranger.leader):
            node.kill()
        shutil.copytree(stranger.leader.data, cluster.directory / "follower-3")
        options, calls = one_host(cluster)
        status, out, _ = recover(survivor, **options)
        assert re.findall(r"Ends: +(\S+),", out) == ["dlock-leader", "dlock-follower@2"], out
        assert status == 2 and not calls.exists()
        status, out, error = recover(survivor, "--accept-loss", **options)
        assert (status, error) == (0, "") and "Beware:   dlock-follower@3 belongs to yet another" in out, (out, error)
        assert calls.read_text().splitlines() == [
            "disable --now dlock-leader.socket dlock-leader-peer.socket dlock-leader.service",
            "disable --now dlock-follower@2.socket dlock-follower-peer@2.socket dlock-follower@2.service"]
        for node in (leader, other):
            (kept,) = cluster.directory.glob(f"{node.name}.before-recover-*")
            assert not node.data.exists() and (kept / "dlock.db").exists() and str(kept) in out


def test_restore_disables_a_leader_that_lost_its_directory_and_says_what_it_could_not_disable():
    for fails in (False, True):
        with Cluster(followers=1) as cluster:
            leader, follower = cluster.nodes
            file = backup(cluster, "backup")
            cluster.kill()
            empty(follower)
            if not fails:
                shutil.rmtree(leader.data)
            options, calls = one_host(cluster, int(fails))
            status, out, error = restore(follower, file, "--accept-loss", **options)
            assert status == 0 and "systemctl enable --now dlock-follower@1" in out, (out, error)
            assert calls.read_text().splitlines()[-1].startswith("disable --now dlock-leader.socket")
            assert ('run "systemctl disable --now dlock-leader.socket' in error) == fails == leader.data.exists(), error
