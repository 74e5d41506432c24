"""dlockctl run: each signal reaches the command once."""
import os
import select
import signal
import sys
import time

from nodes import DLOCKCTL, PATIENCE, Cluster, wait_until
from runs import Run, at_moment, below, interrupt_group, owner, run, state_of

# Tells each signal, in order, and ends with USR1.
LISTENER = """
import os, signal, time
def told(number, frame):
    os.write(1, b"%d\\n" % number)
    if number == signal.SIGUSR1:
        os._exit(5)
for number in range(1, signal.NSIG):
    if number not in (signal.SIGKILL, signal.SIGSTOP, signal.SIGCHLD, 32, 33) and signal.getsignal(number) != signal.SIG_IGN or number == signal.SIGPIPE:
        signal.signal(number, told)
open(os.environ["D"] + "/ready", "w").write("ready\\n")
while True:
    time.sleep(0.05)         # Not pause(): a signal just before that would be told only with the next.
"""
JOB_CONTROL = {signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU, signal.SIGCONT}


def test_every_signal_is_passed_on():
    with Cluster(followers=0) as cluster, Run(cluster, "job", sys.executable, "-c", LISTENER) as job:
        job.wait_for_file("ready")
        sent = [number for number in range(1, signal.NSIG) if number not in
                {signal.SIGKILL, signal.SIGSTOP, signal.SIGCHLD, signal.SIGUSR1, 32, 33} | JOB_CONTROL and number != signal.SIGXFSZ]
        for number in sent:
            os.kill(job.process.pid, number)
        text, end = "", time.monotonic() + PATIENCE
        while text.count("\n") < len(sent) and select.select([job.process.stdout], [], [], max(0, end - time.monotonic()))[0]:
            text += os.read(job.process.stdout.fileno(), 65536).decode()
        told = {int(line) for line in text.splitlines()}
        assert told == set(sent), (told ^ set(sent))
        os.kill(job.process.pid, signal.SIGUSR1)
        assert job.finish() == (5, f"{signal.SIGUSR1:d}\n", "")
        assert owner(cluster) is None


def expect_once(job, front, interrupt, stop=True):
    """Nothing but one SIGTERM reaches the command. The guardian stands still meanwhile: so no two of them become one in the kernel."""
    guardian = next(pid for pid in below(front)[1:] if os.getpgid(pid) == pid)
    if stop:
        os.kill(guardian, signal.SIGSTOP)
    interrupt(job)
    # The SIGCONT of timeout(1) can interrupt Python's handler for SIGTERM, and is then told first.
    first = next(line for line in iter(job.process.stdout.readline, None) if line != f"{signal.SIGCONT:d}\n")
    assert first == f"{signal.SIGTERM:d}\n", first
    os.kill(guardian, signal.SIGCONT)
    # This one comes last: the front passes signals on in order, and the listener tells those that have come in the order of their numbers.
    os.kill(front, signal.SIGRTMAX)
    later = list(iter(job.process.stdout.readline, f"{signal.SIGRTMAX:d}\n"))
    # With which timeout(1) makes sure that who is stopped sees the signal.
    assert set(later) <= {f"{signal.SIGCONT:d}\n"}, later


def test_a_signal_just_before_the_command_joins_the_group_ends_the_run_and_its_period():
    with Cluster(followers=0) as cluster:
        with Run(cluster, "--once-per", "1h", "job", "sleep", "1000", environment=at_moment(cluster, "join")) as job:
            assert job.finish() == (128 + signal.SIGTERM, "", "")
        wait_until(lambda: run(cluster, "--once-per", "1h", "job", "sh", "-c", "exit 6")[0] == 6, "it can run again")


def test_a_guardian_that_is_leaving_the_group_is_not_stopped_with_it():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sh", "-c", "exit 6", environment=at_moment(cluster, "leave")) as job:
        assert job.finish() == (6, "", "")


def test_a_command_that_is_stopped_before_it_begins_keeps_its_lock():
    with Cluster(followers=0) as cluster, Run(cluster, "--ttl", "1s", "job", "sh", "-c", "exit 6", environment=at_moment(cluster, "begin")) as job:
        pid = wait_until(lambda: [pid for pid in below(job.process.pid) if state_of(pid) == "T"], "it is stopped")[0]
        before, end = owner(cluster), time.monotonic() + 2.5
        while time.monotonic() < end:
            assert owner(cluster) == before
        os.kill(pid, signal.SIGCONT)
        assert job.finish() == (6, "", "")


def test_a_signal_just_before_the_end_changes_nothing():
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sh", "-c", "exit 6", environment=at_moment(cluster, "report")) as job:
        assert job.finish() == (6, "", "")


def test_a_signal_that_is_on_its_way_when_the_command_ends_does_not_shorten_the_release():
    with Cluster(followers=0) as cluster:
        stop_node = f"kill -STOP {cluster.leader.process.pid}"
        with Run(cluster, "--ttl", "1h", "--timeout", "3s", "job", "sh", "-c", stop_node, environment=at_moment(cluster, "look")) as job:
            status, _, error = job.finish()
        cluster.leader.process.send_signal(signal.SIGCONT)
        assert status == 0 and "could not be released" in error and "a signal ended the wait" not in error, (status, error)


def interrupt_service(job):
    """As systemctl stop does it: the main process first, then all others of the service."""
    for pid in below(job.process.pid):
        os.kill(pid, signal.SIGTERM)


def test_a_signal_to_the_group_or_to_the_whole_service_reaches_the_command_once():
    with Cluster(followers=0) as cluster:
        for interrupt, own_group in ((interrupt_group, ()), (interrupt_group, ("setsid",)), (interrupt_service, ()), (interrupt_service, ("setsid",))):
            with Run(cluster, "job", *own_group, sys.executable, "-c", LISTENER) as job:
                job.wait_for_file("ready")
                for _ in range(2):
                    # A command that has left the group gets from the guardian what the group got.
                    expect_once(job, job.process.pid, interrupt, stop=not (own_group and interrupt is interrupt_group))
                os.kill(job.process.pid, signal.SIGUSR1)
                assert job.finish() == (5, f"{signal.SIGUSR1:d}\n", "")


def test_timeout_ends_the_command_with_one_signal():
    with Cluster(followers=0) as cluster, Run(cluster, "job", sys.executable, "-c", LISTENER, program=("timeout", "1h", DLOCKCTL)) as job:
        job.wait_for_file("ready")
        # It does the same when the time is over: a signal to its child, and one to the group.
        expect_once(job, below(job.process.pid)[1], lambda timeout: os.kill(timeout.process.pid, signal.SIGTERM))


def test_who_outlives_the_command_gets_no_second_signal():
    """A shell dies of the first, and its child still cleans up."""
    with Cluster(followers=0) as cluster:
        for interrupt in (interrupt_group, interrupt_service):
            with Run(cluster, "--kill-after", "1s", "job", "sh", "-c", f"{sys.executable} -c '{LISTENER}'; true") as job:
                job.wait_for_file("ready")
                interrupt(job)
                # Until SIGKILL.
                assert job.finish() == (128 + signal.SIGTERM, f"{signal.SIGTERM:d}\n", ""), interrupt
