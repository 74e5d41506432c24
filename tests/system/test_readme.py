"""The commands of README.md, by the letter, on a terminal. tests/newcomer.sh runs those that call make."""
import re
import sys

import layer
from dlock import AT, NODES, ROOT, debs, install, wait_for_voters
from lab import wait_until
from test_guides import CODE, DAY, first_steps, here

sys.path.append(str(ROOT / "tests"))
from guides import prints, readme, text_of

TEXT = (ROOT / "README.md").read_text(encoding="utf-8")
ONE_HOST, THREE_HOSTS = readme("One host with systemd"), readme("Three hosts")
# The commands of the first screen, with their comments, and those that stand in sentences.
COMMANDS = dict(zip(("locks", "jobs", "services"), re.findall(r"^    (.*)", TEXT.partition("\n## ")[0], re.M), strict=True))
COMMANDS |= {topic: re.search(f"`({start}.*?)`", TEXT)[1] for topic, start in
             (("problems", "dlockctl status --problems"), ("alarms", "dlockctl alarm add"), ("monitoring", "systemctl enable --now dlock-web"))}
MAIL_PACKAGE, WEB_PACKAGE = re.findall(r"the package `(.*?)`", TEXT)
PROMPT = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:[^$].*\n)*)", re.M)
APP = "[Service]\nExecStart=sleep infinity\n"
WITH_REDIS = 'import redis; db = redis.Redis(port=7479).lock("db", 30); print(db.acquire()); db.release()'
SOURCE = "/home/alice/dlock"
_, INSTALL, START = ONE_HOST[0].splitlines()
(STOPPED,) = re.findall(r"`(The voter named .*?)`", TEXT)
(PURGE,) = re.findall(r"`(apt-get purge .*?)`", TEXT)


def type_in(host, command, status=0, answer=None):
    """What the terminal shows. Where sudo is set up, alice types the command into a shell of sudo."""
    has_sudo = host.ok("test -e /etc/sudoers.d/alice")
    shell = ["env", f"--chdir={SOURCE}", "sudo"] if has_sudo else []
    terminal = [*shell, "env", "SHELL=/bin/bash", "script", "-qec", command, "/dev/null"]
    done = host.run(terminal, check=False, bound=300, user="alice" if has_sudo else None, stdin=answer)
    assert done.returncode == status, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.replace("\r", "")


def prepare(host):
    """The packages are where "make deb" leaves them."""
    host.write("/etc/sudoers.d/alice", "Defaults !fqdn\nalice ALL=(ALL) NOPASSWD: ALL\n", 0o440)
    for deb in debs()[0].parent.glob("*.deb"):
        host.push(deb, f"{SOURCE}/build/deb/{deb.name}")


def wait_until_it_reads(host, command, expected):
    """A node can lag for a moment."""
    wait_until(lambda: prints(expected, host.run(command, check=False).stdout), f"{command} to print\n{expected}")


def follow_one_host(host):
    shown = type_in(host, f"{START} && dlockctl")
    assert "No majority" not in shown, shown
    for node in NODES:
        wait_for_voters(host, AT[node], 3)
    for command, expected in PROMPT.findall(ONE_HOST[1]):
        if " check " in command:
            wait_until(lambda: host.ok("dlockctl check db"), "the node to know the grant")
        if "sqlite3" in command:
            wait_until_it_reads(host, command, expected)
        output = type_in(host, command, status=1 if "bob" in command else 0)
        assert prints(expected, output), f"{command}\n{output}\nis not\n{expected}"
    shown = type_in(host, f"stty cols 100; {ONE_HOST[2]}")
    assert prints(f"... {STOPPED} ...", shown) and re.search(r"follower-\d .* leads", shown), shown
    for verb in ("stop", "restart"):
        type_in(host, f"systemctl {verb} dlock-leader && dlockctl status --check")


def follow_commands(host):
    """The mail goes to a user of this host."""
    host.write("/etc/systemd/system/app.service", APP)
    type_in(host, f"apt-get install -y {MAIL_PACKAGE} ./build/deb/{WEB_PACKAGE}_*.deb")
    said = {topic: type_in(host, command.replace("ops@example.org", "alice@localhost")) for topic, command in COMMANDS.items()}
    assert said.pop("locks") == "deploying\n"
    assert "not enabled" not in said.pop("jobs") + said.pop("services")
    assert host.is_active("app.service", "dlock-job-backup.timer") and host.ok("dlockctl check app")
    assert said.pop("problems") == "No problems.\n"
    assert set(said) == {"alarms", "monitoring"}, f"nobody looks at {said}"
    wait_until(lambda: host.ok("grep 'Test of the alarm on web1' /var/mail/alice"), "the mail")
    for path, words in (("", "<title>"), ("metrics", "dlock_job_late"), ("v1/locks", '"app"')):
        assert words in host.out(f"wget -qO- http://127.0.0.1:7480/{path}")


