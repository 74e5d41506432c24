"""A node that has just started looks for its leader before it answers."""
from commands import tool
from nodes import Cluster


def test_the_first_answer_after_a_start_names_the_leader_if_there_is_one():
    with Cluster() as cluster:
        for node in cluster.nodes:
            node.stop()
            node.launch()
            while not (status := node.answers()):
                pass  # A pause would hide the first milliseconds.
            assert status["leader"], status
            cluster.wait_for_voters(3)
        cluster.kill()
        cluster.nodes[-1].start()
        assert tool(cluster, "status", "--check")[0] == 1
