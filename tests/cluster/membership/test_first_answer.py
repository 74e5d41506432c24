"""A node that has just started looks for its leader before it answers."""
from commands import tool
from nodes import Cluster


def first_status(node):
    node.launch()
    while not (status := node.answers()):
        pass  # A pause would hide the first milliseconds.
    return status


def test_the_first_answer_after_a_start_names_the_leader_if_there_is_one():
    with Cluster() as cluster:
        for node in cluster.nodes:
            node.stop()
            status = first_status(node)
            assert status["leader"], status
            cluster.wait_for_voters(3)
        cluster.kill()
        cluster.nodes[-1].start()
        assert tool(cluster, "status", "--check")[0] == 1


def test_the_first_answer_of_a_new_node_names_the_leader():
    """It hears the leader before its log has the leader's name."""
    with Cluster(followers=0) as cluster:
        for number in range(1, 9):
            status = first_status(cluster.add(number))
            assert status["leader"], status
