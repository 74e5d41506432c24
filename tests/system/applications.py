"""Ordinary units that hold locks, and the checks that none has lost a lock or left one behind.

The units have no dependency on dlock. programs/application.py is their program, except for those in Go and Java.
"""
import itertools
import json
import pathlib
from typing import NamedTuple

from dlock import ROOT
from lab import Host, wait_until

PACKAGES = ("dlock-server", "dlockctl", "dlock-web", "dlock-redis", "libdlock0", "python3-dlock")
WAYS = ("python", "redis", "http", "run", "plain")
NOTES = "/var/lib/applications"
PROGRAM = "/usr/local/bin/application.py"
COMPILED = "/usr/local/lib/application"
# As dlock-clients(7) says. The hosts may run nothing from /tmp.
COMPILE = f"""set -e; cd /root/shop-$AGE; export GOTMPDIR=/root
go mod init shop
install -D -m 644 -t dlock go/dlock.go
go build -o {COMPILED}-$AGE application.go
javac -Xlint:all -Werror -d classes -sourcepath java Application.java
jar --create --file {COMPILED}-$AGE.jar --main-class Application -C classes .
"""
NUMBERS = itertools.count(1)


class Application(NamedTuple):
    host: Host
    name: str  # of its unit, its lock and its notes
    command: str

    def notes(self, suffix=""):
        file = pathlib.Path(f"/proc/{self.host.leader}/root{NOTES}/{self.name}{suffix}")
        return file.read_text(encoding="utf-8").splitlines() if file.exists() else []

    def turns(self):
        """(begin, end) of each time in which it has held the contended lock."""
        return [tuple(map(float, line.split())) for line in self.notes(".turns")]


def install(host):
    """After dlock's packages. The applications run as bob."""
    host.write(PROGRAM, (ROOT / "tests/system/programs/application.py").read_bytes(), 0o644)
    host.run(f"mkdir -m 777 {NOTES} && if getent group dlock-redis; then usermod -aG dlock-redis bob; fi")


def install_compiled(hosts, age, tree):
    """The first host builds the programs in Go and Java for all, with the clients of this tree. They need the layer "languages".

    Their ways are then "go-AGE" and "java-AGE".
    """
    builder, *others = hosts
    for file in "go/dlock.go", "java/dlock/Dlock.java":
        builder.push(tree / "src/webclients" / file, f"/root/shop-{age}/{file}")
    for file in "application.go", "Application.java":
        builder.push(ROOT / "tests/system/programs" / file, f"/root/shop-{age}/{file}")
    builder.run(f"AGE={age}; {COMPILE}", bound=300)
    for path in f"{COMPILED}-{age}", f"{COMPILED}-{age}.jar":
        for host in others:
            host.write(path, pathlib.Path(f"/proc/{builder.leader}/root{path}").read_bytes(), 0o755)


def make(host, way, stop_s, ttl_s=10, is_busy=True):
    name = f"shop-{host.name}-{way}-{next(NUMBERS):03}"
    language, _, age = way.partition("-")
    program = {"go": f"{COMPILED}-{age}", "java": f"java -jar {COMPILED}-{age}.jar"}.get(language, f"python3 {PROGRAM} {way}")
    command = f"/usr/bin/env TTL={ttl_s} {program} {name} {stop_s}{' busy' * is_busy}"
    return Application(host, name, f"dlockctl run --wait --ttl {ttl_s}s {name} -- sh -c 'exec {command}'" if way == "run" else command)


def wait_until_held(applications):
    for each in applications:
        assert wait_until(each.notes, f"{each.name} to get its lock") == ["held"], (each.name, each.notes())
    return applications


def start(applications, options=""):
    """Each becomes a service. An exit status other than 0 gets into its notes."""
    for each in applications:
        note_failure = f'sh -c "printenv EXIT_STATUS | grep -vx 0 >>{NOTES}/{each.name} || true"'
        each.host.run(f"systemd-run -q --collect --uid bob -u {each.name} -p 'ExecStopPost={note_failure}' {options} {each.command}")
    return wait_until_held(applications)


def stop(applications):
    hosts = {each.host for each in applications}
    stops = [host.start(["systemctl", "stop", *(each.name for each in applications if each.host is host)]) for host in hosts]
    for process in stops:
        process.communicate()


def held_locks(asker):
    """A change through the asker's node first brings its map up to date."""
    lines = asker.out("dlockctl --timeout 30s run --wait look true && dlockctl --json list").splitlines()
    return {json.loads(line)["lock"].rpartition("/")[2] for line in lines}


def assert_holding(applications, asker):
    held = held_locks(asker)
    losers = {each.name: each.notes() for each in applications if each.notes() != ["held"] or each.name not in held}
    assert not losers, f"these have lost their locks: {losers}"


def assert_nothing_held(applications, asker):
    """Their hosts may be off."""
    stranded = sorted(lock for lock in held_locks(asker) for each in applications if lock.startswith(each.name))
    assert not stranded, f"these locks have outlasted their holders: {stranded}"


def assert_released(applications):
    others = {each.name: each.notes() for each in applications if each.notes() != ["held", "stopping", "released"]}
    assert not others, f"these have not held their locks to their end: {others}"


def assert_turns_apart(applications):
    """All hosts have the same clock."""
    turns = sorted(turn for each in applications for turn in each.turns())
    print(f"      turns at the contended lock: {len(turns)}", flush=True)
    overlaps = [(one, other) for one, other in itertools.pairwise(turns) if other[0] < one[1]]
    assert turns and not overlaps, f"two applications have held the lock at once: {overlaps}"