def follow_redis(host):
    """The README leaves these commands to dlock-redis(8)."""
    quick_start = re.search(r"```sh\n(.*?)```", text_of("dlock-redis"), re.S)[1]
    type_in(host, f"set -e; cd build/deb\n{quick_start}")
    assert host.out(["python3", "-c", WITH_REDIS]) == "True"


def count_runs(lab):
    wait_until(lambda: not any(host.is_active("dlock-job-backup.service") for host in lab.hosts), "the job to end")
    return sum(len(host.journal("MESSAGE=backup")) for host in lab.hosts)


def follow_three_hosts(lab):
    """ten_minutes.py lets the timers start such a job."""
    first, *others = lab.hosts
    create, join = here(THREE_HOSTS[1]).splitlines()
    (code,) = CODE.findall(printed := type_in(first, create, answer="y\n"))
    join = CODE.sub(code, join)
    assert "End it" in printed and join in printed, printed
    for host in others:
        type_in(host, join)
    for host in lab.hosts:
        assert type_in(host, COMMANDS["locks"]) == "deploying\n"
        type_in(host, COMMANDS["jobs"])
    before = count_runs(lab)  # The timer of the trial may have run the job in the new cluster.
    type_in(first, "dlockctl job run backup")
    lab.each(lambda host: host.run("systemctl start dlock-job-backup"))
    assert count_runs(lab) == before + 1
    ((command, table),) = PROMPT.findall(THREE_HOSTS[2])
    if first.out("hostname") != first.name:  # long names are only counted
        table = table.replace("web1,web2,web3", "3 hosts")
    wait_until(lambda: prints(DAY.sub("...", table), type_in(first, f"stty cols 200; {command}")), f"{command} to print\n{table}")


def take_over_the_service(lab):
    """The service runs on the first host. The others get the same line, and one of them takes over."""
    first, *others = lab.hosts
    for host in others:
        host.write("/etc/systemd/system/app.service", APP)
        type_in(host, COMMANDS["services"])
    assert [host for host in lab.hosts if host.is_active("app.service")] == [first]
    first.power_cut()
    assert wait_until(lambda: sum(host.is_active("app.service") for host in others), "another host to take over") == 1
    first.boot()
    wait_until(lambda: all(host.ok("dlockctl status --check") for host in lab.hosts), "a healthy cluster")


def lock_as_alice(host):
    host.run("dlockctl run --wait hers -- true && dlockctl --server 127.0.0.1 status --check", user="alice")


def test_one_host(labs):
    (host,) = labs.boot("web1").hosts
    install(host)
    follow_one_host(host)


def test_just_after_the_install_dlockctl_says_how_to_start_a_node(labs):
    (host,) = labs.boot("web1").hosts
    install(host)
    said = type_in(host, "dlockctl", status=4)
    assert "install" not in said and "dlockctl create" in said, said
    type_in(host, re.search("systemctl start .*", said)[0])
    assert "db: granted" in type_in(host, "dlockctl lock db")


@layer.needs("readme")
def test_a_user_with_sudo_follows_it_purges_and_follows_it_again(labs):
    lab = labs.boot("web1", "web2", "web3")
    first = lab.hosts[0]
    lab.each(prepare)
    for _ in range(2):
        lab.each(lambda host: type_in(host, INSTALL))
        follow_one_host(first)
        lock_as_alice(first)
        follow_commands(first)
        follow_commands(first)
        follow_redis(first)
        follow_three_hosts(lab)

        # All that knew the trial goes on in the new cluster.
        lock_as_alice(first)
        type_in(first, "dlockctl job add --user alice her-job '0 3 * * *' -- true && dlockctl job run her-job")
        wait_until(lambda: first.ok("dlockctl check app") and first.is_active("app.service"), "the service")
        follow_commands(first)
        follow_redis(first)
        lab.each(lambda host: host.run("dlockctl status --check", user="alice"))
        first.run("sync --file-system /")
        take_over_the_service(lab)
        lab.each(lambda host: type_in(host, PURGE))
        assert not first.ok("test -e /etc/dlock || test -e /var/lib/dlock")


def test_adding_a_job_or_service_names_the_nodes_that_are_not_enabled(labs):
    (host,) = labs.boot("web1").hosts
    install(host)
    host.run(["systemctl", "start", *NODES])
    wait_for_voters(host, None, 3)
    host.write("/etc/systemd/system/app.service", APP)
    (advice,) = {re.search(r'not enabled.*"(.*)"', type_in(host, COMMANDS[row]))[1] for row in ("jobs", "services")}
    type_in(host, advice)
    assert "not enabled" not in type_in(host, COMMANDS["jobs"])
    host.reboot()
    wait_until(lambda: host.is_active("app.service"), "the service after the reboot")


def test_it_has_no_other_commands(_):
    blocks = {heading: len(readme(heading)) for heading in re.findall(r"^## (.*)", TEXT, re.M) if readme(heading)}
    assert blocks == {"Run it, test it": 1, "One host with systemd": 3, "Three hosts": 3}, blocks
    # ten_minutes.py runs these, as lines of dlock-cluster(7).
    assert all(line in "".join(first_steps()) for line in THREE_HOSTS[0].splitlines())
