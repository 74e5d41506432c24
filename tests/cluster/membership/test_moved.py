"""A node that is linked with any member finds the leader, wherever that is."""
from asking import take
from commands import tool
from kinds import takes_long
from many import Many
from nodes import Cluster, Port, wait_until


def move(node, join, settings=""):
    """The node is stopped. It gets another address."""
    node.ports.append(Port())
    node.peer = f"127.0.0.1:{node.ports[-1].number}"
    node.configure([each.peer for each in join], settings)


def hide(node, join):
    """The node is stopped. Nobody can dial it from now on, as behind a firewall."""
    node.ports.append(Port())
    move(node, join, f"[peer]\nadvertise = 127.0.0.1:{node.ports[-1].number}\n")


def wait_for_leader(node, name=None):
    wait_until(lambda: (state := node.is_ready()) and name in (None, state["leader"]),
               lambda: f"{node.name} follows {name or 'a leader'}\n{node.log()[-1500:]}")


def test_a_node_that_was_off_while_the_leader_moved_hears_of_it_from_a_follower():
    with Cluster() as cluster:
        stays, late = cluster.followers
        late.stop()
        cluster.leader.stop()
        move(cluster.leader, [stays])
        cluster.leader.start()
        wait_until(lambda: tool(cluster, "transfer", "leader", server=stays.address)[0] == 0, "it leads again")
        wait_for_leader(late.start(), "leader")


@takes_long
def test_a_node_that_was_stopped_while_all_others_moved_is_found_also_after_their_restarts():
    with Cluster(followers=3) as cluster:
        *others, late = cluster.nodes
        late.stop()
        for node in others:
            node.stop()
            move(node, [other for other in others if other is not node])
            wait_for_leader(node.start())
            cluster.wait_until_equal()
        moved = {(node.peer,) for node in others}
        for node in others:
            wait_until(lambda node=node: moved <= set(node.sql("SELECT address FROM address")), "its base has them")
            node.kill()
            wait_for_leader(node.start())
        wait_for_leader(late.start())


@takes_long
def test_a_learner_that_finds_no_voter_asks_another_learner():
    with Many(3, voters=1) as cluster:
        stays, late = cluster.followers
        late.stop()
        cluster.leader.stop()
        move(cluster.leader, [stays], cluster.settings)
        cluster.leader.start()
        wait_for_leader(late.start(), "leader")


@takes_long
def test_voters_that_all_moved_at_once_find_each_other_through_one_that_cannot_lead():
    with Cluster(followers=4) as cluster:
        centre = cluster.followers[0]
        centre.kill()
        take(cluster, "a")
        cluster.wait_until_equal()
        for node in cluster.nodes:
            node.kill()
        move(centre, [cluster.leader])
        for node in cluster.nodes:
            if node is not centre:
                move(node, [centre])
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            wait_for_leader(node)


@takes_long
def test_a_node_that_nobody_can_dial_finds_a_leader_that_it_has_never_heard_of():
    with Cluster() as cluster:
        known, hidden = cluster.followers
        for node in hidden, cluster.leader:
            node.stop()
            hide(node, [known])
            node.start()
        wait_until(lambda: tool(cluster, "transfer", "leader", server=known.address)[0] == 0, "it leads again")
        wait_until(lambda: not hidden.is_ready(), "two nodes that nobody can dial have no link")
        new = cluster.add(3)
        new.configure([cluster.leader.peer])
        new.start()
        wait_until(lambda: tool(cluster, "transfer", new.name, server=known.address)[0] == 0, "the new node leads")
        wait_for_leader(hidden, new.name)
