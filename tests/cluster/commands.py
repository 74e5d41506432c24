"""Runs dlockctl and dlockd to their end."""
import os
import shutil
import subprocess

from nodes import DLOCKCTL, DLOCKD, PATIENCE


def inherited_variables():
    """MUTATION turns a planted bug on."""
    return {name: os.environ[name] for name in ("PATH", "MUTATION") if name in os.environ}


def variables_of(cluster, home, server=None):
    """A client gets its own home, so that the real one learns of no test cluster."""
    return {**inherited_variables(), "HOME": str(home), "DLOCK_SERVER": server or cluster.nodes[-1].address}


def tool(cluster, *arguments, server=None, user=None, **environment):
    """(exit status, stdout, stderr) of dlockctl at the last follower, or the node named by server."""
    program = DLOCKCTL
    if user:
        # The tree may be in a home that others may not look into.
        program = cluster.directory / "dlockctl"
        if not program.exists():
            shutil.copy(DLOCKCTL, program)
    home = cluster.directory / f"home-{user or 0}"
    home.mkdir(exist_ok=True)
    if user:
        os.chown(home, user, user)
        cluster.directory.chmod(0o755)
    variables = {**variables_of(cluster, home, server), **environment}
    done = subprocess.run([program, *arguments], capture_output=True, text=True, timeout=2 * PATIENCE, env=variables, user=user, stdin=subprocess.DEVNULL,
                          check=False)
    return done.returncode, done.stdout, done.stderr


def dlockd(node, *arguments):
    done = subprocess.run([DLOCKD, "--config-dir", node.config, *arguments], capture_output=True, text=True, timeout=30, stdin=subprocess.DEVNULL, check=False)
    return done.returncode, done.stdout, done.stderr
