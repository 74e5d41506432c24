"""dlockctl run as the main process of a service, and units that a hold stops in other ways than by BindsTo=."""
from dlock import ALL_SOCKETS, NODES, one_host
from lab import wait_until

UNITS = "/etc/systemd/system"
HOLD = "dlock-hold@app.service"
# It uses libsystemd, which compares LISTEN_PID and WATCHDOG_PID with its own number.
SERVER = """#!/usr/bin/python3
import ctypes, os, select, socket, time
systemd = ctypes.CDLL("libsystemd.so.0")
assert systemd.sd_listen_fds(0) == 1 and systemd.sd_watchdog_enabled(0, None) > 0
listener = socket.socket(fileno=3)
systemd.sd_notify(0, b"READY=1\\nMAINPID=%d" % os.getpid())
begin = time.monotonic()
while not os.path.exists("/run/hang"):
    systemd.sd_notify(0, b"WATCHDOG=1\\nSTATUS=%d" % (time.monotonic() - begin))
    if select.select([listener], [], [], 0.2)[0]:
        with listener.accept()[0] as connection:
            connection.send(b"served")
time.sleep(1000)
"""
CLIENT = "import socket; print(socket.create_connection(('127.0.0.1', 8080)).recv(10).decode())"
WATCHDOG_S = 5


def shown(host, unit, name):
    return host.out(["systemctl", "show", "--value", "-p", name, unit]).strip()


def test_the_command_has_the_socket_the_watchdog_and_the_notifications(labs):
    host = one_host(labs)
    host.write("/usr/local/bin/server", SERVER, 0o755)
    host.write(f"{UNITS}/app.socket", "[Socket]\nListenStream=127.0.0.1:8080\n")
    host.write(f"{UNITS}/app.service", f"[Service]\nType=notify\nTimeoutStartSec=infinity\nWatchdogSec={WATCHDOG_S}\n"
                                       "ExecStart=dlockctl run --wait app -- server\n")
    host.run("systemctl daemon-reload && systemctl start app.socket")
    assert host.out(["python3", "-c", CLIENT]).strip() == "served"
    wait_until(lambda: int(shown(host, "app", "StatusText") or 0) > WATCHDOG_S, "it outlives its watchdog's time")
    assert shown(host, "app", "ActiveState") == "active"
    assert host.read(f"/proc/{shown(host, 'app', 'MainPID')}/comm").strip() == "dlockctl"
    host.run("touch /run/hang")
    wait_until(lambda: shown(host, "app", "Result") == "watchdog", "the watchdog to notice the hang")


def test_a_unit_with_stop_propagated_from_stops_with_its_hold(labs):
    host = one_host(labs)
    for unit, lines in (("propagated", f"Wants={HOLD}\nStopPropagatedFrom={HOLD}"), ("requires", f"Requires={HOLD}")):
        host.write(f"{UNITS}/{unit}.service", f"[Unit]\n{lines}\nAfter={HOLD}\n[Service]\nExecStart=/bin/sleep infinity\n")
    host.run("systemctl daemon-reload && systemctl start propagated requires")
    wait_until(lambda: any("requires.service does not stop" in text for text in host.messages(HOLD)), "the warning about the other unit")
    host.run("dlockctl break --reason test app")
    wait_until(lambda: shown(host, "propagated", "ActiveState") in ("inactive", "failed"), "it stops")
    assert shown(host, "propagated", "Result") == "success"
    assert not [text for text in host.messages(HOLD) if "propagated.service does not stop" in text]


def test_a_host_whose_nodes_are_stopped_says_how_to_start_them(labs):
    host = one_host(labs)
    host.run(["systemctl", "stop", *ALL_SOCKETS, *NODES])
    advice = host.out("dlockctl status 2>&1 || true").strip().rpartition(": ")[2]
    assert advice == "systemctl restart dlock-follower@1 dlock-follower@2 dlock-leader", advice
    host.run(f"{advice} && dlockctl run --wait=2min app true")
