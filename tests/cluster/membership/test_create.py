"""dlockctl create sets up the first host, can be repeated, and leaves every existing cluster alone."""
import json
import shutil
import subprocess
import sys

from kinds import needs_root
from machines import Machines
from network import address
from nodes import DLOCKCTL, PATIENCE


def join_words(created):
    return created.stdout.splitlines()[-1].split()[1:]


def everything(host):
    settings = {path: path.read_text() for path in host.config.glob("*.ini")}
    return settings, host.running(), host.enabled(), host.directories()


def refuses(host, where, words):
    """In one line, and without a change."""
    before = everything(host)
    done = host.tool("create", where, check=False)
    assert (done.returncode, done.stdout, done.stderr.count("\n")) == (2, "", 1) and words in done.stderr, (where, done)
    assert everything(host) == before, where


@needs_root
def test_create_makes_a_cluster_and_then_keeps_it():
    with Machines(3) as (first, second, third):
        (first.config / "leader.ini").write_text("; mine\n[log]\nkeep_entries = 7000\n")
        created = first.tool("create", address(1))
        assert created.stdout.startswith(f"Created a cluster; its node listens on {address(1)}:7402.\n"), created
        assert (first.config / "leader.ini").read_text().startswith("; mine\n[log]\nkeep_entries = 7000\n")
        assert first.enabled() == ["dlock-leader"]
        token = int(first.tool("lock", "--quiet", "kept").stdout)
        first.cut_power()
        again = first.tool("create", f"{address(1)}:7402")
        assert again.stdout.startswith("This host has a cluster already"), again
        for host in (second, third):
            host.tool(*join_words(created))
        first.wait_for_voters("leader", "follower-1", "follower-2")

        process = (first.run_directory / "dlock-leader.pid").read_text()
        assert json.loads(first.tool("--json", "create", "--uses", "5", address(1)).stdout)["uses"] == 5
        assert (first.run_directory / "dlock-leader.pid").read_text() == process
        refuses(first, f"{address(1)}:7502", f"has a node already, dlock-leader on {address(1)}:7402")
        refuses(second, address(2), "has a node already, dlock-follower@1")
        assert json.loads(second.tool("--json", "check", "--consistent", "kept").stdout)["token"] == token

        # A host that has lost its database makes no second cluster.
        for host in (first, third):
            host.cut_power()
            shutil.rmtree(host.state)
            host.state.mkdir()
        refuses(first, address(1), "this host was in a cluster with")
        refuses(third, address(3), "has a node already, dlock-follower@2")


@needs_root
def test_create_refuses_what_is_wrong():
    with Machines(1) as (host,):
        for where in (address(2), "127.0.0.1", "0.0.0.0", "host1", "/run/x", "", f"{address(1)}:0", "fe80::1"):
            refuses(host, where, f"expected an IP address of this host that others can reach, such as {address(1)}")
        for text, words in (("[log]\nkeep_entries = many\n", "leader.ini:2: invalid keep_entries"),
                            ("[listen]\nclients = none\n", "expected the path of a socket"),
                            (f"[cluster]\njoin = {address(2)}\n", f"lets this host join {address(2)}")):
            (host.config / "leader.ini").write_text(text)
            refuses(host, address(1), words)
        (host.config / "leader.ini").unlink()

        listen = "import socket; s = socket.create_server(('', 7402)); print(flush=True); input()"
        with subprocess.Popen(host.command(sys.executable, "-c", listen), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as other:
            other.stdout.readline()
            refuses(host, address(1), "cannot listen on port 7402")
            other.communicate(b"\n", PATIENCE)

        host.lead(is_trial=True)
        refuses(host, address(1), "end it first with")
        host.cut_power()
        refuses(host, address(1), "end it first with")


@needs_root
def test_create_offers_to_end_a_trial_and_keeps_its_files():
    with Machines(1) as (host,):
        host.lead(is_trial=True)
        host.systemctl("enable", "--now", "dlock-follower@1")
        host.wait_for_voters("leader", "follower-1")
        other_user = host.command("env", f"XDG_STATE_HOME={host.top}/other", DLOCKCTL, "lock", "--quiet", "x")
        subprocess.run(other_user, check=True, capture_output=True)
        screen = host.at_terminal("y", "create", address(1))
        assert "End it" in screen and "Created a cluster" in screen, screen
        assert host.enabled() == host.running() == ["dlock-leader"] and list(host.members()) == ["leader"]
        assert len(list(host.state.glob("*.before-create-*/dlock.db"))) == 2
        assert host.tool("check", "x", check=False).returncode == 1
        subprocess.run(other_user, check=True, capture_output=True)
