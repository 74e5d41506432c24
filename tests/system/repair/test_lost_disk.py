"""The first host boots without the state of its node."""
from dlock import AT, LEADER, SOCKETS, ask, install, preempt, set_ini, wait_for_voters
from lab import wait_until

ADVICE = 'run "dlockctl invite leader" on a member, and "dlockctl join" here'


def test_the_first_host_makes_no_second_cluster_and_joins_as_its_journal_says(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    set_ini(a, "leader.ini", listen__peers=f"{a.address}:7402", cluster__bootstrap="now")
    settings = a.read("/etc/dlock/leader.ini")
    a.run(f"systemctl daemon-reload && systemctl enable --now {LEADER}")
    wait_for_voters(a, AT[LEADER], 1)
    # The node of the second host keeps its database in a directory that does not exist yet.
    set_ini(b, "follower.ini", node__directory="/srv/dlock/node-%i")
    for host in (b, c):
        host.run(["dlockctl", "join", a.address, a.out("dlockctl invite --quiet")])
    assert b.ok("test -s /srv/dlock/node-1/dlock.db") and a.read("/etc/dlock/leader.ini") == settings
    token = preempt(b, "job", client="owner")

    a.run(["systemctl", "stop", *SOCKETS[LEADER], LEADER])  # so the others do not dial it
    a.run("rm -r /var/lib/dlock")
    a.reboot()
    wait_until(lambda: any(ADVICE in line for line in a.messages(LEADER)), "the journal to ask for an invite")
    assert sum("created a new cluster" in line for line in a.messages(LEADER)) <= 1
    assert ask(a, "status")[1]["role"] == "joining"

    a.run(["dlockctl", "join", b.address, b.out("dlockctl invite --quiet leader")], bound=120)
    a.reboot()
    wait_for_voters(a, AT[LEADER], 3)
    assert ask(a, "check", "job")[1]["token"] == token
    a.run("dpkg --purge dlock-server dlockctl", bound=120)
    assert not a.ok("test -e /etc/dlock")
