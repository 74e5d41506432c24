"""The container for development with both engines and in Compose, as dlock-programming(7) describes it."""
import json
import os
import time

import engines
import layer
from dlock import ROOT
from engines import SOURCE
from lab import Host, wait_until
from runner import Labs

IMAGE = "localhost/dlock-dev"
ROUNDS = 20
# Ten times what a start or a stop takes. After that time, an engine would kill the container.
HANG_SECONDS = 10 + float(os.environ.get("SLACK", "0"))
COUNTERS = f"""services:
  app:
    command: python3 /shared/counter.py {ROUNDS}
    volumes: ["/srv/shared:/shared"]
"""
# For each line of input, it takes a new lock, and says whether its first one is lost.
SURVIVOR = """import sys, dlock
first = dlock.lock("first", ttl=3600, wait=60).acquire()
for line in sys.stdin:
    with dlock.lock("next", wait=60):
        print("lost" if first.lost else "held", bool(dlock.check("first")), flush=True)
"""


def follow_the_quick_start(labs: Labs, engine: str) -> Host:
    (host,) = labs.boot("laptop").hosts
    engines.start(host, engine)
    engines.push_source(host)
    start, lock = engines.examples_for(engine, "QUICK START")
    start = start.replace("make image", engines.MAKE_IMAGE)
    output = host.out(f"set -e; cd {SOURCE}\n{start}{lock}", bound=engines.BUILD_SECONDS)
    assert output.splitlines()[-1].startswith("hello: owner"), output[-500:]
    assert '"status":409' in host.out(lock)
    engines.check_notices(host, f"{engine} exec dlock")
    host.run(f"{engine} cp dlock:/usr/local/share/dlock /srv/wheel && python3 -m zipfile -e /srv/wheel/*.whl /srv/modules")
    host.run("cd /srv/wheel && ls go/go.mod go/dlock.go java/dlock/Dlock.java node/package.json node/dlock.cjs node/dlock.d.cts")
    notices = host.out("find /srv/modules -name LICENSE -o -name '*.copyright' | xargs cat")
    assert all(author in notices for author in ("the dlock authors", "Ben Hoyt", "Aaron D. Gifford")), notices
    return host


def wait_until_healthy(host: Host, engine: str) -> None:
    wait_until(lambda: host.out(f"{engine} ps -q --filter name=dlock --filter health=healthy"), "the health check to pass")


def seconds_of(host: Host, command: str) -> float:
    begin = time.monotonic()
    host.run(command)
    return time.monotonic() - begin


def check_the_container(host: Host, engine: str) -> None:
    wait_until_healthy(host, engine)
    assert "for development only" in host.out(f"{engine} logs dlock").splitlines()[0]
    assert host.out("ps -o uid= -C dlock-dev,dlockd,dlock-web,dlock-redis,socat | sort -u") == "7401"
    assert not host.ok(f"curl -m 5 http://{host.address}:7480/health")
    host.run(f"{engine} run --rm --network host {IMAGE} dlock-dev health")
    host.run(f"{engine} exec dlock dlockctl --client ann lock kept")

    stop = seconds_of(host, f"{engine} stop dlock")
    assert json.loads(host.out(f"{engine} container inspect dlock"))[0]["State"]["ExitCode"] == 0
    start = seconds_of(host, f"{engine} start dlock && until curl -f -m 1 127.0.0.1:7480/health; do sleep 0.05; done")
    image, base = json.loads(host.out(f"{engine} image inspect {IMAGE} {engines.BASE}"))
    megabytes = (image["Size"] - base["Size"]) / 1e6
    print(f"{engine}: the image adds {megabytes:.0f} MB, starts in {start:.1f} s, and stops in {stop:.1f} s", flush=True)
    assert megabytes < 30 and start < HANG_SECONDS and stop < HANG_SECONDS

    # A killed container leaves its locks to the next one, which is hardened, and serves others under its name.
    host.run(f"{engine} kill dlock && {engine} rm -f dlock && {engine} network create apps")
    host.run(f"{engine} run -d --name dlock --network apps --read-only --cap-drop ALL -v dlock:/data {IMAGE}")
    wait_until_healthy(host, engine)
    host.run(f"{engine} run --rm --network apps -e DLOCK_SERVER=dlock {IMAGE} dlockctl --client ann unlock kept")
    host.run(f"{engine} rm -f dlock && install -d -o 4321 /srv/data")

    assert "uid 7401 cannot write" in host.run(f"{engine} run --rm -v /srv/data:/data {IMAGE}", check=False).stderr
    host.run(f"{engine} run -d --name dlock --user 4321 -v /srv/data:/data {IMAGE}")
    wait_until_healthy(host, engine)
    host.run(f"{engine} rm -f dlock")


def three_applications_count(host: Host) -> None:
    def compose(words: str) -> str:
        return host.out(f"cd /srv/shop && docker-compose {words}", bound=engines.BUILD_SECONDS)

    project, dockerfile, program = engines.examples_for("docker", "COMPOSE")
    engines.write_application(host, "docker", dockerfile, program)
    host.write("/srv/shop/compose.yaml", project)
    assert "working with token" in compose("run --rm app")

    host.write("/srv/shop/compose.override.yaml", COUNTERS)
    host.write("/srv/shared/count", "0\n")
    host.push(ROOT / "tests/system/programs/counter.py", "/srv/shared/counter.py")
    compose("up -d --scale app=3")
    statuses = host.out(["docker", "wait", *compose("ps -a -q app").split()], bound=900)
    assert statuses.split() == ["0"] * 3, compose("logs")
    assert int(host.read("/srv/shared/count")) == 3 * 4 * ROUNDS
    compose("down")


def a_program_outlives_the_project(host: Host) -> None:
    def ask() -> str:
        print(file=program.stdin, flush=True)
        return program.stdout.readline().strip() or program.stderr.read()

    compose = f"docker-compose -f {SOURCE}/packaging/container/compose.yaml"
    host.run(f"{compose} up -d", bound=300)
    with host.start(["env", "DLOCK_SERVER=127.0.0.1", "PYTHONPATH=/srv/modules", "python3", "-c", SURVIVOR], bound=900) as program:
        assert ask() == "held True"
        for down, expected in (("down", "held True"), ("down --volumes", "lost False")):
            host.run(f"{compose} {down} && {compose} up -d", bound=300)
            assert ask() == expected


@layer.needs("app-containers")
def test_docker_builds_the_image_and_three_applications_count_in_compose(labs: Labs) -> None:
    host = follow_the_quick_start(labs, "docker")
    check_the_container(host, "docker")
    three_applications_count(host)
    a_program_outlives_the_project(host)


@layer.needs("app-containers")
def test_podman_builds_and_runs_the_image(labs: Labs) -> None:
    check_the_container(follow_the_quick_start(labs, "podman"), "podman")


test_docker_builds_the_image_and_three_applications_count_in_compose.takes_long = True
test_podman_builds_and_runs_the_image.takes_long = True
