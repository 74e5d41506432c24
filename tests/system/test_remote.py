"""A machine with only the client follows dlock-remote(7), with Debian's sshd and nginx on the members."""
import json
import re
import time

import layer
from dlock import AT, BUILD, LEADER, PACKAGES, debs, wait_for_voters
from lab import wait_until
from test_guides import create, invite, section, type_in

ON_MEMBER, ON_CLIENT = section("dlock-remote", "SSH")
NGINX, SET_UP, HTTP_CLIENT = section("dlock-remote", "HTTPS")
SERVERS = re.search(r"^export .*\n", ON_CLIENT, re.M)[0]
IN_PYTHON = """
import dlock, sys
with dlock.lock("ci/python", wait=True):
    print("begun", flush=True)
    sys.stdin.read()
"""
# They print a line when they have their lock, and end with their input.
HOLDERS = {"ci/run": "dlockctl run --ttl 10s ci/run -- sh -c 'echo begun; exec cat'",
           "ci/python": f"python3 -c '{IN_PYTHON}'",
           "ci/c": "holder '' ci/c 10000 1000"}


def members_and_runner(labs):
    lab = labs.boot("web1", "web2", "web3", "runner")
    *members, runner = lab.hosts
    names = "".join(f"{host.address} {host.name}\n" for host in lab.hosts)

    def install(host):
        host.run("cat >>/etc/hosts", stdin=names)
        host.install_debs(debs(names=("dlockctl", "libdlock0", "python3-dlock") if host is runner else (*PACKAGES, "dlock-web")))
    lab.each(install)
    create(members[0])
    for host in members[1:]:
        type_in(host, invite(members[0], "dlockctl invite"))
    wait_for_voters(members[0], AT[LEADER], 3)
    return lab.hosts


def says(runner, command):
    done = runner.run(command, user="alice", check=False)
    return done.returncode, done.stdout + done.stderr


def shown(host, lock):
    return json.loads(host.run(["dlockctl", "--json", "show", lock], check=False).stdout)


def use_ssh(web1, web2, runner):
    runner.run("ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519", user="alice")
    web2.run("useradd carol")  # so ci gets another number there
    for host in web1, web2:
        host.run("systemctl start ssh")
        type_in(host, f"KEY='{runner.read('/home/alice/.ssh/id_ed25519.pub').strip()}'\n{ON_MEMBER}")
    assert web1.out("id -u ci") != web2.out("id -u ci")
    status, said = says(runner, f"{SERVERS}dlockctl lock --wait ci/a")
    assert status == 4 and said.count("Host key verification failed") == 2 and said.count("\n") == 1, said
    assert type_in(runner, ON_CLIENT, user="alice") == "deploying\n"
    assert says(runner, "ssh ci@web1 id") == (0, "")

    runner.run("mkdir -p ~/.ssh && cp ~alice/.ssh/known_hosts ~/.ssh && ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519")
    runner.push(BUILD / "tests/holder", "/usr/local/bin/holder")
    runner.run("chmod 755 /usr/local/bin/holder")
    for command in HOLDERS.values():
        done = runner.run(SERVERS + command, check=False)
        assert done.returncode != 0 and "ci@web2: Permission denied" in done.stderr, (command, done)
    # After these refusals, the sshd of Debian 13 blocks the runner for a while.
    for host in web1, web2:
        host.run("systemctl restart ssh")


def use_https(web1, runner):
    web1.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=web1 -addext subjectAltName=DNS:web1 "
             "-keyout /etc/nginx/dlock.key -out /etc/nginx/dlock.crt")
    runner.write("/usr/local/share/ca-certificates/web1.crt", web1.read("/etc/nginx/dlock.crt"))
    runner.run("update-ca-certificates")
    web1.write("/etc/nginx/conf.d/dlock.conf", NGINX)
    token = type_in(web1, SET_UP).splitlines()[-1]
    assert json.loads(type_in(runner, f"TOKEN={token}\n{HTTP_CLIENT}", user="alice"))["lock"] == "ci/build"

    def curl(words):
        return f"curl -s -o /dev/null -w '%{{http_code}}' {words}"
    put = f"-u ci:{token} -X PUT https://web1/v1/locks/"
    for words, status in ((put.replace(token, "wrong") + "ci/a", "401"), ("https://web1/v1/locks", "401"), (put + "backup", "403"),
                          (put + "ci/a?also=backup", "403"), (put + "ci/a?also=ci/b", "201")):
        assert runner.out(curl(words)) == status, words
    terraform = f"TOKEN={token}\n" + HTTP_CLIENT.partition("\n")[2]
    for method, address, name, status in ("LOCK", "LOCK", "a", "200"), ("LOCK", "LOCK", "b", "423"), ("UNLOCK", "UNLOCK", "a", "200"):
        assert runner.out(terraform + curl(f"""-X {method} --json '{{"ID": "{name}"}}' $TF_HTTP_{address}_ADDRESS""")) == status
    # Without the setting, nginx ends a wait after a minute.
    web1.run("dlockctl lock --ttl 65s ci/long")
    return time.monotonic(), runner.start(curl(put + "ci/long?wait_ms=600000"), bound=300)


@layer.needs("remote")
def test_a_machine_with_only_the_client_follows_the_guide(labs):
    web1, web2, web3, runner = members_and_runner(labs)
    begin, long_wait = use_https(web1, runner)
    use_ssh(web1, web2, runner)
    _, said = says(runner, f"{SERVERS}dlockctl lock terraform/a")
    assert "ci on leader may not take it" in said, said
    assert long_wait.communicate()[0] == "201" and time.monotonic() - begin > 60

    runner.run(f"{SERVERS}dlockctl lock ci/kept", user="alice")
    holders = {lock: runner.start(f"{SERVERS}exec {command}", user="alice", bound=300) for lock, command in HOLDERS.items()}
    for holder in holders.values():
        assert holder.stdout.readline().startswith(("begun", "granted")), holder.stderr.read()
    tokens = {lock: shown(web3, lock)["token"] for lock in holders}
    assert "ci@web1" in web3.run("dlockctl run --try ci/run true", check=False).stderr
    web1.power_cut()
    # Only a renewal through web2 lets a lease outlast this one, which is longer and begins later.
    wait_until(lambda: web3.ok("dlockctl lock --ttl 35s clock"), "a new leader")
    web3.run("dlockctl run --wait clock true", bound=120)
    assert tokens == {lock: shown(web3, lock)["token"] for lock in holders}
    for lock, holder in holders.items():
        out, error = holder.communicate(timeout=60)
        assert holder.returncode == 0 and "lost" not in out and not error, (lock, out, error)
    runner.run(f"{SERVERS}dlockctl unlock ci/kept", user="alice")
    for lock in "ci/run", "ci/python", "ci/kept":
        assert web3.run(["dlockctl", "check", "--consistent", lock], check=False).returncode == 1, lock
    wait_until(lambda: not runner.ok("pgrep -x 'ssh|dlock-tunnel'") and not web2.ok("pgrep -u ci dlockctl"), "the end of all tunnels")
