"""Rules on two members and a guest, with a user whose number differs between the hosts: dlock-rules(7)."""
import re

from dlock import PATIENCE, install, set_ini
from lab import wait_until
from test_guides import create, invite, section, type_in

(ALLOW,) = section("dlock-rules", "DESCRIPTION")
RUN = "dlockctl run deploy/shop -- true"
HOLD = "dlock-hold@app.service"


def says(host, command, user=None):
    done = host.run(command, check=False, user=user)
    return done.returncode, done.stdout + done.stderr


def refusal(lock, user, host, rule):
    return 125, f"dlockctl: {lock}: refused: {user} on {host} may not take it. Rule {rule}\n"


def three_hosts(labs):
    """On each host, system/lived_in.py has given alice the number that deploy gets on the next one."""
    lab = labs.boot("a", "b", "c")
    lab.each(install)
    web1, db1, web2 = lab.hosts
    for number, host in enumerate(lab.hosts):
        host.run(f"useradd -m -u {2000 + number} deploy")
    set_ini(web1, "leader.ini", node__name="web1")
    create(web1)
    type_in(db1, invite(web1, "dlockctl invite db1"))
    type_in(web2, invite(web1, "dlockctl invite --guest web2"))
    return lab.hosts


def test_the_examples_of_rules(labs):
    web1, db1, web2 = three_hosts(labs)
    for host in web1, db1, web2:
        host.run(RUN, user="deploy")
    db1.run(f"for each in $(seq 11); do {RUN}; done; dlockctl lock deploy/held", user="alice")

    status, out = says(web1, "dlockctl allow deploy/ deploy")
    assert status == 1 and re.findall(r"(\w+ on \w+) \(", out) == ["deploy on web2", "alice on db1"], out
    status, out = says(db1, ALLOW)
    assert status == 1 and re.fullmatch(
        r"Not changed yet\. These took such locks lately, and would be refused: "
        r"alice on db1 \(12 times, last .* ago\)\.\n"
        r"Add them, or repeat the command with --yes\.\n", out), out
    assert says(db1, ALLOW.replace("allow", "allow --yes")) == (
        0, "deploy/: only deploy, all users of web1 and all users of web2 may take these locks. "
           "1 other holder keeps its lock until it releases it.\n")
    db1.run("dlockctl allow deploy/ deploy '@web*'")
    db1.run("dlockctl allow reboot 'root@*'")
    today = db1.out("date +%F").strip()
    assert says(web2, "dlockctl allow", "alice") == (0, "LOCKS     MAY BE TAKEN BY   SET BY\n"
                                                        f"deploy/   deploy, @web*     root@db1, {today}\n"
                                                        f"reboot    root@*            root@db1, {today}\n"
                                                        "others    everybody\n")

    refused = refusal("deploy/shop", "alice", "db1", "deploy/ allows: deploy, @web*")
    assert says(db1, RUN, "alice") == says(db1, "dlockctl allow --test deploy/shop", "alice") == refused
    for host, user in (db1, "deploy"), (db1, None), (web1, "alice"), (web2, "alice"):
        host.run(RUN, user=user)
    assert says(web2, "dlockctl run reboot true", "alice") == refusal(
        "reboot", "alice", "web2", "reboot allows: root@*")
    web2.run("dlockctl run reboot true")
    db1.run("dlockctl unlock deploy/held", user="alice")

    web1.run("dlockctl allow --yes deploy/ deploy")
    for host in web1, db1:
        host.run(RUN, user="deploy")
        assert says(host, RUN, "alice")[0] == 125
    assert says(web2, RUN, "deploy") == refusal("deploy/shop", "deploy", "web2", "deploy/ allows: deploy")
    assert says(web2, RUN) == refusal("deploy/shop", "root", "web2", "deploy/ allows: deploy")
    db1.run("dlockctl allow --remove deploy/")
    db1.run(RUN, user="alice")

    web1.run("dlockctl allow app deploy")
    db1.run(["systemctl", "start", "--no-block", HOLD])
    wait_until(lambda: "dlock-hold on db1 may not take it" in db1.unit(HOLD, "StatusText"), "the refusal", PATIENCE)
    web1.run("dlockctl allow app dlock-hold")
    wait_until(lambda: db1.is_active(HOLD), "the hold has its lock", PATIENCE)
    assert db1.out(f"journalctl --sync; journalctl -u {HOLD} -o cat").count("refused") == 1
