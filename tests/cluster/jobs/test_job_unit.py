"""The exit status of the unit of a job tells a failed start from each status of its command (O34)."""
import subprocess

from commands import tool
from nodes import DLOCKCTL, PATIENCE, Cluster
from runs import environment_of

NOT_BEGUN = 223


def start(cluster, *words, pid="$$"):
    """As systemd does it, with the drop-in of the package."""
    return subprocess.run(["sh", "-c", f'SYSTEMD_EXEC_PID={pid} exec "$@"', "sh", DLOCKCTL, "run", *words], capture_output=True,
                          env=environment_of(cluster, DLOCK_JOB_UNIT="1"),
                          timeout=PATIENCE, check=False).returncode


def test_only_a_start_that_could_not_begin_has_the_reserved_status():
    with Cluster(followers=0) as cluster:
        plain, broken = cluster.directory / "plain", cluster.directory / "broken"
        plain.touch()
        broken.write_text("#!/nowhere\n")
        broken.chmod(0o755)
        for words, usual in ((("a", plain), 126), (("a", "/nowhere"), 127), (("a", broken), 127), (("--at=never", "a", "true"), 125),
                             (("--unknown", "a", "true"), 125), (("--server=/nowhere", "--timeout=100ms", "a", "true"), 122)):
            assert (start(cluster, *words), start(cluster, *words, pid="1")) == (NOT_BEGUN, usual), words
        for status, shown in ((0, 0), (3, 3), (122, 122), (127, 127), (198, 198), (199, 1), (200, 1), (NOT_BEGUN, 1), (243, 1), (244, 244)):
            assert start(cluster, "--every=1d", f"job{status}", "sh", "-c", f"exit {status}") == shown
        assert "status 223" in tool(cluster, "status", "--problems")[1]
        # A run inside the job is no main process of a unit.
        assert start(cluster, "outer", DLOCKCTL, "run", "inner", "/nowhere") == 127
