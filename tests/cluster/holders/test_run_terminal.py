"""dlockctl run on a terminal: interrupts, job control and hangups."""
import os
import signal
import sys

from nodes import Cluster, for_seconds, wait_until
from runs import Run, Terminal, is_alive, keeps, owner, state_of, waiters


def test_on_a_terminal_an_interrupt_reaches_the_command_once():
    count = """
    import os, signal, time
    count = 0
    def interrupted(number, frame):
        global count
        count += 1
        os.write(1, b"interrupted ")
    def tell(number, frame):
        os.write(1, b"count %d. " % count)
    signal.signal(signal.SIGINT, interrupted)
    signal.signal(signal.SIGUSR1, tell)
    open(os.environ["PIDS"], "a").write(f"{os.getppid()}\\n")
    print("begun", flush=True)
    while True:
        time.sleep(0.05)
    """
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        script = cluster.directory / "count.py"
        script.write_text("\n".join(line[4:] for line in count.splitlines()))
        for prefix in ("", "setsid "):
            (cluster.directory / "pids").unlink(missing_ok=True)
            terminal.say(f'"$DLOCKCTL" run job {prefix}{sys.executable} {script}\n')
            terminal.expect("begun")
            with open(f"/proc/{(cluster.directory / 'pids').read_text().split()[0]}/stat") as file:
                front = int(file.read().rsplit(")", 1)[1].split()[1])
            terminal.say("\x03")
            terminal.expect("interrupted")
            # Behind whatever else the front has passed on.
            for _ in range(2):
                os.kill(front, signal.SIGUSR1)
                terminal.expect("count ")
                assert terminal.expect(".") == "1", prefix
            os.kill(front, signal.SIGTERM)
            terminal.expect("ready> ")
            terminal.say("echo status $?\n")
            terminal.expect("status 143")
            terminal.expect("ready> ")


def test_on_a_terminal_an_interrupt_ends_a_loop_of_the_shell():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        script = cluster.directory / "loop.sh"
        script.write_text('for i in 1 2 3; do "$DLOCKCTL" run job sh -c "echo begun $i; exec sleep 1000"; done\n')
        terminal.say(f"bash {script}\n")
        terminal.expect("begun 1")
        terminal.say("\x03")
        assert "begun" not in terminal.expect("ready> ")
        terminal.say("echo status $?\n")
        terminal.expect("status 130")
        wait_until(lambda: owner(cluster) is None, "the lock is free")


@for_seconds
def test_on_a_terminal_a_stopped_job_keeps_its_lock_and_goes_on(ttl):
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        terminal.say(f'"$DLOCKCTL" run --ttl {ttl}s job sh -c "echo \\$\\$ >$PIDS; read line; echo got \\$line"\n')
        pid = wait_until(lambda: (cluster.directory / "pids").exists() and (cluster.directory / "pids").read_text().split(), "it runs")[0]
        terminal.say("\x1a")
        terminal.expect("Stopped")
        terminal.expect("ready> ")
        # Bash says so when the front has stopped: a command that still reads would have the next byte that is typed.
        wait_until(lambda: state_of(pid) == "T", "the command has stopped, too")
        assert keeps(cluster, 2.5 * ttl)
        terminal.say("fg\n")
        terminal.expect("read line")
        terminal.say("words\n")
        terminal.expect("got words")
        terminal.expect("ready> ")
        terminal.say("echo status $?\n")
        terminal.expect("status 0")
        assert owner(cluster) is None


@for_seconds
def test_on_a_terminal_a_job_that_was_stopped_while_it_waits_gets_the_lock_and_begins_when_it_goes_on(ttl):
    with Cluster(followers=0) as cluster, Run(cluster, "job", "sleep", "1000") as holder, Terminal(cluster) as terminal:
        before = wait_until(lambda: owner(cluster), "it is held")
        terminal.say(f'"$DLOCKCTL" run --wait --ttl {ttl}s job sh -c "echo \\$\\$ >$PIDS"\n')
        wait_until(lambda: waiters(cluster) == 1, "it waits")
        terminal.say("\x1a")
        terminal.expect("Stopped")
        terminal.expect("ready> ")
        holder.process.send_signal(signal.SIGTERM)
        holder.finish()
        wait_until(lambda: owner(cluster) not in (None, before), "it has the lock")
        # For longer than without renewals.
        assert keeps(cluster, 2.5 * ttl)
        assert not (cluster.directory / "pids").exists()
        terminal.say("fg\n")
        wait_until((cluster.directory / "pids").exists, "it begins")
        terminal.expect("ready> ")
        terminal.say("echo status $?\n")
        terminal.expect("status 0")
        assert owner(cluster) is None


def test_on_a_terminal_that_goes_away_the_command_ends():
    with Cluster(followers=0) as cluster:
        with Terminal(cluster) as terminal:
            terminal.say('exec "$DLOCKCTL" run --ttl 1h job sh -c "echo \\$\\$ >$PIDS; sleep 1000"\n')
            wait_until(lambda: owner(cluster), "it has the lock")
            pid = wait_until(lambda: (cluster.directory / "pids").exists() and (cluster.directory / "pids").read_text().split(), "it runs")[0]
        wait_until(lambda: not is_alive(pid) and owner(cluster) is None, "nothing is left")
