"""What several tests ask of a cluster by dlockctl, and dlockctl itself while it waits."""
import contextlib
import json
import os
import signal
import subprocess
import threading

import wire
from commands import tool
from nodes import DLOCKCTL, PATIENCE, wait_until
from runs import environment_of


class Waiter:
    """A dlockctl that waits. It is killed at the end of the context."""

    def __init__(self, cluster, *arguments, client=None, server=None, variables=None, **more):
        environment = {**environment_of(cluster), **({"DLOCK_SERVER": server} if server else {}), **(variables or {})}
        self.process = subprocess.Popen([DLOCKCTL, *(("--client", client) if client else ()), *arguments], env=environment, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True, **more)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def finish(self, bound=PATIENCE):
        out, error = self.process.communicate(timeout=bound)
        return self.process.returncode, out, error


class Watcher(Waiter):
    """A dlockctl that prints JSON lines until it is told to stop."""

    def __init__(self, cluster, *arguments, nodes=None):
        super().__init__(cluster, "--json", *arguments, server=",".join(node.address for node in nodes or cluster.nodes))
        self.lines, self.thread = [], threading.Thread(target=self.read, daemon=True)
        self.thread.start()

    def read(self):
        for line in self.process.stdout:
            self.lines.append(json.loads(line))

    def wait_for(self, condition, what="it is told"):
        wait_until(lambda: any(condition(line) for line in list(self.lines)), lambda: f"{what}: {self.lines[-5:]} {self.process.poll()}")

    def told(self):
        return [(line["kind"], line["lock"], line["token"]) for line in self.lines]

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        return self.end()

    def end(self):
        status = self.process.wait(PATIENCE)
        self.thread.join(PATIENCE)
        return status, self.process.stderr.read()


def shown(cluster, lock, server=None):
    status, out, error = tool(cluster, "--json", "show", "--consistent", lock, server=server)
    assert status in (0, 1), error
    return json.loads(out)


def tokens_of(cluster, lock, server=None):
    return [hold["token"] for hold in shown(cluster, lock, server)["holders"]]


def wait_for_queue(cluster, lock, count, server=None):
    wait_until(lambda: (shown(cluster, lock, server)["waiting"] or 0) == count, lambda: f"{count} wait: {shown(cluster, lock, server)}")


def take(cluster, *words, client="first", server=None):
    """The token of what is granted."""
    status, out, error = tool(cluster, "--client", client, "--json", "preempt", *words, server=server)
    assert status == 0, (out, error)
    return json.loads(out)["token"]


def give_back(cluster, token, *locks, client="first", server=None):
    assert tool(cluster, "--client", client, "release", "--token", str(token), *locks, server=server)[0] == 0


def history(cluster, *words, server=None):
    status, out, error = tool(cluster, "--json", "history", *words, server=server)
    assert status == 0, error
    return [json.loads(line) for line in out.splitlines()]


def pipelined(client, frames):
    """Sends all requests, and returns their results. It never has more of them on their way than a node reads."""
    answers, sent = {}, 0
    while len(answers) < len(frames):
        while sent < len(frames) and sent - len(answers) < 900:
            part = frames[sent:sent + 100]
            client.socket.sendall(b"".join(wire.frame(kind, sent + at, body) for at, (kind, body) in enumerate(part)))
            sent += len(part)
        kind, tag, data = client.receive()
        assert kind == wire.RESULT, kind
        answers[tag] = wire.Result(wire.Reader(data))
    return [answers[at] for at in range(len(frames))]

# Leadership goes back after so long.
RETURN_S = 10


def running(cluster):
    return [node for node in cluster.nodes if node.process and node.process.poll() is None]


def leader_of(cluster):
    """The node that leads in the highest term, by its own account."""
    leaders = [(status["term"], node.name) for node in running(cluster) if (status := node.status()) and status["role"] == "leader"]
    return next(node for node in cluster.nodes if node.name == max(leaders)[1]) if leaders else None


def wait_for_leader(cluster, name=None, bound=PATIENCE):
    def leads():
        leader = leader_of(cluster)
        return leader if leader and (not name or leader.name == name) else None
    return wait_until(leads, lambda: f"{name or 'somebody'} leads:\n" + "\n".join(node.log()[-600:] for node in cluster.nodes), bound)


def servers_of(nodes):
    return ",".join(node.address for node in nodes)


def members(cluster, node):
    status, out, error = tool(cluster, "--json", "members", server=node.address)
    assert status == 0, (status, error)
    return {member["name"]: member for member in map(json.loads, out.splitlines())}


def metrics(cluster, node):
    status, out, error = tool(cluster, "--json", "metrics", server=node.address)
    assert status == 0, error
    return json.loads(out)
