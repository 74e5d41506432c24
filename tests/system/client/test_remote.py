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
FIRST_JOB, LAST_JOB = section("dlock-remote", "Lock in one job, and unlock in another")[0].splitlines()
# An HTTPS site that is there before dlock. It has no name, like Debian's example.
SITE = """server { listen 443 ssl; ssl_certificate /etc/nginx/dlock.crt; ssl_certificate_key /etc/nginx/dlock.key; return 200 shop; }"""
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
    web2.run("useradd --system carol")  # so ci gets another number there
    for host in web1, web2:
        host.run("systemctl start ssh && sed -i 's/^PASS_MAX_DAYS.*/PASS_MAX_DAYS 60/' /etc/login.defs")
        type_in(host, f"umask 077\nKEY='{runner.read('/home/alice/.ssh/id_ed25519.pub').strip()}'\n{ON_MEMBER}")
    assert web1.out("id -u ci") != web2.out("id -u ci")
    assert re.search(r"^Password expires\s*: never$", web1.out("chage -l ci"), re.M)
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


def check_rights_of_key(web1, runner):
    web1.run("dlockctl job add backup @daily -- true && dlockctl job run backup && dlockctl lock ci/of-root")
    assert says(runner, f"{SERVERS}dlockctl reset-period backup")[0] == 2
    # The job must stay due, but its timer would run it a minute after the boot.
    web1.run("systemctl stop dlock-job-backup.timer && dlockctl reset-period backup")
    for words in ("lock other", "run --at @daily backup true", "job pause backup", "job forget backup web1",
                  "unlock ci/of-root", "break --reason test ci/of-root", "allow other ci", "invite", "backup copy", "drain"):
        status, said = says(runner, f"{SERVERS}dlockctl {words}")
        assert status not in (0, 3, 4, 121, 122), (words, said)
    assert shown(web1, "ci/of-root")["token"] and web1.ok("dlockctl job run backup")
    for words, seen in (("list", "ci/of-root"), ("jobs", "backup"), ("members", "web2"), ("allow", "terraform/"), ("history backup", "backup"),
                        ("run --at @daily ci/nightly echo ran", "ran")):
        assert seen in runner.out(f"{SERVERS}dlockctl {words}", user="alice"), words


def run_pipeline(web1, runner):
    """Each job begins without the files of the one before. The last ones log in to the other member."""
    def job(line, number, servers=SERVERS):
        return says(runner, f"{servers}export PIPELINE={number} XDG_STATE_HOME=$(mktemp -d)\n{line}")[0]
    other = SERVERS.replace("ssh://ci@web1,", "")
    assert job(FIRST_JOB, 41) == 0
    assert job(LAST_JOB, 42, other) == 1 and web1.ok("dlockctl check --consistent ci/staging")
    assert job(LAST_JOB, 41, other) == 0 and not web1.ok("dlockctl check --consistent ci/staging")


def use_https(web1, runner):
    web1.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=web1 -addext subjectAltName=DNS:web1 "
             "-keyout /etc/nginx/dlock.key -out /etc/nginx/dlock.crt")
    runner.write("/usr/local/share/ca-certificates/web1.crt", web1.read("/etc/nginx/dlock.crt"))
    runner.run("update-ca-certificates")
    web1.write("/etc/nginx/sites-enabled/shop", SITE)
    web1.run("systemctl start nginx")
    web1.write("/etc/nginx/conf.d/dlock.conf", NGINX)
    password = type_in(web1, f"umask 077\n{SET_UP}").splitlines()[-1]
    wait_until(lambda: runner.ok("curl -s https://web1:7443/"), "nginx has reloaded")
    assert runner.out("curl -s https://web1/") == "shop" and not web1.ok("cat /etc/nginx/dlock.passwords", user="alice")
    assert json.loads(type_in(runner, f"PASSWORD={password}\n{HTTP_CLIENT}", user="alice"))["lock"] == "ci/build"

    def curl(words):
        return f"curl -s -o /dev/null -w '%{{http_code}}' {words}"
    put = f"-u ci:{password} -X PUT https://web1:7443/v1/locks/"
    get = f"-u ci:{password} https://web1:7443"
    for words, status in ((put.replace(password, "wrong") + "ci/a", "401"), ("https://web1:7443/v1/locks", "401"), (put + "backup", "403"),
                          (put + "ci/a?also=backup", "403"), (put + "ci/a?also=ci/b", "201"), (get + "/v1/locks/backup", "403"),
                          *((get + path, "404") for path in ("/v1/locks", "/v1/jobs", "/v1/events", "/metrics"))):
        assert runner.out(curl(words)) == status, words
    # A password releases the locks of www-data, but not those of another user of dlock-web.
    for user, status in ("www-data", "204"), ("alice", "403"):
        held = json.loads(web1.out(f"curl -s -X PUT http://127.0.0.1:7480/v1/locks/ci/{user}", user=user))["token"]
        assert runner.out(curl(f"-X DELETE {get}/v1/locks/ci/{user}?token={held}")) == status, user
    terraform = f"PASSWORD={password}\n" + HTTP_CLIENT[HTTP_CLIENT.index("export"):]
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
    check_rights_of_key(web1, runner)
    run_pipeline(web1, runner)
    assert long_wait.communicate()[0] == "201" and time.monotonic() - begin > 60

    runner.run(f"{SERVERS}dlockctl lock ci/kept", user="alice")
    holders = {lock: runner.start(f"{SERVERS}exec {command}", user="alice", bound=300) for lock, command in HOLDERS.items()}
    for holder in holders.values():
        assert holder.stdout.readline().startswith(("begun", "granted")), holder.stderr.read()
    tokens = {lock: shown(web3, lock)["token"] for lock in holders}
    said = web3.run("dlockctl run --try ci/run true", check=False).stderr
    assert "@runner?" in said, said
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
