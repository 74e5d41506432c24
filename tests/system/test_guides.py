"""What the guides tell root to do on hosts with systemd, by the letter: see tests/guides.py."""
import json
import re
import sys
import time

from dlock import (
    ALL_SOCKETS,
    AT,
    FOLLOWER_1,
    FOLLOWER_2,
    LEADER,
    NODES,
    PATIENCE,
    ROOT,
    SOCKETS,
    ask,
    install,
    one_host,
    owner,
    preempt,
    release,
    set_ini,
    wait_for_voters,
)
from lab import wait_until

sys.path.append(str(ROOT / "tests"))
from capture import Capture, packets
from guides import HOSTS, examples, names, prints, readme, section

# Starts the test cluster of README.md, and uses it at once.
TRIAL = readme("One host with systemd")[0].splitlines()[-1] + "\ndlockctl status\ndlockctl run backup -- echo working\n"


def type_in(host, text, **options):
    return host.run(f"set -e\n{text}", **options).stdout


def agree(host, text):
    """Types one command on a terminal, and answers its question with yes."""
    return host.run(["script", "-qec", text.strip(), "/dev/null"], stdin="y\n", bound=300).stdout.replace("\r", "")


def edit(host, file, block):
    """What the block says goes into the shipped file, as a person would do it."""
    name, values = None, {}
    for line in filter(None, block.replace("10.0.0.", "10.77.0.").splitlines()):
        if line.startswith("["):
            name = line.strip("[]")
        else:
            key, _, value = line.partition(" = ")
            values[f"{name}__{key}"] = value
    set_ini(host, file, **values)


def test_one_host(labs):
    (a,) = labs.boot("a").hosts
    install(a)
    assert type_in(a, TRIAL).splitlines()[-1] == "working"
    a.reboot()
    assert a.is_active(*NODES, *ALL_SOCKETS)
    for node in NODES:
        wait_for_voters(a, AT[node], 3)
    refused = a.run(["dlockctl", "create", a.address], check=False)
    a.run(re.search(r'"(systemctl .*)"', refused.stderr)[1])
    assert not any(a.is_active(unit) for unit in (*NODES, *ALL_SOCKETS))
    # Nothing is left of the trial.
    a.run(["dlockctl", "create", a.address])
    wait_for_voters(a, AT[LEADER], 1)
    assert type_in(a, "dlockctl run backup -- echo working").splitlines()[-1] == "working"


CODE = re.compile(r"\b(?:\w{5}-){6}\w{3}\b")


def first_steps():
    return section("dlock-cluster", "THREE HOSTS")


def here(text):
    """With the addresses of these hosts."""
    return text.replace("10.0.0.", "10.77.0.")


def invite(host, text):
    """The command that it prints for new hosts."""
    (command,) = [line.strip() for line in type_in(host, text).splitlines() if line.startswith("  dlockctl join ")]
    return command


def create(host):
    """As dlock-cluster(7) says. The command that it prints for the other hosts."""
    return invite(host, here(first_steps()[2]))


def three_hosts_as_printed(lab):
    """By the lines of dlock-cluster(7). ten_minutes.py runs the others."""
    a, b, c = lab.hosts[:3]
    start = time.monotonic()
    join = create(a)
    assert CODE.sub("", join) == CODE.sub("", here(first_steps()[3])).rstrip("\n"), join
    for host in (b, c):
        assert type_in(host, join).endswith(" and votes\n")
    assert time.monotonic() - start < 60
    for host, node in zip((a, b, c), NODES):
        wait_for_voters(host, AT[node], 3)


def links(host):
    """How other hosts are linked to this one."""
    found = [member["link"] for member in map(json.loads, host.out("dlockctl --json members").splitlines())]
    return [link for link in found if link != "this-host"]


def test_three_hosts_are_an_encrypted_cluster_in_a_minute(labs):
    lab = labs.boot("a", "b", "c")
    a, b, c = lab.hosts
    lab.each(install)
    with Capture(packets(), "of-nobody-else") as capture:
        three_hosts_as_printed(lab)
        preempt(b, "of-nobody-else", client="owner")
        assert wait_until(lambda: owner(c, "of-nobody-else") == "owner", "the other hosts to show it") and owner(a, "of-nobody-else") == "owner"
        assert capture.count > 100 and not capture.seen
    assert links(a) == ["encrypted", "encrypted"]
    for host, node in zip((a, b, c), NODES):
        host.reboot()
        assert host.is_active(node, *SOCKETS[node])
        wait_for_voters(host, AT[node], 3)


