"""What dlock-cluster(7) says about containers.

systemd-nspawn leaves cgroups behind on a machine without systemd. So unshare and chroot make the container, with the
mounts and the command of the example.
"""
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE, ROOT, Cluster

sys.path.append(str(ROOT / "tests"))
from guides import CONTAINER, examples

NOBODY = 65534


def example():
    """(what it mounts, its command)"""
    (found,) = examples("dlock-cluster", CONTAINER)
    return re.findall(r"--bind-ro=(\S+)", found.text), shlex.split(found.text.splitlines()[-1])


def in_a_new_container(cluster, *command, user=0):
    """(exit status, output). The image has echo and glibc. The container has no settings and no network."""
    sources = {"/run/dlock": cluster.directory, "/usr/bin/dlockctl": DLOCKCTL}
    # A build with sanitizers needs their libraries, too.
    libraries = re.findall(r"(/\S+) \(", subprocess.check_output(["ldd", shutil.which("echo"), DLOCKCTL], text=True))
    lines = ["mount -t tmpfs -o mode=755 image $0", "cd $0", "mkdir -p proc root run/dlock usr/bin",
             "touch usr/bin/dlockctl", "mount -t proc proc proc", f"cp {shutil.which('echo')} usr/bin",
             f"cp --parents {' '.join(set(libraries))} .",
             *(f"mount --bind -o ro {sources[path]} .{path}" for path in example()[0]),
             f'exec chroot --userspec={user}:{user} . "$@"']
    with tempfile.TemporaryDirectory() as image:
        done = subprocess.run(["unshare", "--mount", "--net", "--pid", "--kill-child", "sh", "-ec", "\n".join(lines),
                               image, *command], env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root"},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE, check=False)
    return done.returncode, done.stdout


@needs_root
def test_a_container_uses_the_node_of_its_host_and_its_root_is_an_operator():
    with Cluster(followers=0) as cluster:
        cluster.directory.chmod(0o755)
        for user in (0, NOBODY):
            assert in_a_new_container(cluster, *example()[1], user=user) == (0, "working\n")
        with cluster.leader.client("on-the-host") as client:
            client.preempt("db")
        breaking = ("dlockctl", "--client", "app", "break", "--reason", "a test", "db")
        status, output = in_a_new_container(cluster, *breaking, user=NOBODY)
        assert status == 2 and "permission denied" in output, output
        status, output = in_a_new_container(cluster, *breaking)
        assert status == 0 and "was broken" in output, output


@needs_root
def test_a_new_container_releases_the_lock_of_an_earlier_one_only_with_its_client_id():
    with Cluster(followers=0) as cluster:
        for name, options, expected in (("a", [], 1), ("b", ["--client", "app"], 0)):
            assert in_a_new_container(cluster, "dlockctl", *options, "lock", name)[0] == 0
            status, output = in_a_new_container(cluster, "dlockctl", *options, "unlock", name)
            assert status == expected, output
