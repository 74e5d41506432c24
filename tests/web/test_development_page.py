"""The dashboard of a node of "dlockd --dev"."""
from browser import Browser
from dev_nodes import Programmer, stop
from kinds import needs_browser
from nodes import Cluster
from serving import Events, Web


@needs_browser
def test_only_a_node_for_development_has_the_warning() -> None:
    with Cluster(followers=0) as cluster, Programmer() as ann, Browser() as page:
        ann.start_node()
        for server, is_for_development in ((ann.variables["DLOCK_SERVER"], True), (cluster.leader.address, False)):
            web = Web(cluster)
            web.environment["DLOCK_SERVER"] = server
            with web:
                assert web.get("/v1/nodes")["development"] == is_for_development
                page.open(f"http://127.0.0.1:{web.port}/")
                page.wait_for("#nodes", "leads")
                assert ("For development only" in page.run("document.body.innerText")) == is_for_development


@needs_browser
def test_the_first_locks_of_a_new_or_restarted_container_are_shown() -> None:
    with Cluster(followers=0) as cluster, Programmer() as ann, Browser() as page:
        for lock in "hello", "restarted":
            node = ann.start_node("--tokens-above=17000000000000", ann.tmp)
            web = Web(cluster)
            web.environment["DLOCK_SERVER"] = ann.variables["DLOCK_SERVER"]
            with web:
                web.take(lock)
                page.open(f"http://127.0.0.1:{web.port}/")
                page.wait_for("#changes-list", lock)
                # Another reader keeps the watch open, so the next page gets its changes from dlock-web's memory.
                with Events(web) as events:
                    assert events.next()[0] == "anew"
                    page.open(f"http://127.0.0.1:{web.port}/?second")
                    page.wait_for("#changes-list", lock)
            stop(node)
