"""dlockctl top on a terminal: what it draws, and that the terminal is as before whatever ends it."""
import fcntl
import json
import os
import re
import select
import signal
import struct
import termios
import time

from asking import Waiter, take, wait_for_queue
from commands import tool
from kinds import takes_long
from nodes import PATIENCE, STEADY, Cluster, wait_until
from runs import Terminal, is_alive
from serving import hold_all

ENTER, LEAVE, CLEAR = "\x1b[?1049h", "\x1b[?1049l", "\x1b[H\x1b[2J"


def begin(terminal, *words, lines=24, columns=80):
    """Returns the modes of the terminal when the shell runs a program."""
    fcntl.ioctl(terminal.fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
    terminal.say("stty -a\n")
    terminal.expect("stty -a")
    modes = terminal.expect("ready> ")
    terminal.say(f'TERM=xterm "$DLOCKCTL" top {" ".join(words)}\n')
    terminal.expect(ENTER)
    return modes


def is_as_before(terminal, modes):
    """The modes that a program finds."""
    terminal.expect("ready> ")
    terminal.say("stty -a\n")
    terminal.expect("stty -a")
    return terminal.expect("ready> ") == modes


def picture(terminal, *texts):
    """The lines of the next picture with these texts. It is whole when another one begins."""
    for _ in range(100):
        terminal.expect(CLEAR)
        text = terminal.expect(CLEAR)
        if all(each in text for each in texts):
            return text.replace("\r", "").split("\n")
    raise AssertionError(f"no picture has {texts}, but:\n{text}")


def test_top_draws_within_the_window_and_q_ends_it():
    with Cluster() as cluster, Terminal(cluster) as terminal:
        names = ["w/\u6f22\u5b57 " + "\u6f22" * 50, "w/\u202egnp", *(f"w/{i}" for i in range(40))]
        for name in names:
            take(cluster, "--exact-name", "--note", "n" * 200, name)
        with Waiter(cluster, "lock", "--wait", names[0], client="second"):
            wait_for_queue(cluster, names[0], 1)
            modes = begin(terminal)
            lines = picture(terminal, "WAITING", "HELD FOR")
            assert len(lines) <= 24, lines             # the last one is empty
            assert all(len(line) + sum(letter > "\u3000" for letter in line) <= 80 for line in lines), lines
            assert any(re.match(r"1 +w/\u6f22", line) for line in lines), lines
            assert all("\u202e" not in line for line in lines) and any("w/?gnp" in line for line in lines), lines
            # A larger window has more lines, at once.
            fcntl.ioctl(terminal.fd, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 120, 0, 0))
            wait_until(lambda: len(picture(terminal, "WAITING")) > 26, "more lines")
            # As before, and while top runs: the shell would draw its prompt again.
            fcntl.ioctl(terminal.fd, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
            terminal.say("xq")
            terminal.expect(LEAVE)
            assert is_as_before(terminal, modes)


@takes_long
def test_top_finds_a_waiter_before_it_has_read_all_locks():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        hold_all(cluster, [f"lock-{number:05}" for number in range(40_000)])
        with Waiter(cluster, "lock", "--wait", "lock-39999", client="second"):
            wait_for_queue(cluster, "lock-39999", 1)
            begin(terminal, columns=120)
            lines = picture(terminal, "lock-39999")
            assert any("read so far" in line for line in lines), lines


def test_the_terminal_is_restored_after_signals_and_while_top_is_stopped():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        for end in ("\x03", "\x1c", signal.SIGTERM):
            modes = begin(terminal)
            picture(terminal, "NODE")
            terminal.say("\x1a")
            terminal.expect(LEAVE)
            terminal.expect("Stopped")
            assert is_as_before(terminal, modes)
            terminal.say("fg\n")
            terminal.expect(ENTER)
            picture(terminal, "NODE")
            if end == signal.SIGTERM:
                os.killpg(os.tcgetpgrp(terminal.fd), end)
            else:
                terminal.say(end)
            terminal.expect(LEAVE)
            assert is_as_before(terminal, modes)
            terminal.say("echo status $?\n")
            terminal.expect("status 0")
            terminal.expect("ready> ")


def test_kill_ends_a_top_that_is_stopped_or_in_the_background():
    with Cluster(followers=0) as cluster:
        for in_background in False, True:
            with Terminal(cluster) as terminal:
                begin(terminal)
                pid = os.tcgetpgrp(terminal.fd)
                terminal.say("\x1a")
                terminal.expect("Stopped")
                if in_background:
                    # The shell waits until top has stopped again, because it wants the terminal.
                    terminal.say("bg; wait %1; echo status $?\n")
                    terminal.expect(f"status {128 + signal.SIGTTOU}")
                terminal.say("kill %1\n")
                wait_until(lambda pid=pid: not is_alive(pid), "top ends")
                terminal.say("echo status $?\n")
                assert ENTER not in terminal.expect("status 0")


def test_top_ends_with_its_terminal_and_tells_when_no_node_answers():
    with Cluster(followers=0) as cluster:
        with Terminal(cluster) as terminal:
            begin(terminal)
            picture(terminal, "NODE")
            cluster.leader.kill()
            lines = picture(terminal, "no answer: ")
            assert any(re.match(r"leader +\S+ +-( +-)+$", line) for line in lines), lines
            cluster.leader.launch()
            picture(terminal, "leads in term")
            with open(f"/proc/{terminal.pid}/task/{terminal.pid}/children", encoding="utf-8") as file:
                (pid,) = file.read().split()
        wait_until(lambda: not is_alive(pid), "it ends")


def test_top_forgets_the_figures_of_a_node_that_hangs():
    with Cluster(settings=STEADY) as cluster, Terminal(cluster) as terminal:
        begin(terminal, "--server", ",".join(node.address for node in cluster.nodes))
        measured = re.compile(r"^follower-1 .* votes +\d+ +[0-9.]+ +[0-9.]+ ", re.M)
        wait_until(lambda: measured.search("\n".join(picture(terminal, "NODE"))), "it is measured")
        os.kill(cluster.followers[0].process.pid, signal.SIGSTOP)
        # What top has written before.
        while select.select([terminal.fd], [], [], 0)[0]:
            os.read(terminal.fd, 65536)
        terminal.text = ""
        # The first pictures can have the answer to the last question.
        for _ in range(3):
            terminal.expect(CLEAR)
        text = terminal.expect(CLEAR)
        os.kill(cluster.followers[0].process.pid, signal.SIGCONT)
        assert re.search(r"^follower-1 .* votes +\d+( +-)+\r?$", text, re.M), text


def test_the_terminal_is_restored_after_signals_that_top_does_not_use():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        for name in ("USR1", "ALRM", "PIPE"):
            modes = begin(terminal)
            picture(terminal, "NODE")
            with open(f"/proc/{terminal.pid}/task/{terminal.pid}/children", encoding="utf-8") as file:
                os.kill(int(file.read().split()[0]), getattr(signal, f"SIG{name}"))
            terminal.expect(LEAVE)
            assert is_as_before(terminal, modes)


def test_top_once_does_not_wait_long_for_a_node_that_hangs():
    with Cluster(settings=STEADY) as cluster:
        take(cluster, "w/a")
        cluster.wait_until_equal()
        os.kill(cluster.followers[0].process.pid, signal.SIGSTOP)
        begin = time.monotonic()
        status, out, _ = tool(cluster, "top", "--once", "--json", "--timeout", "1h", server=",".join(node.address for node in cluster.nodes))
        os.kill(cluster.followers[0].process.pid, signal.SIGCONT)
        assert status == 0 and time.monotonic() - begin < PATIENCE
        answer = json.loads(out)
        assert [hold["lock"] for hold in answer["longest_held"]] == ["w/a"], answer
        assert {node["name"]: node["answer_ms"] is not None for node in answer["nodes"]} == {"leader": True, "follower-1": False, "follower-2": True}


def test_top_measures_what_nodes_do():
    with Cluster(settings=STEADY) as cluster:
        # The first one, which answers most questions, does not lead.
        servers = ",".join(node.address for node in reversed(cluster.nodes))
        with Waiter(cluster, "bench", "--clients", "4", "--seconds", "1h", server=cluster.leader.address):
            wait_until(lambda: cluster.leader.status()["commit"] > 100, "clients are at work")
            answers = []

            def all_answer():
                answers.append(json.loads(tool(cluster, "top", "--once", "--json", server=servers)[1]))
                return all(node["behind"] is not None and node["sync_median_ms"] is not None for node in answers[-1]["nodes"])
            # A busy machine may keep a node from its answer for longer than top waits.
            wait_until(all_answer, "every node answers in time")
        answer = answers[-1]
        leader, *others = sorted(answer["nodes"], key=lambda node: node["state"] != "leads")
        assert answer["changes_per_second"] >= 0, answer
        assert leader["requests_per_second"] > 10 and 0 < leader["commit_median_ms"] <= leader["commit_p99_ms"], answer
        assert all(0 < node["sync_median_ms"] <= node["sync_p99_ms"] for node in answer["nodes"]), answer
        assert all(node["requests_per_second"] < 10 and node["commit_median_ms"] is None for node in others), answer


def test_top_shows_its_first_lines_in_any_window():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        take(cluster, "w/a")
        begin(terminal)

        def shown(last):
            text = picture(terminal, "NODE")
            return text if text[2].endswith(last) else None

        for lines, columns, last in ((24, 80, "COMMIT MS"), (13, 60, "ANSWER MS"), (5, 30, "STATE")):
            fcntl.ioctl(terminal.fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
            text = wait_until(lambda last=last: shown(last), f"the last column is {last}")
            assert "leads in term" in text[0] and len(text) <= lines, text


def test_top_has_the_problems_of_status_and_hides_the_locks_of_the_alarm():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        take(cluster, "dlock/alarm/mail/job/backup")
        begin(terminal)
        lines = picture(terminal, "No locks are held, except dlock's own.")
        assert lines[1] == tool(cluster, "status", "--problems")[1].strip() == "No problems." and "dlock/" not in "".join(lines), lines

        for number in range(6):
            assert tool(cluster, "run", "--every=1d", f"job-{number}-" + "x" * 15 * number, "false")[0] == 1
        listed = json.loads(tool(cluster, "status", "--problems", "--json")[1])["problems"]
        lines = picture(terminal, "6 problems: dlockctl status --problems")
        assert len(lines) <= 24 and all(len(re.sub(r"\x1b\[\d*m", "", line)) <= 80 for line in lines), lines
        assert [line[:20] for line in lines[3:8]] == [each["text"][:20] for each in listed[:4]] + [""], lines

        printed = tool(cluster, "top", "--once")[1]
        assert all(re.search(f"^{re.escape(each['text'])} +{re.escape(each['command'])}$", printed, re.M) for each in listed), printed
        answer = json.loads(tool(cluster, "top", "--once", "--json")[1])
        assert (answer["problems"], answer["count"], answer["longest_held"]) == (listed, 6, []), answer

        cluster.leader.kill()
        assert picture(terminal, "no answer: ")[1] == ""


@takes_long
def test_the_requests_of_top_for_the_problems_are_no_load():
    with Cluster(followers=0) as cluster, Terminal(cluster) as terminal:
        begin(terminal)
        picture(terminal, "NODE")
        pictures = "".join(terminal.expect(CLEAR) for _ in range(7))
        assert set(re.findall(r"^leader .* leads +\S+ +\S+ +([\d.]+) ", pictures, re.M)) == {"0.0"}, pictures


def test_top_says_how_many_nodes_it_hides():
    with Cluster(followers=4) as cluster, Terminal(cluster) as terminal:
        cluster.followers[2].kill()
        begin(terminal, lines=15)
        lines = picture(terminal, "3 more nodes are not shown, 1 of them without a link")
        assert len(lines) <= 15 and sum(line.startswith(("leader ", "follower-")) for line in lines[2:]) == 2, lines
