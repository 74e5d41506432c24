"""Short stalls cost no term, so they do not keep the lease of a dead holder alive (SAFETY.md E11)."""
import time

import wire
from kinds import needs_idle_machine
from nodes import Cluster, go_on, pause

LEASE_S, STALL_S, PERIOD_S = 10, 1.3, 7


@needs_idle_machine
def test_the_lease_of_a_dead_holder_ends_although_the_followers_stall_again_and_again() -> None:
    with Cluster() as cluster, cluster.leader.client("dead") as dead, cluster.leader.client("next") as successor:
        assert dead.preempt("work", ttl_ms=1000 * LEASE_S).outcome == wire.YES
        for _ in range(2):
            pause(cluster.followers)
            time.sleep(STALL_S)
            go_on(cluster.followers)
            time.sleep(PERIOD_S - STALL_S)
        assert successor.preempt("work").outcome == wire.YES
        assert cluster.leader.status()["term"] == 1
