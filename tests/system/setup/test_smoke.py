"""The packages in short, for every suite: they install, work, and leave nothing behind."""
import json

import applications
import layer
from dlock import BUILD, NODES, PACKAGES, debs, install
from lab import wait_until
from services import NGINX, UNITS, WITH_WEB, apt_upgrade, is_calm, need_a_tmpfs, settle
from test_guides import create, type_in
from test_package import assert_nothing_left, inventory
from watcher import Watcher, ask_here, serves, uses

# Each command ends when its work is done. This only ends a hang; a slow machine needs a tenth of it.
BOUND_S = 600


def test_packages_install_work_and_leave_nothing(labs):
    (a,) = labs.boot("a").hosts
    before = inventory(a)
    install(a)
    a.install_debs(debs(names=["dlock-web"]))

    a.run(["systemctl", "start", *NODES], bound=BOUND_S)
    a.run(["dlockctl", "--timeout", f"{BOUND_S}s", "preempt", "lock"], bound=BOUND_S)
    assert a.ok("dlockctl check lock")

    # systemd starts it with the first request. Its user is the one who asks.
    a.run("systemctl start dlock-web.socket")
    request = "wget -qO- --method=PUT --header='Content-Type: application/json' --body-data='{}' http://127.0.0.1:7480/v1/locks/web"
    owner = json.loads(a.run(request, user="alice", bound=BOUND_S).stdout)["owner"]
    assert owner.endswith("-" + a.out("id -u alice")) and a.ok("dlockctl check web"), owner
    assert a.ok("systemd-analyze security --no-pager --threshold=20 dlock-web.service")

    a.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n")
    a.write("/etc/systemd/system/app.service.d/hold.conf", "[Unit]\nBindsTo=dlock-hold@app.service\nAfter=dlock-hold@app.service\n")
    a.run("systemctl daemon-reload && systemctl -q add-wants dlock-hold@app.service app.service && systemctl -q enable dlock-hold@app")
    a.run("systemctl start app", bound=BOUND_S)
    assert a.is_active("dlock-hold@app.service", "app.service") and a.ok("dlockctl check app")

    # The lease is long, because this machine may be slow.
    a.write("/etc/systemd/system/app-2.service", "[Service]\nExecStart=sleep infinity\n")
    a.write("/etc/systemd/system/dlock-hold@app-2.service.d/slow.conf", "[Service]\nEnvironment='OPTIONS=--ttl 10min'\n")
    slow = f"dlockctl --timeout {BOUND_S}s"
    assert "app-2 runs on this host" in a.out(f"{slow} service add app-2", bound=BOUND_S)
    assert "app-2: stays here" in a.run(f"{slow} drain", check=False, bound=BOUND_S).stdout
    assert "goes on running" in a.out(f"{slow} undrain && {slow} service remove app-2", bound=BOUND_S)
    a.run("systemctl stop app-2 && rm -r /etc/systemd/system/*app-2.service*")

    a.install_debs(list((BUILD / "deb").glob("python3-dlock_*.deb")))
    assert a.out(["python3", "-c", f"import dlock; print(dlock.lock('python', timeout={BOUND_S}).acquire().lock)"], bound=BOUND_S) == "python"

    a.run(["apt-get", "-q", "-y", "purge", "python3-dlock", "dlock-web", *PACKAGES], bound=BOUND_S)
    assert a.unit("app.service", "ActiveState") == "inactive"
    a.run("rm -r /etc/systemd/system/app.service* && systemctl daemon-reload")
    assert_nothing_left(a, before)


@layer.needs("nginx")
def test_nginx_runs_on_one_of_two_hosts(labs):
    """A short choice of system/service/test_postgresql.py, system/service/test_servers.py and system/service/test_supervisor.py."""
    def prepare(host):
        host.install_debs(debs(names=WITH_WEB))
        host.write(f"{UNITS}/dlock-hold@.service.d/slow.conf", "[Service]\nEnvironment='OPTIONS=--ttl 10min'\n")
        need_a_tmpfs(host, web)
        host.run("systemctl -q enable --now dlock-web.socket nginx", bound=BOUND_S)

    web, slow = NGINX._replace(mount="/srv/data"), f"dlockctl --timeout {BOUND_S}s"
    lab = labs.boot("a", "b")
    a, b = hosts = lab.hosts
    lab.each(prepare)
    type_in(b, create(a), bound=BOUND_S)
    for host in hosts:
        assert "witness" in host.run(f"{slow} service add nginx --check 'pidof nginx'", bound=BOUND_S).stderr
    assert settle(hosts, web) == [a, b] and not uses(b, web)
    with Watcher(hosts, web, slack_s=60) as watcher:
        apt_upgrade(b, "nginx")
        b.run("systemctl start nginx && systemctl restart nginx")
        wait_until(lambda: is_calm(b), "the standby to have no job")
        process = a.unit("nginx", "MainPID")
        a.run("systemctl stop nginx")
        wait_until(lambda: serves(a, web), "the supervisor to start it again")
        assert a.unit("nginx", "MainPID") != process
        assert b.out(f"{slow} service move nginx b", bound=BOUND_S).startswith("nginx: b has it after ")
        assert serves(b, web) and not uses(a, web)
        wait_until(lambda: [ask_here(host, web) for host in hosts] == [503, 200], "/here to follow")
    assert watcher.answers > 0

    # From system/client/test_shutdown.py.
    applications.install(a)
    running = applications.start([applications.make(a, way, stop_s=2, ttl_s=BOUND_S) for way in ("plain", "http")])
    a.poweroff()
    applications.assert_nothing_held(running, b)
