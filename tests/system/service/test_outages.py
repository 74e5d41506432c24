"""A service is never on two hosts near the end of its lease. Also: --ttl, a full /run, and a lack of memory."""
import collections
import contextlib
import ctypes
import functools
import os
import pathlib
import random
import sched
import signal
import time

from dlock import NODES, ask, three_hosts
from lab import wait_until
from outages import STUBBORN, App, Observer, add, cut_off, settle
from services import UNITS, refused, wait_for_state

TRIALS = int(os.environ.get("TRIALS") or 200)
SEED = int(os.environ.get("SEED") or time.time())
APPS = 8
PTRACE_ATTACH = 16


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), number)


def disturb(chance, host, apps, ttl_s):
    """Most rounds cut the host off. Most holds hang, and half of those begin to while they stop their service."""
    plan, has_cut = sched.scheduler(), chance.random() < 0.85
    with contextlib.ExitStack() as cut:
        if has_cut:
            cut.enter_context(cut_off(host))
            plan.enter(ttl_s * chance.uniform(0.6, 1.7), 0, cut.close)
        for app in apps:
            if has_cut and chance.random() < 0.2:
                continue
            begin = chance.uniform(*chance.choice([(0, 0.7), (0.7, 0.95)])) if has_cut else 0
            signal_hold = functools.partial(send, app.hold_pids(host))
            plan.enter(ttl_s * begin, 0, signal_hold, [signal.SIGSTOP])
            plan.enter(ttl_s * chance.uniform(max(begin, 0.6), 1.7), 1, signal_hold, [signal.SIGCONT])
        plan.run()


def hang_during_the_stop(hosts, app):
    """T13: the hold hangs for good after it has told systemd that it stops. It closes the gate just before that."""
    host = settle(hosts, [app])[app]
    with Observer(hosts, [app]) as observer, cut_off(host):
        hold = app.hold_pids(host)
        host.run(f"while [ -e /run/dlock-hold/dlock-hold@{app.name}.gate ]; do sleep 0.05; done; sleep 0.1")
        send(hold, signal.SIGSTOP)
        wait_until(lambda: observer.replaced_at(app, host), "the take-over")
    assert not observer.doubled, observer.doubled


def disable_hold(hosts, app, finish, disable):
    """finish replaces "dlockctl hold --finish". disable(host) ends the hold, or lets it hang."""
    host = settle(hosts, [app])[app]
    host.write(f"{UNITS}/dlock-hold@.service.d/finish.conf", f"[Service]\nExecStopPost=\nExecStopPost={finish}\n")
    host.run("systemctl daemon-reload")
    with Observer(hosts, [app]) as observer:
        disable(host)
        wait_until(lambda: observer.replaced_at(app, host), "the take-over")
    assert not observer.doubled, (finish, observer.doubled)


def test_a_service_is_killed_in_time_if_finish_starts_late_or_never(labs):
    """T13 and V13. The sleep stands for a host that is too busy to start a process."""
    _, hosts = three_hosts(labs)
    app = App("app", "", unit=STUBBORN)
    for host in hosts:
        add(host, app)

    def hang_and_stop(host):
        """The SIGCONT of systemd would end a SIGSTOP, so a tracer holds the process until it is killed."""
        (pid,), libc = map(int, app.hold_pids(host)), ctypes.CDLL(None)
        assert libc.ptrace(PTRACE_ATTACH, pid, None, None) == 0
        os.waitpid(pid, 0)
        host.run("systemctl stop --no-block dlock-hold@app")
        os.waitpid(pid, 0)

    disable_hold(hosts, app, "sleep 15", lambda host: send(app.hold_pids(host), signal.SIGSTOP))
    disable_hold(hosts, app, "true", lambda host: send(app.hold_pids(host), signal.SIGKILL))
    disable_hold(hosts, app, "true", hang_and_stop)


def run_trials(labs, ttl_s):
    """A trial is one service whose host or hold is disturbed. The services ignore SIGTERM."""
    lab, hosts = three_hosts(labs)
    apps = [App(f"app{number}", f"10.77.0.{100 + number}", ("--ttl", f"{ttl_s}s"), STUBBORN) for number in range(APPS)]
    for host in hosts:
        add(host, apps[0])
    hang_during_the_stop(hosts, apps[0])
    for app in apps[1:]:
        add(hosts[0], app)
    lab.each(lambda host: host is hosts[0] or [add(host, app) for app in apps[1:]])
    chance, trials, holders = random.Random(SEED), 0, settle(hosts, apps)
    with Observer(hosts, apps) as observer:
        while trials < TRIALS // 2:
            (host, count), = collections.Counter(holders.values()).most_common(1)
            disturb(chance, host, [app for app in apps if holders[app] is host], ttl_s)
            holders = settle(hosts, apps)
            assert not observer.doubled, f"SEED={SEED}: {observer.doubled}"
            trials += count
    gaps = [gap for app in apps for gap in observer.gaps(app)]
    assert len(gaps) > trials // 4, f"SEED={SEED}: only {len(gaps)} of {trials} trials moved a service"
    print(f"      {trials} trials, {len(gaps)} moves; the shortest time between two hosts was {min(gaps):.2f} s", flush=True)