def test_a_witness_a_guest_and_a_host_without_a_node(labs):
    lab = labs.boot("a", "b", "c", "d", "e")
    a, b, c, d, e = lab.hosts
    lab.each(install)
    type_in(b, create(a))
    (witness,) = section("dlock-cluster", "TWO HOSTS AND A WITNESS")
    type_in(c, invite(a, witness))
    wait_for_voters(a, AT[LEADER], 3)
    assert "  witness" in a.out("dlockctl members")

    (guest,) = section("dlock-cluster", "HOSTS THAT ONLY USE LOCKS")
    type_in(d, invite(a, guest))
    preempt(d, "lock", client="owner")
    assert owner(a, "lock") == "owner" and ask(a, "status")[1]["voters"] == 3
    assert not d.ok("dlockctl remove follower-1") and not d.ok("dlockctl break lock")

    (leader_ini,) = section("dlock-remote", "CLOSED NETWORKS")
    _, of_leader, _ = section("dlock-cluster", "CHANGE ADDRESSES")
    edit(a, "leader.ini", leader_ini)
    type_in(a, of_leader)
    set_ini(e, "client.ini", client__servers=f"{a.address}:7401")
    assert owner(e, "lock") == "owner"


def test_a_service_on_one_host(labs):
    """That it runs on one of several, whatever happens, is proved in test_hold.py."""
    a = one_host(labs)
    hold, app = "dlock-hold@app.service", "app.service"
    a.write(f"/etc/systemd/system/{app}", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    a.run(["systemctl", "enable", "-q", "--now", "app"])
    bind, commands = section("dlock-hold", "SET IT UP BY HAND")
    a.write(f"/etc/systemd/system/{app}.d/hold.conf", bind)
    type_in(a, commands)
    wait_until(lambda: a.is_active(hold, app), "the service to run")
    assert ask(a, "show", "app")[1]["ttl_ms"] == 30000 and "\napp " in a.out("dlockctl service")
    # "service add" and "remove" leave a unit that was set up by hand as it is.
    a.run("dlockctl service add app && dlockctl service remove app")
    assert a.is_active(hold, app) and a.unit(app, "BindsTo") == hold and hold in a.unit(app, "WantedBy")
    a.run(["systemctl", "stop", hold])
    assert not a.is_active(app) and owner(a, "app") is None
    (options,) = section("dlock-hold", "OPTIONS")
    a.write("/etc/systemd/system/dlock-hold@.service.d/options.conf", options)
    a.run("systemctl daemon-reload")
    a.run(["systemctl", "start", "--no-block", hold])
    wait_until(lambda: a.is_active(hold, app), "the service to run again")
    shown = ask(a, "show", "app")[1]
    assert (shown["ttl_ms"], shown["note"]) == (60000, "web front")


def test_a_service_runs_a_command_for_each_change(labs):
    a = one_host(labs)
    settings, enable = section("dlock-locks", "As a service")
    a.write("/etc/dlock/watch.d/app", settings)
    preempt(a, "app/old", client="owner")
    type_in(a, enable)

    def told():
        return a.out("journalctl -o cat -t dlock-watch").splitlines()
    wait_until(lambda: any("complete" in line for line in told()), "the list to be told")
    # It goes on where it was.
    a.run("systemctl stop dlock-watch@app")
    preempt(a, "app/new", client="owner")
    preempt(a, "other", client="owner")
    a.run("systemctl start dlock-watch@app")
    wait_until(lambda: any("app/new" in line for line in told()), "the next change to be told")
    assert [line.split(",")[0] for line in told()] == ["app/old: held", ": complete", "app/new: granted"], told()

    a.write("/etc/systemd/system/dlock-watch@app.service.d/override.conf", "[Service]\nUser=root\n")
    a.write("/etc/dlock/watch.d/app", "PREFIX=app/\nCOMMAND='systemctl start changed'\n")
    a.write("/etc/systemd/system/changed.service", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=true\n")
    a.run("systemctl daemon-reload && systemctl restart dlock-watch@app")
    assert not a.is_active("changed.service")
    release(a, "app/new", client="owner")
    wait_until(lambda: a.is_active("changed.service"), "the command to start a service")


def lose(host, *nodes):
    """As if their hosts had gone: they say goodbye to nobody."""
    host.run(["systemctl", "kill", "--signal=KILL", *nodes])
    host.run(["systemctl", "stop", *(socket for node in nodes for socket in SOCKETS[node]), *nodes])


def test_operations(labs):
    a = one_host(labs)
    held = preempt(a, "held", client="owner")
    check = "dlockctl status --check"
    type_in(a, check)
    (query,) = re.findall(r"^\.Dl (sqlite3 .*)", (ROOT / "packaging/man/dlockd.8").read_text(), re.M)
    assert f"|preempt|held|owner|{held}" in type_in(a, "cd /var/lib/dlock/leader\n" + query.replace(r"\(aq", "'"))
    assert "dlock_has_leader" in type_in(a, "dlockctl metrics")
    (transfer,) = section("dlock-operations", "WORK ON A HOST")
    type_in(a, transfer)
    wait_until(lambda: ask(a, "status")[1].get("leader") == "follower-1", "the other to lead")
    (backup,) = section("dlock-operations", "BACK UP")
    type_in(a, backup)

    # Two of three are gone for good.
    lose(a, LEADER, FOLLOWER_2)
    wait_until(lambda: a.run(check, check=False).returncode == 1, "the check to fail")
    (recover,) = section("dlock-operations", "A majority is lost")
    assert a.run(recover, check=False).returncode == 1
    agree(a, recover)
    wait_for_voters(a, AT[FOLLOWER_1], 1)
    assert owner(a, "held", server=AT[FOLLOWER_1]) == "owner"

    lose(a, FOLLOWER_1)
    a.run("rm -r /var/lib/dlock/*")
    (restore,) = section("dlock-operations", "All nodes are lost")
    agree(a, restore)
    wait_for_voters(a, AT[FOLLOWER_1], 1)
    assert owner(a, "held") == "owner"


DAY = re.compile(r"\b(?:yesterday|today|tomorrow)\b")


def read_terminal(host, command):
    """What a terminal shows."""
    terminal = ["script", "-qec", f"stty cols 100; export NO_COLOR=1; {command}", "/dev/null"]
    return host.run(terminal, check=False, bound=300).stdout.replace("\r", "")


def compare_output(host, text, *, typed=None, may_lag=False):
    """Types an example. Its output is the one that the guide shows, apart from codes and days.
    With may_lag, the command changes nothing, and is repeated until the node has heard the news.
    typed is the command with the reader's own values."""
    def plain(output):
        return DAY.sub("DAY", CODE.sub("CODE", output))

    expected = next(each.output for name in names() for each in examples(name, HOSTS) if each.text == text and each.output)
    deadline = time.monotonic() + (PATIENCE if may_lag else 0)
    while not prints(plain(expected), plain(shown := read_terminal(host, typed or here(text)))):
        assert time.monotonic() < deadline, f"{text}{shown}\nis not\n{expected}"
    return shown


def make_it_noon(hosts):
    """The job of the guides is due at 02:30. In the hour before that, its failure is told in other words, because the next run may
    repair it. So the hosts get a time zone in which that hour is far away."""
    zone = f"Etc/GMT{time.gmtime().tm_hour - 12:+d}"  # Etc/GMT+3 is three hours behind UTC
    for host in hosts:
        host.run(["ln", "-sf", f"/usr/share/zoneinfo/{zone}", "/etc/localtime"])
        assert host.out("date +%H") in ("12", "13")


def test_the_guides_show_what_the_commands_print(labs):
    lab = labs.boot("web1", "web2", "web3")
    web1, web2, web3 = lab.hosts
    make_it_noon(lab.hosts)
    lab.each(install)
    (status,) = section("dlock-operations", "LOOK AT THE CLUSTER")
    (problems,) = section("dlock-troubleshooting", "BEGIN HERE")
    add_job, list_jobs = section("dlock-jobs", "ADD A JOB")
    add_service, list_services = section("dlock-services", "SET UP A SERVICE")
    drain, _ = section("dlock-services", "MOVE IT AWAY")

    join = compare_output(web1, first_steps()[2]).splitlines()[-1]
    for host in (web2, web3):
        compare_output(host, first_steps()[3], typed=join)
    wait_for_voters(web1, AT[LEADER], 3)
    compare_output(web1, status, may_lag=True)
    for heading in ("MONITOR", "Compare keys"):
        compare_output(web1, *section("dlock-operations", heading))

    for host in lab.hosts:
        host.write("/etc/systemd/system/redis-server.service", "[Service]\nExecStart=sleep infinity\n")
        type_in(host, add_service)
    compare_output(web1, list_services, may_lag=True)
    compare_output(web1, drain)

    for host in lab.hosts:
        host.write("/usr/local/sbin/backup.sh", "#!/bin/sh\n", 0o755)
        type_in(host, add_job)
    compare_output(web2, section("dlock-jobs", "CHANGE, RUN OR REMOVE A JOB")[0])
    compare_output(web1, list_jobs, may_lag=True)

    program, test_alarm = section("dlock-alarms", "YOUR OWN PROGRAM")
    web1.write("/etc/dlock/alarm.d/syslog", program)
    compare_output(web1, test_alarm)
    compare_output(web1, *section("dlock-jobs-reference", "PLAIN FILES"))
    compare_output(web1, *section("dlock-jobs", "DEPLOY THE JOBS OF AN APPLICATION"))

    web2.write("/usr/local/sbin/backup.sh", "#!/bin/sh\nexit 3\n", 0o755)
    assert not web2.ok("dlockctl job run backup")
    compare_output(web1, problems, may_lag=True)


def test_no_guide_has_examples_for_hosts_that_are_not_run(_):
    """By the headings that the tests of booted hosts ask for."""
    source = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "tests/system").rglob("*.py"))
    missing = [(name, example.heading) for name in [*names(), "dlock-hold"] for example in examples(name, HOSTS)
               if f'section("{name}", "{example.heading}")' not in source]
    assert not missing, missing
