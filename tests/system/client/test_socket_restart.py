"""The commands that close a daemon's sockets and open them again also work on a busy host.

Each child of systemd has a copy of all listening sockets until it first runs. Meanwhile, their ports cannot be opened again.
"""
import layer
from dlock import debs, one_host

# systemd and its children share one processor, and systemd runs first. So they wait as on a busy host.
MAKE_CHILDREN_WAIT = """
taskset -cp "$(taskset -cp 1 | grep -o '[0-9]*$')" 1
renice -n -20 -p 1
chrt --reset-on-fork --other -p 0 1
"""
RESTARTS = {
    "dlock-web.service": "systemctl restart dlock-web.socket",
    "dlock-redis.service": "systemctl restart dlock-redis.socket",
    "dlock-leader.service": "systemctl stop dlock-leader.socket dlock-leader-peer.socket dlock-leader.service"
                            " && systemctl start dlock-leader",
    "dlock-follower@1.service": "systemctl stop dlock-follower@1.socket dlock-follower-peer@1.socket dlock-follower@1.service"
                                " && systemctl start dlock-follower@1",
}


@layer.needs("redis")
def test_sockets_open_again_on_a_busy_host(labs):
    a = one_host(labs)
    a.install_debs(debs(names=["dlock-web", "dlock-redis"]))
    a.run(["systemctl", "start", *RESTARTS])
    a.run(["sh", "-ec", MAKE_CHILDREN_WAIT])
    for service, restart in RESTARTS.items():
        for _ in range(10):
            a.run(["systemctl", "reset-failed"])  # also resets the limit of starts
            a.run(restart)
            a.run(["systemctl", "start", service])
    assert "already in use" not in a.out("journalctl --sync && journalctl -o cat _PID=1")
