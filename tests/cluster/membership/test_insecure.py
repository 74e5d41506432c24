"""The values of allow_insecure, with a client and a node on other hosts."""
import wire
from hosts import Hosts, on_host
from kinds import takes_long

WARNING = "with allow_insecure = yes, any machine"


@takes_long
def test_clients_opens_the_port_for_clients_and_admits_no_node_without_a_code():
    cluster = Hosts(followers=0, spare=1)
    leader = cluster.leader
    leader.listen = "allow_insecure = clients\n"
    leader.configure([])

    def status():
        with wire.Connection(leader.tcp) as client:
            return client.status()
    with cluster:
        stranger = cluster.add(1).start()
        stranger.wait_for_words("dlockctl invite")
        assert on_host(cluster.network, stranger.number, status)["members"] == 1
        assert WARNING in stranger.log() and WARNING not in leader.log()

        leader.stop()
        leader.listen = "allow_insecure = yes\n"
        leader.configure([])
        leader.bring_up()
        stranger.kill()
        stranger.bring_up()
        assert leader.status()["members"] == 2 and leader.log().count(WARNING) == 1
