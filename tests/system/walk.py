"""A walk through an operator's life: ordered pairs of steps, on hosts as people keep them.

walk_model.py knows which steps are possible, and walk_plan.py draws the walks from a seed. walk_steps.py types their
commands. After each step, walk_site.py waits until the hosts are as the model says. walk_problems.py and walk_alarm.py
compare what dlock says about them. walk_applications.py looks after the programs that hold locks meanwhile.

The seed comes from the source, unless SEED=n names one. ONLY=2,7 runs only the walks with these numbers.
SHARDS=n runs n walks side by side, each in a process with hosts and a network of its own.
WALK='join:0 reboot:1' runs only these steps. A failure prints such a line, which repeats its last steps.
"""
import concurrent.futures
import contextlib
import hashlib
import json
import os
import subprocess
import sys
import time

import applications
import enclosure
import layer
import lived_in
import runner
import walk_plan
import walk_problems
import walk_steps
from dlock import ROOT
from lab import wait_until
from shared_disk import shared_disk
from walk_model import MEMBER, REFUSED, UNPLANNED, Model, Step
from walk_site import WalkSite, install

SOURCE = ("etc/*", "include/**/*.h", "src/**/*.[ch]", "systemd/*")
# A failure is repeated with so many of its last steps.
LAST = 3
SETTINGS = "cd /etc && find dlock systemd/system -type f -exec md5sum {} + -o -type l -print | sort; ls /var/lib/dlock"


def find_seed():
    """Each change of the product draws other walks. A change of a page draws the same, so that `make long` can resume."""
    files = sorted(file for pattern in SOURCE for file in ROOT.glob(pattern) if file.is_file())
    return int(hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest(), 16) % 1000000


def may_restart_service(turn, name, holder):
    """holder: the number of the host that ran the service before the step."""
    after = turn.after
    needs_this_host = not after.change([turn.number], has_lost="power").working or len(after.find(node=MEMBER)) < 3
    return (holder not in after.takers or after.find(prefers=True) or turn.before.find(prefers=True)
            or (name == "move" and turn.number != holder and not turn.is_refused) or name in ("recover", "restore")
            or (name == "reboot" and turn.number in after.working and (turn.number == holder or needs_this_host)))


def sync(host):
    """Linux writes changed files within 30 seconds, but the disks of these hosts wait for ten minutes."""
    if host.is_up():
        host.run("sync --file-system /")


def watch_advice(turn, name):
    """A command on a host would disturb its reboot, and would start a node that the step has stopped."""
    if name in UNPLANNED:
        return contextlib.nullcontext()
    staying = [each for each in turn.before.present if each in turn.after.present and (name, each) != ("reboot", turn.number)]
    return walk_problems.forbidding_risky_advice(turn.site, next(iter(turn.hosts(staying)), None))


def wait_for_dropped_hosts(turn):
    """The cluster learns of their timers only at the next due time. Until then, the result of a command for the job would depend on the clock."""
    def is_in_job(host):
        job = json.loads(host.out("dlockctl --json jobs backup", check=False) or "{}")
        return host.name in [each["host"].partition(".")[0] for each in job.get("hosts", ())]

    for host in turn.hosts(turn.before.find(turn.after.working, is_dropped=True)):
        wait_until(lambda host=host: is_in_job(host), f"the job to list {host.name} again")