def test_cuts_and_hung_holds_make_no_two_owners_with_a_lease_of_4_seconds(labs):
    run_trials(labs, 4)


def test_cuts_and_hung_holds_make_no_two_owners_with_a_lease_of_10_seconds(labs):
    run_trials(labs, 10)


test_cuts_and_hung_holds_make_no_two_owners_with_a_lease_of_4_seconds.runs_alone = True
test_cuts_and_hung_holds_make_no_two_owners_with_a_lease_of_10_seconds.runs_alone = True


def lease_of(host, app):
    shown = ask(host, "show", "--consistent", app.name)[1]
    return shown["ttl_ms"], shown["lock_delay_ms"]


def move(hosts, app, host):
    settle(hosts, [app])
    host.run(["dlockctl", "service", "move", app.name, host.name])


def check_ttl(hosts, app):
    a, b, c = hosts
    for host in hosts:
        assert "silence of 5.0 s" in add(host, app)
    assert lease_of(a, app) == (10000, 2000)
    refused(a, f"dlockctl service add app --address {app.address} --ttl 3s", 2, "4s or more")

    slow, pids = app._replace(options=("--ttl", "1min")), app.pids(a)
    assert "dlockctl service move app" in add(a, slow) and app.pids(a) == pids
    assert "silence of 37 s" in add(b, slow)
    a.run("dlockctl service add --again app")
    for host in b, a:
        move(hosts, app, host)
        assert lease_of(host, app) == (60000, 12000)

    c.write(f"{UNITS}/dlock-hold@.service.d/options.conf", "[Service]\nEnvironment='OPTIONS=--ttl 5s'\n")
    c.run("systemctl daemon-reload && systemctl restart --no-block dlock-hold@app")
    refused(c, "dlockctl service add app --ttl 20s", 2, "OPTIONS=--ttl 5s")
    assert "lease of 5.0 s" in add(c, app)
    move(hosts, app, c)
    assert lease_of(c, app) == (5000, 1000)


def check_full_run(hosts, app):
    """The standbys fill up first, so the service has nowhere to go until one of them is repaired."""
    holder = settle(hosts, [app])[app]
    standbys = [host for host in hosts if host is not holder]
    fill = "mount -o remount,size=64m /run && ! cat /dev/zero >/run/fill"
    for host in standbys:
        host.run(fill)
    wait_until(lambda: holder.out("dlockctl service").count("(unhealthy)") == 2, "both standbys to be unhealthy")
    holder.run(fill)
    wait_for_state(holder, app, "failing", "/run is full")
    assert "/run is full" in standbys[0].run("dlockctl status --problems", check=False).stdout
    standbys[1].run("rm /run/fill")
    wait_until(lambda: app.pids(standbys[1]), "the repaired host to take over")
    for host in holder, standbys[0]:
        host.run("rm /run/fill")
    assert settle(hosts, [app])[app] is standbys[1]


def check_too_short(hosts, app):
    """OPTIONS can change after "add" has checked them."""
    for host in hosts:
        host.write(f"{UNITS}/dlock-hold@.service.d/options.conf", "[Service]\nEnvironment='OPTIONS=--ttl 2s'\n")
        host.run("systemctl daemon-reload && systemctl restart --no-block dlock-hold@app")
    wait_until(lambda: any("4s or more" in text for host in hosts for text in host.messages("dlock-address@app.service")), "the refusal")
    wait_until(lambda: app.name in hosts[0].run("dlockctl status --problems", check=False).stdout, "a problem")


def check_memory_scores(hosts):
    """Without CAP_SYS_RESOURCE, no process can lower its score. Then only the setting shows."""
    may_lower = hosts[0].ok("echo -1 >/proc/self/oom_score_adj")
    for host, node in zip(hosts, NODES, strict=True):
        for unit in node, "dlock-hold@app.service":
            assert host.unit(unit, "OOMScoreAdjust") == "-900"
            score = host.read(f"/proc/{host.unit(unit, 'MainPID')}/oom_score_adj")
            assert score == ("-900\n" if may_lower else pathlib.Path("/proc/self/oom_score_adj").read_text())


def test_one_setting_chooses_the_lease_and_a_full_run_makes_a_host_unhealthy(labs):
    _, hosts = three_hosts(labs)
    app = App("app", "10.77.0.100")
    with Observer(hosts, [app]) as observer:
        check_ttl(hosts, app)
        check_memory_scores(hosts)
        check_full_run(hosts, app)
        check_too_short(hosts, app)
    assert not observer.doubled, observer.doubled
