"""dlockctl service add with --address and --check: dlock-address@ and dlock-check@ in their sandboxes."""
import contextlib
import os
import signal

from dlock import debs, one_host, three_hosts
from lab import wait_until

FOUR, SIX = "10.77.0.100", "2001:db8::100"
UNITS = "/etc/systemd/system"
# It listens on the floating addresses only, so it fails if they are not usable at its start.
PROGRAM = f"""#!/usr/bin/python3
import select, socket
servers = [socket.create_server(("{FOUR}", 80)), socket.create_server(("{SIX}", 80), family=socket.AF_INET6)]
while True:
    for server in select.select(servers, [], [])[0]:
        with server.accept()[0] as client:
            client.sendall(socket.gethostname().encode())
"""
ASK = "import socket, sys; print(socket.create_connection((sys.argv[1], 80), 2).recv(64).decode())"
CHECK = f"""[ ! -e /etc/ill ] || {{ echo "100% ill" '\\n'; exit 3; }}; python3 -c '{ASK}' {FOUR}"""


def floating(host):
    return [address for address in (FOUR, SIX) if f" {address}/" in host.out("ip -o address show dev host0")]


def serves(client, host):
    return all(client.run(["python3", "-c", ASK, address], check=False).stdout.strip() == host.name
               for address in (FOUR, SIX))


def reason(host, name):
    return host.run(["cat", f"/run/dlock-check/{name}"], check=False).stdout


def here(host):
    request = "import http.client as h; c = h.HTTPConnection('localhost', 7480); c.request('GET', '/here/my-app'); "
    return int(host.out(["python3", "-c", request + "print(c.getresponse().status)"]))


@contextlib.contextmanager
def frozen(host):
    """Its systemd and all programs of dlock stand still. The kernel goes on."""
    pids = host.out("pidof dlockctl dlock-address dlock-check dlockd").split()
    os.kill(host.leader, signal.SIGSTOP)
    host.run(["kill", "-STOP", *pids])
    yield
    host.run(["kill", "-CONT", *pids])
    os.kill(host.leader, signal.SIGCONT)


def test_addresses_move_with_a_service_whose_check_fails(labs):
    def prepare(host):
        host.write("/usr/local/bin/my-app", PROGRAM, 0o755)
        host.write(f"{UNITS}/my-app.service", "[Service]\nExecStart=/usr/local/bin/my-app\n")
        host.write("/etc/systemd/network/10-host0.network.d/six.conf",
                   f"[Network]\nAddress=2001:db8::{lab.hosts.index(host) + 1}/64\n")
        host.install_debs(debs(names=["dlock-web"]))
        host.run("networkctl reload && systemctl start dlock-web.socket")
        wait_until(lambda: "2001:db8" in host.out("ip -6 address show dev host0 -tentative"), "an IPv6 address")

    lab, (a, b, c) = three_hosts(labs)
    lab.each(prepare)
    for host in (a, b):
        host.run(["dlockctl", "service", "add", "my-app", "--address", FOUR, "--address", SIX, "--check", CHECK])
    wait_until(lambda: serves(c, a), "a serves both addresses")
    assert (floating(a), floating(b), here(a), here(b)) == ([FOUR, SIX], [], 200, 503)

    a.run("systemctl restart systemd-networkd && networkctl reconfigure host0")
    wait_until(lambda: serves(c, a), "the addresses are back")

    # Failures count at once only after a success.
    wait_until(lambda: here(a) == 200, "a check succeeds")
    a.run("touch /etc/ill")
    wait_until(lambda: serves(c, b), "b serves both addresses")
    assert reason(a, "my-app").startswith("the check exited with 3: see "), reason(a, "my-app")
    assert "the check exited with 3: 100% ill" in a.messages("dlock-check@my-app.service")
    wait_until(lambda: here(b) == 200, "the check passes on b")
    assert (floating(a), floating(b), here(a)) == ([], [FOUR, SIX], 503)

    wait_until(lambda: "a (unhealthy)" in c.out("dlockctl service"), "a waits again")
    a.run("rm /etc/ill")
    with frozen(b):
        wait_until(lambda: floating(a), "a takes the service back")
        assert not floating(b)
        wait_until(lambda: serves(c, a), "a serves both addresses")

    # On a busy host, the stop can take too long. Then it fails too.
    a.write("/run/systemd/system/dlock-address@my-app.service.d/fails.conf", "[Service]\nExecStopPost=/bin/false\n")
    a.run("systemctl daemon-reload && dlockctl service remove my-app")
    assert not floating(a) and not a.out("systemctl list-units --plain --no-legend 'dlock-address@*' 'dlock-check@*'")


def test_a_unit_that_fails_or_lacks_its_address_is_ill_without_a_command(labs):
    a = one_host(labs)
    name = r"odd\x2dname@a:b-c"
    a.write(UNITS + r"/odd\x2dname@.service", "[Service]\nExecStart=/bin/sleep infinity\n")
    a.write(f"{UNITS}/dlock-check@.service.d/times.conf", "[Service]\nEnvironment=EVERY=200ms GRACE=1s\n")
    a.run("ip link add spare type bridge && ip address add 192.0.2.1/24 dev spare && ip link set spare up")
    a.run(["dlockctl", "service", "add", name, "--address", "192.0.2.100"])
    wait_until(lambda: "192.0.2.100/32" in a.out("ip address show dev spare"), "the address is there")

    for _ in range(3):
        assert not reason(a, name)
        process = a.unit(f"{name}.service", "MainPID")
        a.run(["kill", "-KILL", process])
        wait_until(lambda old=process: a.unit(f"{name}.service", "MainPID") not in ("0", old), "it is back")
    assert reason(a, name).startswith(f"{name}.service has failed\n")

    a.run("ip link delete spare")
    wait_until(lambda: "192.0.2.100" in reason(a, name) or "dlock-address@" in reason(a, name), "it lacks the address")
    assert a.is_active(f"{name}.service"), "with nowhere to go it stays"

    a.run("dlockctl drain; apt-get -q -y purge dlockctl")
    assert not a.out(f"find {UNITS} /run /etc/dlock -name dlock.conf -o -name dlock-check -o -name drained")
    a.run(["systemctl", "start", f"{name}.service"])


def test_a_busy_host_gets_the_time_to_delete_the_address_before_it_releases_the_lock(labs):
    a = one_host(labs)
    unit = "dlock-address@app.service"
    # On a busy host, systemd needs seconds to start a command in its sandbox.
    slow = "[Service]\nExecStopPost=\nExecStopPost=sh -c 'sleep 3; exec /usr/libexec/dlock/dlock-address --delete $ADDRESS'\n"
    a.write(f"{UNITS}/{unit}.d/slow.conf", slow)
    a.write(f"{UNITS}/app.service", "[Service]\nExecStart=/bin/sleep infinity\nTimeoutStopSec=1\n")
    a.run(f"dlockctl service add app --address {FOUR}")
    wait_until(lambda: floating(a), "the address is there")
    assert not [text for text in a.messages("dlock-hold@app.service") if "is killed" in text]

    a.run("dlockctl service stop app")
    assert not floating(a) and not a.journal(f"UNIT={unit}", "UNIT_RESULT=timeout")

    # Now the main process cannot delete the address.
    a.write(f"{UNITS}/{unit}.d/killed.conf", "[Service]\nKillSignal=SIGKILL\n")
    a.run("systemctl daemon-reload && dlockctl service start app")
    wait_until(lambda: floating(a), "the address is back")
    a.run("dlockctl service stop app")
    assert not floating(a)
