"""On a host whose /proc has hidepid=2, a user sees neither sudo nor what it runs. They must end with their lock anyway."""
import layer
from dlock import NO, ask, one_host
from lab import wait_until

LOST = 120
STOPPED = "and everything it started were stopped"


def runs(host, command):
    return host.ok(["pgrep", "-fx", command])


def lose_lock(host, lock, holder, command):
    """Breaks the lock, and takes it. Returns whether the command still ran then."""
    wait_until(lambda: runs(host, command) or holder.poll() is not None, f"{command} to run")
    host.run(["dlockctl", "break", "--reason", "test", lock])
    return host.ok(["dlockctl", "run", "--wait", lock, "--", "pgrep", "-fx", command])


def as_service(*words):
    """A service gets no cgroup from dlockctl, and this one does not end what is left in its own."""
    return ["systemd-run", "-q", "--pipe", "--wait", "--collect", "--uid=alice", "-p", "KillMode=process", *words]


def commands_end_in_time(host):
    host.write("/usr/local/bin/undumpable", "#!/usr/bin/python3\nimport ctypes, subprocess, sys\n"
               "ctypes.CDLL(None).prctl(4, 0)\nsubprocess.run(sys.argv[1:])\n", 0o755)
    for number, line in enumerate(("exec sudo {}", "sudo {}; true", "sudo -u bob {}; true", "undumpable {}; true")):
        lock, command = f"run/{number}", f"sleep 30{number}"
        holder = host.start(as_service("dlockctl", "run", "--ttl", "10s", lock, "--", "sh", "-c", line.format(command)))
        assert not lose_lock(host, lock, holder, command), line
        said = holder.communicate(timeout=60)[1]
        assert holder.returncode == LOST and STOPPED in said, (line, said)


def a_script_with_hold_for_ends_with_its_sudo(host):
    script = "dlockctl lock --ttl 10s --hold-for $$ script; sudo sleep 310; true"
    holder = host.start(as_service("sh", "-c", script.replace("$", "$$")))
    wait_until(lambda: runs(host, "sleep 310"), "the script")
    host.run("dlockctl break --reason test script")
    holder.communicate(timeout=60)
    wait_until(lambda: not runs(host, "sleep 310"), "the end of what the script ran", 10)


def the_sudo_of_a_killed_script_keeps_its_lock(host):
    script = "dlockctl lock --hold-for $$ killed; sudo sleep 311; true"
    holder = host.start(as_service("-u", "killed", "sh", "-c", script.replace("$", "$$")))
    wait_until(lambda: runs(host, "sleep 311"), "the script")
    host.run("systemctl kill --kill-whom=main --signal=KILL killed")
    assert not host.ok("dlockctl lock --wait=12 killed")
    host.run(["pkill", "-fx", "sleep 311"])
    holder.communicate(timeout=60)
    host.run("dlockctl lock --wait=5 killed")


def a_unit_whose_lease_has_expired_does_not_release_that_of_the_next(host):
    """One unit takes and releases the lock with sudo in a script, and the other with commands of its own."""
    lock, unlock = "dlockctl lock --wait --lock-delay 0 units --ttl", "dlockctl unlock units"
    host.run(f"systemd-run -u by-sudo --uid=alice sh -c 'sudo {lock} 1s; sleep 312; sudo {unlock}; touch /tmp/tried'")
    wait_until(lambda: runs(host, "sleep 312"), "the script")
    for unit, ttl in (("first", "1s"), ("second", "1h")):
        host.run(f"systemd-run -u {unit} -p Type=oneshot -p RemainAfterExit=yes -p 'ExecStop=-{unlock}' -E HOME=/root {lock} {ttl}")
    host.run(["pkill", "-fx", "sleep 312"])
    wait_until(lambda: host.ok("test -e /tmp/tried"), "the unlock of the script")
    host.run("systemctl stop first")
    assert ask(host, "show", "units")[1]["ttl_ms"] == 3600000
    host.run("systemctl stop second")
    assert ask(host, "check", "--consistent", "units")[0] == NO


def a_command_that_cannot_be_killed_is_not_called_stopped(host):
    command = "sleep 320"
    holder = host.start(as_service("dlockctl", "run", "--ttl", "4s", "deaf", "--", "sudo", "env", "--ignore-signal=TERM", *command.split()))
    assert lose_lock(host, "deaf", holder, command)
    assert "cannot be killed" in holder.stderr.readline()
    host.run(["pkill", "-KILL", "-fx", command])
    said = holder.stderr.read()
    assert holder.wait(60) == LOST and STOPPED not in said and "was not permitted to kill" in said, said


def a_hidden_client_that_dies_leaves_the_queue(host):
    """The node sees no process of another user, and must not take a living one for dead either."""
    host.run("dlockctl lock queue")
    waiter = host.start(as_service("-u", "waiter", "dlockctl", "run", "--wait", "--ttl", "10min", "queue", "true"))
    wait_until(lambda: ask(host, "show", "queue")[1].get("waiting"), "the waiter")
    host.run("systemctl kill --signal=KILL waiter")
    waiter.communicate(timeout=60)
    host.run("dlockctl unlock queue")
    wait_until(lambda: ask(host, "check", "queue")[0] == NO, "the lock to be free", 30)


@layer.needs("readme")
def test_commands_under_sudo_end_with_their_lock(labs):
    host = one_host(labs)
    host.write("/etc/sudoers.d/alice", "alice ALL=(ALL) NOPASSWD:ALL\n", 0o440)
    host.run("mount -o remount,hidepid=2 /proc")
    assert not host.ok("test -e /proc/1", user="alice")
    for step in (commands_end_in_time, a_script_with_hold_for_ends_with_its_sudo, a_hidden_client_that_dies_leaves_the_queue,
                 the_sudo_of_a_killed_script_keeps_its_lock, a_unit_whose_lease_has_expired_does_not_release_that_of_the_next,
                 a_command_that_cannot_be_killed_is_not_called_stopped):
        step(host)
