"""Docker or podman on a host of the layer "app-containers", with bridges and published ports, but without a registry."""
import subprocess
import sys

from dlock import ROOT
from image_stock import ADDRESS, ARCHIVE, FOR_APPLICATIONS, PORT, TARBALL
from lab import Host, wait_until

sys.path.append(str(ROOT / "tests"))
from checkouts import windows_checkout
from guides import ENGINE, examples

BASE = "localhost/base"
SOURCE = "/srv/dlock"
MAKE_IMAGE = f"make image BASE={BASE} CFLAGS=-O0"
# It stands in for the public image of this name, and also has curl and redis-py.
PYTHON = "python:3-slim"
PYTHON_FILE = f"""FROM {BASE}
RUN apt-get update && apt-get install -y --no-install-recommends {FOR_APPLICATIONS} && rm /usr/lib/python3*/EXTERNALLY-MANAGED
"""
# A host may have no controllers in its cgroups. It cannot raise its limits either, which crun would try.
PODMAN_SETTINGS = """[containers]
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
pids_limit = 0
[engine]
runtime = "runc"
"""
BUILD_SECONDS = 2400
# For the layer "containers", whose hosts have no overlayfs above their own, and no rights for a bridge.
DOCKER = '{"storage-driver": "vfs", "bridge": "none", "iptables": false, "ip6tables": false, "ip-forward": false}'
STORAGE = '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n'
LIMITS = '[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]\npids_limit = 0\n'


def examples_for(engine: str, heading: str) -> list[str]:
    """Those under this heading of dlock-programming(7)."""
    return [each.text.replace("docker ", f"{engine} ") for each in examples("dlock-programming", ENGINE) if each.heading == heading]


def start(host: Host, engine: str) -> None:
    """The engine then has the image BASE, in which apt works."""
    # The host's root is an overlay, on which an engine cannot make its own.
    host.run("for name in docker containers; do mount --mkdir -t tmpfs images /var/lib/$name; done")
    host.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    host.run(f"systemd-run -q python3 -m http.server --bind {ADDRESS} --directory {ARCHIVE} {PORT}")
    if engine == "docker":
        host.run("systemctl start docker", bound=180)
    else:
        host.write("/etc/containers/containers.conf", PODMAN_SETTINGS)
    host.run(f"{engine} import -c 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' {TARBALL} {BASE}", bound=300)
    wait_until(lambda: host.ok(f"curl -fI http://{ADDRESS}:{PORT}/Packages"), "the archive")


def start_small(host: Host, engine: str) -> None:
    """On a host of the layer "containers". The engine then has the image localhost/empty, into which a test can mount the host's /usr."""
    host.write("/etc/docker/daemon.json", DOCKER)
    host.write("/etc/containers/storage.conf", STORAGE)
    host.write("/etc/containers/containers.conf", LIMITS)
    if engine == "docker":
        host.run("systemctl start docker", bound=180)
    host.run(f"cd / && tar -c bin lib* | {engine} import -c 'ENV PATH=/usr/bin' - localhost/empty", bound=180)


def push_source(host: Host) -> None:
    """Fills SOURCE as git does on Windows, and with a strict umask."""
    with windows_checkout(".dockerignore", "LICENSE", "Makefile", "include", "packaging", "src") as checkout:
        source = subprocess.check_output(["tar", "-c", "--exclude=.git", "."], cwd=checkout)
    host.run(f"umask 077 && mkdir {SOURCE} && tar -x --no-same-owner --no-same-permissions -C {SOURCE}", stdin=source)


def check_notices(host: Host, run: str) -> None:
    """The image that this command starts has the notices for dlockctl."""
    text = host.out(f"{run} sh -c 'cat /usr/local/share/doc/dlock/*'")
    for words in ("The dlock authors", "inih: Copyright", "json-c: Copyright", "libmd: Copyright", "libunistring: Copyright", "GNU LESSER"):
        assert words in text, words


def build(host: Host, engine: str, image: str, directory: str) -> None:
    host.run([engine, "build", "-t", image, directory], bound=BUILD_SECONDS)


def write_application(host: Host, engine: str, dockerfile: str, program: str) -> None:
    """Fills /srv/shop, and builds the image on which its Dockerfile stands."""
    host.write("/srv/python/Dockerfile", PYTHON_FILE)
    build(host, engine, PYTHON, "/srv/python")
    host.write("/srv/shop/Dockerfile", dockerfile)
    host.write("/srv/shop/app.py", program, mode=0o644)
