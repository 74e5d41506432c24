"""An application in Docker or podman on a member, by PRODUCTION in dlock-programming(7)."""
import json
import shlex

import engines
import layer
from dlock import NODES, debs, install, owner, wait_for_voters
from lab import Host, wait_until
from runner import Labs

HOLD = "import dlock, signal; dlock.lock('shop/held', ttl=3600).acquire(); signal.pause()"
OVER_TCP = "import redis; assert redis.from_url('redis://127.0.0.1:7479').lock('tcp', timeout=30).acquire()"


def with_options(run: str, options: str) -> str:
    return run.replace("--rm", f"--rm {options}")


def two_containers_take_turns_through_a_restart(host: Host, run: str, program: str) -> None:
    def has_waiter() -> bool:
        return json.loads(host.out("dlockctl show --json shop/deploy"))["waiting"] == 1

    # The work under the lock of HTTP lasts until a line of input comes.
    program = program.replace('HTTP:", grant)', 'HTTP:", grant); input()').replace("30000", "600000")
    command = f"{with_options(run, '-i')} python3 -c {shlex.quote(program)}"
    with host.start(command, bound=300) as first:
        holder = wait_until(lambda: owner(host, "shop/deploy"), "the first container to hold the lock")
        with host.start(command, bound=300) as second:
            wait_until(has_waiter, "the second container to wait")
            host.run("systemctl restart dlock-web")
            wait_until(has_waiter, "the second container to wait again")
            assert owner(host, "shop/deploy") == holder
            for container in first, second:
                output = container.communicate("\n")
                assert container.returncode == 0, output
    assert not owner(host, "shop/deploy")


def the_uid_decides(host: Host, run: str) -> None:
    stranger = run.replace("12345", "23456")
    assert "uid 23456 is not in the group dlock-redis" in host.run(stranger, check=False).stderr
    host.run("dlockctl allow --yes shop/report shop")
    assert "locked with Python" not in host.run(stranger, check=False).stdout
    host.run(run)

    breaking = with_options(run, "-v /usr/bin/dlockctl:/usr/bin/dlockctl:ro") + " dlockctl --client app break --reason test db"
    host.run("dlockctl lock db")
    assert "permission denied" in host.run(breaking, check=False).stderr
    host.run(breaking.replace("12345", host.out("id -u dlock")))


def a_container_outlives_the_sockets_and_its_death_frees_its_lock(host: Host, engine: str, run: str) -> None:
    host.run(f"{with_options(run, '-d --name shop')} sleep infinity")
    host.run("systemctl stop 'dlock-*.socket' " + " ".join(NODES), bound=180)
    host.run(["systemctl", "start", *NODES, "dlock-redis.socket", "dlock-web.socket"], bound=180)
    host.run(f"{engine} exec shop python3 app.py", bound=180)

    host.run([engine, "exec", "-d", "shop", "python3", "-c", HOLD])
    wait_until(lambda: owner(host, "shop/held"), "the container to hold its lock")
    host.run(f"{engine} kill shop")
    wait_until(lambda: not owner(host, "shop/held"), "the lock to be free")


def follow_the_recipe(labs: Labs, engine: str) -> None:
    prepare, run, program = (text.strip() for text in engines.examples_for(engine, "PRODUCTION"))
    (host,) = labs.boot("a").hosts
    engines.start(host, engine)
    engines.push_source(host)
    host.run(f"cd {engines.SOURCE} && {engines.MAKE_IMAGE}", bound=engines.BUILD_SECONDS)
    engines.write_application(host, engine, engines.examples_for(engine, "COMPOSE")[1], program)
    engines.build(host, engine, "localhost/shop", "/srv/shop")
    install(host)
    host.run(["systemctl", "start", *NODES])
    wait_for_voters(host, None, 3)
    for deb in debs(names=["dlock-redis", "dlock-web"]):
        host.push(deb, f"/var/tmp/{deb.name}")

    host.run(f"set -e; cd /var/tmp\n{prepare}", bound=300)
    output = host.out(run)
    assert "locked with Python" in output and "locked with Redis" in output and '"token"' in output, output
    host.run(f"{with_options(run, '--network host')} python3 -c {shlex.quote(OVER_TCP)}")
    engines.check_notices(host, run)
    two_containers_take_turns_through_a_restart(host, run, program)
    the_uid_decides(host, run)
    a_container_outlives_the_sockets_and_its_death_frees_its_lock(host, engine, run)


@layer.needs("app-containers")
def test_an_application_in_docker_locks_on_a_member(labs: Labs) -> None:
    follow_the_recipe(labs, "docker")


test_an_application_in_docker_locks_on_a_member.takes_long = True


@layer.needs("app-containers")
def test_an_application_in_podman_locks_on_a_member(labs: Labs) -> None:
    follow_the_recipe(labs, "podman")


test_an_application_in_podman_locks_on_a_member.takes_long = True
