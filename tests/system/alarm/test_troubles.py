"""What hosts report about themselves: src/trouble/README.md. The faults are made at once, so their waits overlap."""
import shlex

from dlock import NODES, SOCKETS, debs, three_hosts
from lab import wait_until
from services import WITH_WEB, problems, wait_for_no_problem, write_units

APP = "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
# It keeps more connections open than one user may have, and sends a request on another one twice a second.
CROWD = """
import socket, time
def connect():
    each = socket.socket(socket.AF_UNIX)
    each.connect("/run/dlock-web/http.sock")
    return each
while True:
    kept = [connect() for _ in range(1300)]
    for _ in range(8):
        with connect() as each:
            each.sendall(b"GET /v1/locks HTTP/1.0\\r\\n\\r\\n")
            each.recv(1000)
        time.sleep(0.5)
    kept.clear()
"""


def boot(labs):
    lab, hosts = three_hosts(labs, packages=debs(names=(*WITH_WEB, "dlock-reboot")))
    lab.each(lambda host: host.run("systemctl -q enable --now dlock-web.socket && useradd -m ann"))
    wait_for_no_problem(hosts)
    return hosts


def listed(hosts, subject, text, bound=180):
    """Waits until each host lists it. Returns its command."""
    for host in hosts:
        (problem,) = wait_until(lambda host=host: [each for each in problems(host) if each["subject"] == subject],
                                f"{subject} on {host.name}", bound)
        assert problem["text"].startswith(f"On {subject.split('/')[-1]}, ") and text in problem["text"], problem
    return problem["command"]


def advise(host, command):
    done = host.run(command, check=False)
    return done.stdout + done.stderr


def test_units_jobs_gateways_and_reboots(labs):
    hosts = a, b, c = boot(labs)
    a.run("systemctl stop dlock-web.socket")
    a.write("/etc/dlock/watch.d/bad", "COMMAND=\n")
    a.run("systemctl -q enable --now dlock-watch@bad")
    b.run("useradd otto && dlockctl job add --user otto sync '30 2 * * *' true && systemctl stop dlock-job-sync && userdel otto")
    b.run("systemctl start dlock-job-sync", check=False)
    b.run("dlockctl job add own '30 2 * * *' sh -c 'test -e /run/well || exit 125'")
    assert "125" in advise(b, "dlockctl job run own")
    c.run("systemctl -q enable dlock-alarm.timer && systemctl stop dlock-alarm.timer")
    c.write("/etc/systemd/system/dlock-alarm.timer.d/bad.conf", "[Timer]\nOnCalendar=\n")
    b.run(["systemd-run", "-u", "crowd", "-p", "User=ann", "-p", "LimitNOFILE=2048", "python3", "-c", CROWD])
    c.run("systemd-run -u broken --wait false", check=False)
    c.run("touch -d '30 days ago' /run/reboot-required && systemctl start dlock-reboot")
    c.write("/run/systemd/system/dlock-web.service.d/crash.conf", "[Service]\nExecStart=\nExecStart=false\n")
    c.run("systemctl daemon-reload && systemctl start --no-block dlock-web")

    assert "has an empty value" in advise(a, listed(hosts, "dlock-watch@bad.service/a", "has failed"))
    assert "217/USER" in advise(b, listed(hosts, "dlock-job-sync.service/b", "could not start its job: status 217"))
    assert "broken.service" in advise(c, listed(hosts, "reboot/c", "broken.service"))
    assert "FAILURE" in advise(c, listed(hosts, "dlock-web.service/c", "restarts again and again"))
    assert "LIMITS in dlock-web(8)" in advise(b, listed(hosts, "limits/dlock-web/b", "keeps refusing"))
    cure = listed(hosts, "dlock-web.socket/a", "is enabled, but stopped")
    assert "bad unit file setting" in advise(c, listed(hosts, "dlock-alarm.timer/c", "is enabled, but stopped"))
    # This job did start, and the status is that of its command.
    assert "dlock-job-own.service/b" not in [each["subject"] for each in problems(b)]

    for directory in ("", "root", "hold", "dlock-web"):
        assert not b.ok(f"touch /run/dlock-trouble/{directory}/forged", user="ann")
    assert not c.ok("rm -f /run/dlock-trouble/root/*", user="ann") and not c.ok(": >>/run/dlock-trouble/root/+reboot", user="ann")

    # The host lists its troubles without a node.
    c.run(["systemctl", "stop", *SOCKETS[NODES[2]], NODES[2]])
    listed([c], "reboot/c", "broken.service")
    c.run(["systemctl", "start", *SOCKETS[NODES[2]], NODES[2]])

    a.run(f"{cure} && systemctl disable -q dlock-watch@bad && systemctl reset-failed")
    b.run("systemctl stop crowd && useradd otto && systemctl start dlock-job-sync")
    b.run("touch /run/well && dlockctl job run own")
    c.run("rm -r /run/reboot-required /run/systemd/system/dlock-web.service.d /etc/systemd/system/dlock-alarm.timer.d")
    c.run("systemctl daemon-reload && systemctl start dlock-alarm.timer")
    wait_for_no_problem(hosts)


def test_services_on_hosts_that_are_in_no_queue(labs):
    hosts = a, b, c = boot(labs)
    write_units(hosts, app=APP, other=APP, disk=APP + "[Unit]\nRequiresMountsFor=/srv/disk\n")
    for host in hosts:
        host.run("echo 'tmpfs /srv/disk tmpfs noauto,nofail 0 0' >>/etc/fstab")
        host.run("systemctl daemon-reload && for name in app other disk; do dlockctl service add $name --ttl 10s; done", bound=300)
    wait_for_no_problem(hosts)

    b.run("systemctl kill -s STOP dlock-hold@app")
    c.write("/etc/systemd/system/dlock-hold@other.service.d/lost.conf", "[Service]\nEnvironment=DLOCK_SERVER=/run/nowhere\n")
    c.run("systemctl daemon-reload && systemctl restart --no-block dlock-hold@other")
    a.run(["systemd-run", "-u", "shell", "sh", "-c", "cd /srv/disk && exec sleep infinity"])
    a.run("dlockctl break --now --reason test disk")
    wait_until(lambda: b.is_active("disk") or c.is_active("disk"), "the next host to run it")

    command = listed(hosts, "disk/a", "srv-disk.mount has not stopped")
    # The status shows only the last attempts to unmount, and the hold kills some before they say why they fail.
    wait_until(lambda: "busy" in advise(a, command), "the advice to show the cause")
    assert "/run/nowhere" in advise(c, listed(hosts, "standby/other/c", "cannot wait for its lock"))
    b.run(shlex.split(listed(hosts, "dlock-hold@app.service/b", "hangs")))
    a.run("systemctl stop shell")
    c.run("rm /etc/systemd/system/dlock-hold@other.service.d/lost.conf && systemctl daemon-reload && systemctl restart --no-block dlock-hold@other")
    wait_for_no_problem(hosts)
