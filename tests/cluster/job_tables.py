"""Deploys named tables to the hosts of job_hosts.py, starts their jobs, and kills a deploy at a chosen request."""
import contextlib
import json
import os
import pathlib
import select
import socket
import subprocess
from collections.abc import Iterator

from commands import tool
from job_hosts import Host, Site
from nodes import PATIENCE, empty, wait_until
from rescues import begin_anew

Result = tuple[int, str, str]


def words_of(host: Host, text: str, table: str | None) -> list[str]:
    file = host.config / f"{table}.jobs"
    file.write_text(f"# jobs\n{text}\n")
    return ["job", "apply", *(["--table", table] if table else []), "--remove", str(file)]


def deploy(host: Host, text: str, *options: str, table: str | None = "shop") -> Result:
    """With table=None, it applies a plain file."""
    return host.ctl(*words_of(host, text, table), *options)


def deployed(host: Host, text: str, *options: str, table: str | None = "shop") -> str:
    """Returns all that the command has printed."""
    status, out, error = deploy(host, text, *options, table=table)
    assert status == 0, (status, out, error)
    return out + error


def begin_deploy(host: Host, text: str, table: str = "shop", **variables: str) -> subprocess.Popen[str]:
    place = host.days.host(**host.place() | variables)
    return subprocess.Popen([*place["program"], *words_of(host, text, table)], env=place["environment"], text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def relay(client: socket.socket, node: socket.socket, writes: int) -> None:
    """Returns when the client has ended, or wants to write once more than it may."""
    with contextlib.suppress(ConnectionError):
        while True:
            source = select.select([client, node], [], [], PATIENCE)[0][0]
            data = source.recv(1 << 20)
            writes -= source is client
            if not data or writes < 0:
                return
            (node if source is client else client).sendall(data)


def kill_deploy(host: Host, text: str, writes: int, table: str = "shop") -> bool:
    """Kills the command after so many writes to its node. Returns False if it has ended before."""
    path, address = host.config / "relay", host.place()["DLOCK_SERVER"]
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as node:
        listener.bind(str(path))
        listener.listen()
        listener.settimeout(PATIENCE)
        node.connect(address)
        # The units get both addresses, and use the second one.
        with begin_deploy(host, text, table, DLOCK_SERVER=f"{path},{address}") as process, listener.accept()[0] as client:
            path.unlink()
            relay(client, node, writes)
            has_ended = bool(select.select([client], [], [], 0)[0]) and not client.recv(1)
            process.kill()
    # The node takes this process for the client, so the lease would have to expire.
    host.ctl("break", "--now", "--reason", "killed", f"dlock/table/{table}")
    return not has_ended


def start_timers(host: Host) -> subprocess.Popen[str]:
    """Starts the service of each enabled timer."""
    jobs = [timer.stem.removeprefix("dlock-job-") for timer in sorted(host.units.glob("timers.target.wants/*"))]
    return host.shell("\n".join(host.start_line(job) for job in jobs))


def work_of(*hosts: Host) -> list[str]:
    """The timers of these hosts fire at once. Returns what the commands have printed, also in starts by systemctl."""
    said = "".join(each.communicate(timeout=PATIENCE)[0] for each in [start_timers(host) for host in hosts])
    for output in (host.units / "output" for host in hosts if (host.units / "output").exists()):
        said += output.read_text()
        output.unlink()
    return sorted(line for line in said.splitlines() if not line.startswith("dlockctl: "))


def jobs_of(host: Host) -> dict[str, bool]:
    """The listed jobs, each with whether it is paused."""
    return {job["job"]: job["paused"] for job in map(json.loads, host.ctl("--json", "jobs")[1].splitlines())}


def problems_of(host: Host) -> list[str]:
    return [each["text"] for each in json.loads(host.ctl("--json", "status", "--problems")[1])["problems"]]


def restore_site(site: Site, file: pathlib.Path) -> None:
    """All nodes are lost, and the hosts keep their units."""
    site.kill()
    begin_anew(site.leader, file, "--grants-after=0s")
    for node in site.followers:
        empty(node)
        node.bring_up()
    site.wait_for_voters(len(site.nodes))
    for host in site.hosts:
        host.ctl("forget-cluster")
    tool(site, "forget-cluster", server=site.leader.address)


def slow_job(site: Site, name: str) -> str:
    return f"{name}: @hourly root while test -e {site.directory}/slow; do sleep 0.05; done; echo slow\n"


@contextlib.contextmanager
def hanging_run(site: Site, host: Host, name: str) -> Iterator[None]:
    """The slow job of this name runs on the host until the block ends."""
    (site.directory / "slow").touch()
    with start_timers(host) as run:
        try:
            wait_until(lambda: site.job(name)["result"] == "runs", "the run begins")
            yield
        finally:
            os.unlink(site.directory / "slow")
        run.communicate(timeout=PATIENCE)
