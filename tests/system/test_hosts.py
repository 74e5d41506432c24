"""A leader and two followers on three hosts, that lose power and network."""
from dlock import AT, FOLLOWER_1, FOLLOWER_2, LEADER, UNKNOWN, UNREACHABLE, YES, ask, is_led, owner, preempt, three_hosts, wait_for_voters
from lab import wait_until

# Takes locks of its own one after the other and prints each with its token when it is told that it has it.
TAKE = """
n=0
while n=$((n + 1)) && answer=$(dlockctl --json --timeout 5s --client taker preempt "taken/$n" 2>/dev/null); do
        echo "$n $answer"
done
"""


def acknowledged(process):
    """lock: token, of what TAKE was told."""
    found = {}
    for line in process.stdout.read().splitlines():
        number, _, answer = line.partition(" ")
        if answer.endswith("}"):
            found[f"taken/{number}"] = int(answer.partition('"token":')[2].partition(",")[0])
    return found


def assert_kept(host, taken):
    for lock, token in taken.items():
        status, answer = ask(host, "check", lock)
        assert (status, answer["owner"], answer["token"]) == (YES, "taker", token), (lock, token, answer)


def test_nothing_acknowledged_is_lost_when_the_leader_loses_power(labs):
    _, (a, b, c) = three_hosts(labs)
    taker = b.start(["sh", "-c", TAKE])
    wait_until(lambda: ask(b, "check", "taken/30")[0] == YES, "some locks to be taken")
    a.power_cut()
    for host in (b, c):  # without one of them there is no majority, and the taker ends
        wait_until(lambda: (ask(host, "status")[1].get("leader") or "leader") != "leader", f"{host.name} to have another leader")
    c.power_cut()
    assert taker.wait(60) == 0
    taken = acknowledged(taker)
    assert len(taken) >= 29
    assert owner(b, "taken/1") == "taker"  # checks go on, changes wait
    assert ask(b, "preempt", "later", client="taker", timeout="2s")[0] in (UNKNOWN, UNREACHABLE)
    a.boot()
    c.boot()
    wait_for_voters(a, AT[LEADER], 3)
    for host in (a, b, c):
        wait_until(lambda: is_led(host), f"{host.name} to know the leader")
        assert_kept(host, taken)
    preempt(c, "after", client="taker")


def test_nothing_acknowledged_is_lost_when_all_hosts_lose_power(labs):
    lab, (a, b, c) = three_hosts(labs)
    takers = [b.start(["sh", "-c", TAKE]), c.start(["sh", "-c", TAKE.replace("taken/", "also/")])]
    wait_until(lambda: ask(b, "check", "taken/30")[0] == YES and ask(c, "check", "also/30")[0] == YES, "some locks to be taken")
    lab.each(type(a).power_cut)
    taken = {}
    for taker, prefix in zip(takers, ("taken/", "also/")):
        taker.wait(60)
        taken |= {lock.replace("taken/", prefix): token for lock, token in acknowledged(taker).items()}
    assert len(taken) >= 58
    lab.boot()
    for host, node in zip((a, b, c), (LEADER, FOLLOWER_1, FOLLOWER_2)):
        wait_for_voters(host, AT[node], 3)
    assert_kept(a, taken)
    assert_kept(c, {lock: taken[lock] for lock in list(taken)[:20]})


def test_a_follower_that_is_cut_off_says_how_old_its_answer_is_and_catches_up(labs):
    lab, (a, b, c) = three_hosts(labs)
    preempt(b, "old", client="owner")
    wait_until(lambda: owner(c, "old", server=AT[FOLLOWER_2]) == "owner", "the follower to show it")
    lab.cut(c)
    preempt(b, "new", client="owner")
    wait_until(lambda: ask(c, "check", "old", server=AT[FOLLOWER_2])[1].get("leader_age_ms", 0) >= 1500, "the follower to say how old its answer is")
    assert owner(c, "old", server=AT[FOLLOWER_2]) == "owner"
    assert owner(c, "new", server=AT[FOLLOWER_2]) is None
    assert ask(c, "preempt", "third", client="other", server=AT[FOLLOWER_2], timeout="2s")[0] in (UNKNOWN, UNREACHABLE)
    lab.heal()
    wait_until(lambda: owner(c, "new", server=AT[FOLLOWER_2]) == "owner", "the follower to catch up")
    preempt(c, "fourth", client="other", server=AT[FOLLOWER_2], timeout="30s")
