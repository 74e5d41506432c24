"""dlock-web as a unit of systemd."""
import re

from dlock import LEADER, PATIENCE, ROOT, debs, install, set_ini
from lab import wait_until

HEALTH = "wget -qO- --tries=1 --timeout=60 http://127.0.0.1:7480/health"


def test_a_wrong_setting_does_not_close_the_sockets(labs):
    (a,) = labs.boot("a").hosts
    install(a)
    a.install_debs(debs(names=["dlock-web"]))
    a.run(["systemctl", "start", LEADER, "dlock-web.socket"])
    good = a.read("/etc/dlock/web.ini")
    a.write("/etc/dlock/web.ini", "[web]\nhostss = x\n")
    a.run(f"({HEALTH}) >/dev/null 2>&1 & exit 0")
    # More often than systemd's usual start limit allows.
    wait_until(lambda: int(a.out("journalctl -u dlock-web.service -o cat | grep -c 'unknown key hostss' || true")) > 6, "starts that fail", PATIENCE)
    assert a.is_active("dlock-web.socket")
    a.write("/etc/dlock/web.ini", good)
    a.run("systemctl restart dlock-web")
    assert '"healthy":true' in a.out(HEALTH)
    # A start opens sockets that somebody stopped.
    a.run("systemctl stop dlock-web.socket dlock-web.service && systemctl start dlock-web.service")
    assert a.is_active("dlock-web.socket") and '"healthy":true' in a.out(HEALTH)


def test_the_examples_of_the_manual_let_another_host_read(labs):
    manual = (ROOT / "packaging/man/dlock-web.8.md").read_text(encoding="utf-8")
    enable, address = (re.search(rf"^```{language}\n(.*?)^```$", manual, re.M | re.S)[1] for language in ("sh", "ini"))
    a, b = labs.boot("a", "b").hosts
    install(a)
    a.install_debs(debs(names=["dlock-web"]))
    restart = re.search(r"Then run `(.*?)`", manual)[1]
    a.run(f"systemctl start {LEADER} && {enable}")
    # dlock-web has never run, runs, has ended, and has no sockets. Each time, the address has another port.
    for port, state in enumerate(("true", HEALTH, "systemctl stop dlock-web.service", "systemctl stop dlock-web.socket"), 7480):
        set_ini(a, "web.ini", web__allow_remote="no")
        a.run(f"systemctl try-restart dlock-web.service && {state}")
        set_ini(a, "web.ini", web__allow_remote="yes")
        a.write("/etc/systemd/system/dlock-web.socket.d/override.conf", address.replace("10.0.0.1:7480", f"{a.address}:{port}"))
        a.run(f"systemctl daemon-reload && {restart}")
        assert '"healthy":true' in b.out(HEALTH.replace("127.0.0.1:7480", f"{a.address}:{port}")), state
        # The sockets also start it again after a stop.
        a.run("systemctl stop dlock-web.service")
        assert '"healthy":true' in a.out(HEALTH), state
