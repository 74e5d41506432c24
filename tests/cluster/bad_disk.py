"""Flips bits and loses sectors in the database file of a voter, and judges what the node does then."""
import collections
import random
import re
import sqlite3
import types
from contextlib import closing

import wire
from full_disk import write_entries
from machines import Machines, make_cluster
from nodes import wait_until

PAGE_BYTES = 4096
SALVAGED = "has copied its sound parts"
NAMES = "leader", "follower-1", "follower-2"
UNIT = "dlock-follower@1"


def overwrite(file, offset, data):
    with open(file, "r+b") as opened:
        opened.seek(offset)
        opened.write(data)


def page_with(file, text):
    """The offset of the first page that has this text."""
    return file.read_bytes().index(text.encode()) // PAGE_BYTES * PAGE_BYTES


def root_page(file, table):
    with closing(sqlite3.connect(f"file:{file}?immutable=1", uri=True)) as database:
        (page,), = database.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", (table,))
    return (page - 1) * PAGE_BYTES


def lose_page(file, offset):
    overwrite(file, offset, bytes(PAGE_BYTES))
    return f"the page at {offset} is lost"


def damage_at_random(file, chance):
    offset = chance.randrange(file.stat().st_size)
    if chance.random() < 0.5:
        size = chance.choice((512, PAGE_BYTES))
        overwrite(file, offset // size * size, bytes(size))
        return f"the {size} bytes around {offset} are lost"
    bit = chance.randrange(8)
    overwrite(file, offset, bytes([file.read_bytes()[offset] ^ 1 << bit]))
    return f"bit {bit} at {offset} is flipped"


class Voter:
    """The node of a host of machines.py."""

    def __init__(self, host, name):
        self.host, self.name = host, name
        self.database = host.state / name / "dlock.db"

    def client(self, client_id="operator", **more):
        (socket,) = self.host.run_directory.glob("dlock/*.sock")
        return wire.Connection(str(socket), client_id, **more)

    def status(self):
        try:
            with self.client() as client:
                return client.status()
        except (OSError, ValueError, wire.Closed, wire.Refused):
            return None

    def held(self):
        with self.client() as client:
            return client.list()

    def log(self):
        return "".join(path.read_text() for path in self.host.run_directory.glob("*.log"))

    def lead(self):
        def leads():
            with self.client() as operator:
                return operator.transfer(self.name).outcome == wire.YES
        wait_until(leads, lambda: f"{self.name} leads")

    def catch_up_with(self, other):
        wanted = other.status()["commit"]
        wait_until(lambda: (self.status() or {}).get("applied", 0) >= wanted, f"{self.name} has caught up")


def grow(trial):
    """Gives the victim a log of the normal size, and keeps its sound file."""
    write_entries(trial.leader, trial.entries)
    trial.victim.catch_up_with(trial.leader)
    trial.victim.host.systemctl("stop", UNIT)
    trial.sound = trial.victim.database.read_bytes()


def advice_in(said):
    """The words of the command that a damaged node names; None: it names none."""
    found = re.search(r'replace this node with "dlockctl (join [^"]+)" on this host', said)
    return found and found[1].split()


def start_damaged(trial):
    """Returns "harmless", "salvaged", "repaired" or "replaced"."""
    victim = trial.victim
    before = len(victim.log())
    victim.host.systemctl("start", UNIT)
    wait_until(lambda: victim.status() or "replace this node" in victim.log()[before:], "it runs or refuses")
    if "replace this node" in victim.log()[before:]:
        victim.host.tool(*advice_in(victim.log()[before:]))
        trial.leader.host.wait_for_voters(*NAMES)
        return "replaced"
    victim.catch_up_with(trial.leader)
    said = victim.log()[before:]
    if "map of locks" in said:
        return "repaired"
    return "salvaged" if SALVAGED in said else "harmless"


def judge_answers(trial, held, history):
    victim = trial.victim
    assert victim.held() == held
    victim.lead()
    with victim.client("bob") as bob:
        assert {bob.preempt(name).outcome for name, _, _ in held} == {wire.NO}
        assert bob.preempt("new").token > max(token for _, _, token in held)
        assert bob.release("new").outcome == wire.YES
        kept = bob.history("held/0")
    assert kept == history[len(history) - len(kept):]
    trial.leader.lead()


def run_trial(trial, damage):
    """The victim begins with the same sound file each time. The two other voters run, so that is safe."""
    victim = trial.victim
    for file in (*victim.database.parent.glob("dlock.db?*"), victim.database.with_name("origin")):
        file.unlink(missing_ok=True)
    victim.database.write_bytes(trial.sound)
    what = damage(victim.database)
    try:
        held = trial.leader.held()
        outcome = start_damaged(trial)
        judge_answers(trial, held, trial.history)
    except Exception as error:
        raise AssertionError(f"{what}\n{victim.log()[-2000:]}") from error
    if outcome == "replaced":
        grow(trial)
    else:
        victim.host.systemctl("kill", UNIT)
    return outcome


def run_trials(seed, count, entries, *more):
    """more: functions that damage a file in a chosen way. Returns how often each outcome was seen."""
    chance = random.Random(seed)
    with Machines(3) as hosts:
        make_cluster(*hosts)
        leader, victim, third = (Voter(host, name) for host, name in zip(hosts, NAMES))
        with leader.client("ann") as ann:
            for number in range(40):
                assert ann.preempt(f"held/{number}").outcome == wire.YES
            trial = types.SimpleNamespace(leader=leader, victim=victim, entries=entries, history=ann.history("held/0"))
        grow(trial)
        damages = [lambda file: damage_at_random(file, chance)] * count + list(more)
        outcomes = collections.Counter(run_trial(trial, damage) for damage in damages)
        assert "damaged" not in leader.log() + third.log()
    return outcomes