def take(site, model, step):
    """Takes one step, and makes the six checks. Returns the model after it."""
    site.renumber(model)
    site.typed.clear()
    turn = walk_steps.Turn(site, step.number, model, step.after(model), step.outcome(model) is REFUSED)
    site.applications.prepare(turn, step.name)
    begin, processes, holders = time.monotonic(), site.processes(), [site.hosts.index(host) for host in site.where(walk_steps.APP)]
    settings = turn.is_refused and [host.out(SETTINGS) for host in site.up()]
    with watch_advice(turn, step.name):
        getattr(walk_steps, step.name)(turn)
        assert not settings or settings == [host.out(SETTINGS) for host in site.up()], "the refused command has changed files"
        if (turn.after.is_paused, turn.after.find(turn.after.working, has_job=True)) != (model.is_paused, model.find(model.working, has_job=True)):
            site.job_since = time.time() + 2
        typed_s = time.monotonic() - begin
        working_s = site.settle(turn.after)
    settled_s = time.monotonic() - begin - typed_s
    site.alarm.compare(turn.after)
    alarm_s = time.monotonic() - begin - typed_s - settled_s
    for holder in holders:
        assert may_restart_service(turn, step.name, holder) or site.processes() == processes, "the service was restarted or moved"
    site.applications.check(turn, step.name)
    wait_for_dropped_hosts(turn)
    site.lab.each(sync)
    print(f"      {time.strftime('%T')} {os.environ.get('WALK_TITLE', '')}: {step} on {turn.host.name}{', refused' * turn.is_refused}: "
          f"{typed_s:.0f} s, work after {working_s:.0f} s, settled after {settled_s:.0f} s, {len(site.alarm.sent)} sent in {alarm_s:.0f} s", flush=True)
    return turn.after


def text_of(steps):
    return " ".join(map(str, steps))


def walk(labs, steps):
    lab = labs.boot("web1", "web2", "web3")
    lab.each(install)
    site, model = WalkSite(lab), Model()
    with shared_disk(lab), site.observer:
        subprocess.run(["mkfs.ext4", "-q", lab.hosts[0].shared_device], check=True)
        walk_steps.create(walk_steps.Turn(site, 0, model, model))
        for step in walk_plan.SET_UP:
            turn = walk_steps.Turn(site, step.number, model, model := step.after(model))
            getattr(walk_steps, step.name)(turn)
        site.job_since = time.time()
        site.settle(model)
        site.applications.start_on(turn.hosts(model.working))
        lab.each(sync)
        for count, step in enumerate(steps, 1):
            try:
                model = take(site, model, step)
            except AssertionError as error:
                first = max(count - LAST, 0)
                again = [*walk_plan.shorten(steps[:first]), *steps[first:count]]
                error.add_note(f"after {text_of(steps[:count])}\nthe hosts by their numbers: {[host.name for host in site.hosts]}\n{step.after(model)}\n"
                               f"the last step typed:\n{''.join(site.typed)}to repeat its last steps: make walk WALK='{text_of(again)}'")
                raise
        applications.stop(site.applications.running)
        for host in site.up():
            host.poweroff()
        subprocess.run(["e2fsck", "-p", "-E", "journal_only", lab.hosts[0].shared_device], check=True, stdout=subprocess.DEVNULL)


def run_all():
    def run_one(number):
        variables = {"WALK": text_of(walks[number - 1]), "WALK_TITLE": f"walk {number} of seed {seed}"}
        return subprocess.run([sys.executable, "-u", *sys.argv], env={**os.environ, **variables}, stdin=subprocess.DEVNULL, check=False).returncode

    seed = int(os.environ.get("SEED") or find_seed())
    walks, pairs = walk_plan.plan(seed)
    numbers = [str(number) for number in range(1, len(walks) + 1)]
    chosen = os.environ["ONLY"].split(",") if os.environ.get("ONLY") else numbers
    if not set(chosen) <= set(numbers):
        sys.exit(f"walk: ONLY takes numbers from 1 to {len(walks)}, with commas between them")
    print(f"seed {seed}: {len(walks)} walks with {sum(map(len, walks))} steps have {pairs} pairs", flush=True)
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("SHARDS") or 1)) as pool:
        return max(map(abs, pool.map(run_one, map(int, chosen))))


def main():
    if enclosure.INSIDE not in os.environ:
        _locks = layer.get_all(["lived-in"])
    if not os.environ.get("WALK"):
        return run_all()
    steps = [Step(name, int(number)) for name, number in (word.split(":") for word in os.environ["WALK"].split())]
    assert walk_plan.model_after(steps), "one of these steps is not possible"
    test = layer.needs("lived-in")(lambda labs: walk(labs, steps))
    return runner.run("walk", [(os.environ.get("WALK_TITLE", "the walk"), test)], *enclosure.enter(), prepare=lived_in.apply)


if __name__ == "__main__":
    sys.exit(main())
