"""A repeated reading of the problems costs no more with a busy log (ADD-ONS.md O37)."""

from commands import tool
from masses import acquire_many, add_services, searched_bytes
from nodes import Cluster

SERVICES = 20
# Their rows are several times the page cache of a search. So the node reads them from the file each time.
ENTRIES, ROW_BYTES = 6000, 600


def count_searched_bytes(cluster: Cluster, *words: str) -> int:
    before = searched_bytes(cluster.leader)
    status, out, error = tool(cluster, *words)
    assert status in (0, 1), (out, error)
    return searched_bytes(cluster.leader) - before


def test_new_processes_that_read_the_problems_search_each_entry_once() -> None:
    with Cluster(0) as cluster, cluster.leader.client() as client:
        add_services(cluster.leader, SERVICES)
        assert tool(cluster, "run", "--once-per", "1h", "job", "true")[0] == 0
        acquire_many(client, "long-name" * 20, ENTRIES)
        whole_log = ENTRIES * ROW_BYTES

        assert whole_log / 2 < count_searched_bytes(cluster, "status", "--problems") < 2 * whole_log
        for words in ("status", "--problems"), ("status",), ("jobs",), ("service",), ("history", "never-used"):
            assert count_searched_bytes(cluster, *words) < whole_log / 4, words
        acquire_many(client, "next-name" * 20, ENTRIES // 3)
        assert count_searched_bytes(cluster, "status", "--problems") < whole_log
