"""The play of dlock-cluster(7), run by Debian's Ansible over ssh and sudo."""
import json
import re

import layer
from dlock import LEADER, ROOT, install, wait_for_voters
from lab import wait_until
from test_guides import here, section

SHIPPED_PLAY = "/usr/share/doc/dlockctl/examples/dlock.yml"
COMMAND = here(*section("dlock-cluster", "ANSIBLE")).strip()
CODE = r"([0-9A-Z]{5}-){6}[0-9A-Z]{3}"


def admit_alice(lab):
    """Alice on the first host has the play, and may administer all hosts."""
    first = lab.hosts[0]
    first.run("ssh-keygen -q -N '' -t ed25519 -f ~/.ssh/id_ed25519 && echo 'StrictHostKeyChecking accept-new' >~/.ssh/config", user="alice")
    key = first.read("/home/alice/.ssh/id_ed25519.pub")
    first.run("cat >~/dlock.yml", user="alice", stdin=here((ROOT / "packaging/examples/dlock.yml").read_text(encoding="utf-8")))

    def admit(host):
        host.run("mkdir -p ~/.ssh && cat >~/.ssh/authorized_keys", user="alice", stdin=key)
        host.write("/etc/sudoers.d/alice", "alice ALL=(ALL) NOPASSWD: ALL\n", 0o440)
        host.run("systemctl start ssh")

    lab.each(admit)


def prepare(lab):
    lab.each(install)
    admit_alice(lab)
    assert here(lab.hosts[0].read(SHIPPED_PLAY)) == lab.hosts[0].read("/home/alice/dlock.yml")


def play(host, command=COMMAND):
    """(its output, the number of changed tasks for each host, the same for failed ones). It logs all that it can."""
    done = host.run(f"cd && ANSIBLE_LOG_PATH=ansible.log {command} -vvv", user="alice", check=False, bound=1200)
    recap = re.findall(r"^\S+ +: ok=\d+ +changed=(\d+) +unreachable=0 +failed=(\d+)", done.stdout, re.M)
    assert recap and not re.search(CODE, done.stdout + done.stderr), done.stdout[-4000:] + done.stderr
    return done.stdout, [int(changed) for changed, _ in recap], [int(failed) for _, failed in recap]


def open_codes(host):
    return [json.loads(line)["id"] for line in host.out("dlockctl --json invite --list").splitlines()]


def logged_codes(host):
    return host.out(f"journalctl --sync; journalctl -q --all -o export | grep -aE '{CODE}'; "
                    f"grep -rlaE -D skip '{CODE}' /etc/dlock /var/lib/dlock /var/log /home /root /tmp", check=False)


@layer.needs("ansible")
def test_the_play_creates_a_cluster_and_leaves_no_code(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    prepare(lab)

    # One host cannot join, because it runs a trial.
    c.run(["systemctl", "start", LEADER])
    said, changed, failed = play(a)
    assert (changed, failed) == ([1, 1, 0], [0, 0, 1]), said[-4000:]
    assert re.search(r'"msg": "dlockctl: .*dlock-leader', said), said[-4000:]
    assert "TASK [Remove the rest]" not in said, "the other hosts must not go on"
    wait_for_voters(b, None, 2)
    assert open_codes(a) == []

    # The next run adds it, and keeps the code of somebody else.
    c.run(re.search(r"systemctl disable --now [\w@. -]+", said)[0])
    other = json.loads(a.out("dlockctl --json invite --guest"))
    said, changed, failed = play(a, COMMAND.removesuffix(" -e create=true"))
    assert (changed, failed) == ([0, 0, 1], [0, 0, 0]), said[-4000:]
    wait_for_voters(c, None, 3)
    assert open_codes(a) == [other["id"]]

    assert lab.each(logged_codes) == ["", "", ""]
    b.run(["logger", other["code"]])
    wait_until(lambda: logged_codes(b), "the search to find a code that is logged")


test_the_play_creates_a_cluster_and_leaves_no_code.takes_long = True


@layer.needs("lived-in")
def test_the_play_removes_only_what_the_inventory_has_a_group_for(labs):
    lab = labs.boot("a")
    (a,) = lab.hosts
    prepare(lab)
    a.run(f"set -e; dlockctl create {a.address}; dlockctl allow backup root; dlockctl job add backup @yearly -- true\n"
          "dlockctl alarm add mail; dlockctl service add nginx", bound=300)

    def parts():
        looks = {"rule": "dlockctl allow | grep -q ^backup", "job": "systemctl is-active dlock-job-backup.timer",
                 "alarm": "test -e /etc/dlock/alarm-to/mail", "service": "systemctl is-active dlock-hold@nginx"}
        return {part for part, command in looks.items() if a.ok(command)}

    command = f"{COMMAND} --limit {a.address}"
    _, changed, failed = play(a, command)
    assert (parts(), changed, failed) == ({"rule", "job", "alarm", "service"}, [0], [0]), (parts(), changed, failed)
    a.run("cat >~/groups.ini", user="alice", stdin="[backup]\n[web]\n")
    _, _, failed = play(a, f"{command} -i groups.ini")
    assert (parts(), failed) == ({"alarm"}, [0]), (parts(), failed)

    a.run("cat >~/groups.ini", user="alice", stdin=f"[jobs]\n{a.address}\n")
    a.run("cat >~/site.jobs", user="alice", stdin="KEY=tr0ub{{ador}}\ndump: @yearly root true\n")
    assert [play(a, f"{command} -i groups.ini {more}")[1] for more in ("--check", "", "")] == [[1], [1], [0]]
    assert "KEY=tr0ub{{ador}}" in a.out("dlockctl job export") and "tr0ub" not in a.out("journalctl --sync; journalctl; cat ~alice/ansible.log")
    a.run("echo 'date: @yearly root date +%F' >>~/site.jobs", user="alice")
    said, _, failed = play(a, f"{command} -i groups.ini")
    assert failed == [1] and "line 3: cron would end the command" in said, said[-4000:]


@layer.needs("lived-in")
def test_the_play_deploys_a_table_and_shows_its_warnings(labs):
    lab = labs.boot("a")
    (a,) = lab.hosts
    prepare(lab)
    a.run(f"dlockctl create {a.address}", bound=300)
    command = f"{COMMAND} --limit {a.address} -i groups.ini"
    a.run("cat >~/groups.ini", user="alice", stdin=f"[shop]\n{a.address}\n")
    a.run("cat >~/shop.jobs", user="alice", stdin="KEY=tr0ubador\nbill: @yearly true &\n")
    said, changed, failed = play(a, command)
    assert (changed, failed) == ([1], [0]) and "with a final &" in said and "tr0ub" not in said, said[-4000:]
    assert "shop::bill: @yearly www-data true" in a.out("dlockctl job export")

    a.run("echo 'date: @yearly date +%F' >>~/shop.jobs", user="alice")
    said, _, failed = play(a, command)
    assert failed == [1] and "line 3: cron would end the command" in said and "tr0ub" not in said, said[-4000:]
    a.run("cat >~/groups.ini", user="alice", stdin="[shop]\n")
    assert play(a, command)[1:] == ([1], [0]) and "shop" not in a.out("dlockctl job export")
