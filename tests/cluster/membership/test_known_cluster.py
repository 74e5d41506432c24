"""A user remembers the cluster of each address."""
import uuid

from commands import tool
from nodes import Cluster, empty


def replace(cluster):
    cluster.leader.kill()
    empty(cluster.leader)
    cluster.leader.bring_up()


def assert_refused(cluster, words, **options):
    status, _, error = tool(cluster, "preempt", "x", **options)
    assert status == 4 and words in error and error.count("forget-cluster") == error.count("\n") == 1, (status, error)


def test_two_clusters_serve_one_user_but_not_in_one_list():
    with Cluster(followers=0) as one, Cluster(followers=0) as two:
        both = f"{two.leader.address},{one.leader.address}"
        assert tool(one, "preempt", "x")[0] == 0
        assert tool(one, "check", "x", server=both)[0] == 0
        assert tool(one, "check", "x", server=two.leader.address)[0] == 1
        assert tool(one, "check", "x")[0] == 0
        assert_refused(one, "different clusters", server=both)


def test_a_new_cluster_at_a_known_address_is_refused_until_the_user_or_root_decides():
    with Cluster(followers=0) as cluster:
        host = {"DLOCK_CONFIG_DIR": str(cluster.directory)}
        assert tool(cluster, "status", **host)[0] == 0
        replace(cluster)
        assert_refused(cluster, "belongs to cluster", server=f"{cluster.leader.tcp},{cluster.leader.address}", **host)
        for slash in ("//", "/./"):
            assert_refused(cluster, "belongs to cluster", server=cluster.leader.address.replace("/", slash), **host)
        (cluster.directory / "generation").write_text(f"{uuid.uuid4()}\n")
        assert tool(cluster, "status", **host)[0] == 0
        replace(cluster)
        assert_refused(cluster, "belongs to cluster", **host)
        assert "is forgotten" in tool(cluster, "forget-cluster", server="local")[1]
        assert tool(cluster, "status", **host)[0] == 0


def test_the_cluster_that_an_older_version_remembered_is_expected_until_it_has_answered():
    with Cluster(followers=0) as one, Cluster(followers=0) as two:
        assert tool(one, "status")[0] == 0
        (file,) = one.directory.rglob("cluster-*@*")
        file.rename(file.with_name(file.name.partition("@")[0]))
        assert_refused(one, "belongs to cluster", server=two.leader.address)
        assert tool(one, "status")[0] == 0
        assert tool(one, "status", server=two.leader.address)[0] == 0
