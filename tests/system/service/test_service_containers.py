"""Containers of Debian's Docker and podman as services, set up as dlock-services(7) says."""
import layer
from base import SUITE
from dlock import wait_for_voters
from engines import DOCKER, LIMITS, STORAGE
from lab import wait_until
from services import UNITS, holds_for, listed, service_hosts, wait_for_problem, write_units
from test_guides import section, type_in
from watcher import Service, ports_of

PORT = 8080
SHOP, WEB = Service("shop"), Service("web")
# The hosts have no registry, no overlayfs above their own, and no rights for a bridge. The server ignores SIGTERM.
IMAGE = f"""mkdir -p /var/tmp/image && cd /var/tmp/image && cp /bin/busybox . && echo hello >index.html
tar -c . | {{}} import -c 'CMD ["/busybox", "httpd", "-f", "-p", "{PORT}"]' - localhost/web"""
COMPOSE = "services:\n  web:\n    image: localhost/web\n    network_mode: host\n    restart: unless-stopped\n"
ONESHOT = "Type=oneshot\nRemainAfterExit=yes\nExecStop=docker rm -f wrong\n"
WRONG = (
    ("ExecStart=docker run --rm localhost/web", "cannot kill the Docker containers of wrong.service"),
    ("ExecStart=sh -c 'exec docker-compose up'", "cannot kill the Docker containers of wrong.service"),
    (f"{ONESHOT}ExecStart=docker run -d --restart unless-stopped localhost/web", "has a restart policy"),
    ("ExecStart=podman run --rm localhost/web", "cannot kill the podman containers of wrong.service"),
    (f"{ONESHOT}ExecStart=docker run -d --restart=no localhost/web", None),
)


def servers(hosts):
    return [host for host in hosts if host.is_up() and PORT in ports_of(host)]


def wait_for_server(hosts, host):
    """No two hosts may serve meanwhile."""
    def serves():
        found = servers(hosts)
        assert len(found) < 2 or len(servers(hosts)) < 2, "the container runs on two hosts"
        return found == [host]
    wait_until(serves, f"the container to run on {host.name}", 180)


def wait_for_standby(hosts, service, holder):
    def is_settled():
        entry = listed(hosts[2], service)
        return entry.get("host") == holder.name and entry["state"] == "running" and entry["next"]
    wait_until(is_settled, f"{service.name} to run on {holder.name}, with a standby", 180)
    wait_for_voters(hosts[2], None, 3)


def move_cut_and_cut_power(hosts, service):
    """It begins on the first host, and ends on the second."""
    a, b, _ = hosts
    wait_for_server(hosts, a)
    wait_for_standby(hosts, service, a)
    move = a.start(f"dlockctl service move {service.name}", bound=180)
    wait_for_server(hosts, b)
    assert " has it after " in move.communicate()[0]
    wait_for_standby(hosts, service, b)
    b.lab.cut(b)
    wait_for_server(hosts, a)
    b.lab.heal()
    wait_for_standby(hosts, service, a)
    a.run("sync")
    a.power_cut()
    wait_for_server(hosts, b)
    a.boot()
    wait_for_standby(hosts, service, b)
    holds_for(5, lambda: servers(hosts) == [b], "the host that has booted starts no container")


def add_warns_of_wrong_units(host):
    host.write(f"{UNITS}/wrong.service", "[Service]\nExecStart=sleep infinity\n")
    assert "container" not in host.run("dlockctl service add wrong").stderr
    for lines, warning in WRONG:
        host.write(f"{UNITS}/wrong.service", f"[Service]\n{lines}\n")
        said = host.run("dlockctl service add --again wrong").stderr
        assert warning in said if warning else not said, (lines, said)
    host.write(f"{UNITS}/wrong.service", "[Service]\nExecStart=sleep infinity\n")
    host.run("systemctl daemon-reload && dlockctl service remove wrong && systemctl stop wrong")


@layer.needs("containers")
def test_a_compose_project_runs_on_one_host(labs):
    unit, command, _ = section("dlock-services", "CONTAINERS")
    _, hosts = service_hosts(labs)
    a, b, c = hosts
    add_warns_of_wrong_units(c)
    write_units([a, b], shop=unit)
    for host in (a, b):
        host.write("/etc/docker/daemon.json", DOCKER)
        host.write("/srv/shop/docker-compose.yml", COMPOSE)
        host.run(f"systemctl -q enable --now docker && {IMAGE.format('docker')}", bound=180)
        assert "container" not in type_in(host, f"exec 2>&1\n{command}sync", bound=180)
    move_cut_and_cut_power(hosts, SHOP)
    assert a.is_active("docker") and not a.out("docker ps -q")

    # The overlap that remains is a problem.
    b.run("systemctl kill --kill-who=main -s STOP docker")
    b.lab.cut(b)
    wait_until(lambda: servers(hosts) == [a, b], "the other host to take over", 180)
    b.lab.heal()
    wait_for_problem(c, "service-not-stopped", "shop.service")
    b.run("systemctl kill --kill-who=main -s CONT docker")
    wait_until(lambda: servers(hosts) == [a], "the old container to end")


test_a_compose_project_runs_on_one_host.takes_long = True


@layer.needs("containers")
def test_a_podman_container_runs_on_one_host(labs):
    _, _, quadlet = section("dlock-services", "CONTAINERS")
    _, hosts = service_hosts(labs)
    for host in hosts[:2]:
        host.write("/etc/containers/storage.conf", STORAGE)
        host.write("/etc/containers/containers.conf", LIMITS)
        host.run(IMAGE.format("podman"), bound=180)
        if SUITE == "bookworm":
            write_units([host], web="[Service]\nDelegate=yes\nExecStart=podman run --rm --replace --name web "
                                    "--cgroups=split --network host localhost/web\nTimeoutStopSec=10\n")
        else:
            host.write("/etc/containers/systemd/web.container", quadlet)
        assert "container" not in host.run("dlockctl service add web && sync", bound=180).stderr
    move_cut_and_cut_power(hosts, WEB)


test_a_podman_container_runs_on_one_host.takes_long = True
