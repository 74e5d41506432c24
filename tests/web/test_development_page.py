"""The dashboard of a node of "dlockd --dev"."""
from browser import Browser
from dev_nodes import Programmer
from kinds import needs_browser
from nodes import Cluster
from serving import Web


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
