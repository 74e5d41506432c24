"""Named tables of jobs with systemd, deployed by ordinary users through Debian's sudo."""
import collections
import json
import subprocess
import sys
import time

import layer
from dlock import ROOT, one_host, three_hosts
from lab import Host, wait_until

sys.path.append(str(ROOT / "tests"))
from guides import section

WORK = '#!/bin/sh\necho "$(($(date +%s) / 60)) $(whoami)-$1$SUFFIX" >>/var/tmp/out/work\n'


def sudoers_line(user: str) -> str:
    return section("dlock-jobs", "Deploy without root")[0].replace("shop", user)


def admit(host: Host) -> None:
    host.write("/usr/local/bin/work", WORK, 0o755)
    host.run("mkdir -m 777 /var/tmp/out && install -m 666 /dev/null /var/tmp/out/work")
    for user in "shop", "blog":
        host.run(["useradd", "-m", user])
        host.write(f"/etc/sudoers.d/{user}", sudoers_line(user), 0o440)


def deploy(host: Host, user: str, text: str, more: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
    command = sudoers_line(user).partition("NOPASSWD: ")[2].strip()
    return host.run(f"sudo -n {command} {more}", user=user, stdin=text, check=check, bound=300)


def minutely(**works: str) -> str:
    return "".join(f"{name}: * * * * * work {work}\n" for name, work in works.items())


def problems(host: Host) -> list[str]:
    listed = json.loads(host.out("dlockctl --json status --problems", check=False))["problems"]
    return [each["text"] for each in listed if each["kind"].startswith(("job", "host"))]


def pass_minute(hosts: list[Host], works: str) -> None:
    """Exactly this work is done in the next minute, and none was done twice in any minute."""
    def done() -> collections.Counter[str]:
        return collections.Counter(line for host in hosts for line in host.read("/var/tmp/out/work").splitlines())

    minute = int(time.time() // 60) + 1
    expected = {f"{minute} {work}" for work in works.split()}
    wait_until(lambda: time.time() >= 60 * minute and expected <= done().keys(), f"{works} in minute {minute}", 120)
    wait_until(lambda: not any(host.ok("pgrep -x dlockctl") for host in hosts), "all starts to end")
    assert {line for line in done() if line.startswith(f"{minute} ")} == expected and max(done().values()) == 1, done()


@layer.needs("ansible")
def test_two_applications_deploy_and_roll_back_through_sudo(labs) -> None:
    lab, hosts = three_hosts(labs)
    a, b, c = hosts
    lab.each(admit)
    first = minutely(cleanup="cleanup", bill="bill", gone="gone", held="held")
    second = minutely(cleanup="edited", invoice="bill", still="held")
    for host in a, b:
        deploy(host, "shop", first)
        deploy(host, "blog", "SUFFIX=+\n" + minutely(cleanup="cleanup"))
    c.run("dlockctl job apply -", stdin=a.out("dlockctl job export"))
    a.run("dlockctl job pause shop::held", user="shop")
    pass_minute(hosts, "blog-cleanup+ shop-cleanup shop-bill shop-gone")

    c.poweroff()
    for host in b, a:
        deploy(host, "shop", second)
    c.boot()
    pass_minute(hosts, "blog-cleanup+ shop-edited shop-bill")
    assert any("shop::gone was deleted, and is skipped on c" in text for text in problems(a)), problems(a)

    lab.each(lambda host: deploy(host, "shop", first))
    pass_minute(hosts, "blog-cleanup+ shop-cleanup shop-bill shop-gone")
    assert problems(a) == []


test_two_applications_deploy_and_roll_back_through_sudo.takes_long = True


def test_a_moved_job_is_recognized_although_its_user_has_other_uids(labs) -> None:
    _, hosts = three_hosts(labs)
    for uid, host in enumerate(hosts, 4711):
        host.run(f"useradd -u {uid} shop")
    for host in hosts[:2]:
        host.run("dlockctl job apply --user shop -", stdin="bill: @yearly cd releases/1\n")
    apply = "dlockctl job apply --table shop --user shop --print -"
    for host in hosts:
        done = host.run(apply, stdin="bill: @yearly cd releases/2\n", check=False)
        assert done.returncode == 2 and "First: dlockctl job pause bill" in done.stderr, (host.name, done)
        assert "so both run" in host.run(apply, stdin="bill: @daily cd releases/2\n").stderr


HOOKS = """[Service]
ExecStartPre=+/bin/sh -c 'env >>/var/tmp/out/root'
ExecStopPost=+/bin/sh -c 'env >>/var/tmp/out/root'
"""
VARIABLES = r"""PATH=/var/tmp/tr0ub:/usr/bin
HOME=/var/tmp/tr0ub
KEY='tr0ub\ador $HOME "x" #1'
OF_HOST=file
OF_ADMIN=file
a/b: @yearly env >/var/tmp/out/job
"""


@layer.needs("ansible")
def test_a_deploy_user_reaches_neither_root_nor_another_table(labs) -> None:
    host = one_host(labs)
    admit(host)
    assert host.out(["sh", "-ec", "cd\n" + section("dlock-jobs", "DEPLOY THE JOBS OF AN APPLICATION")[0]]) == "shop::cleanup: added"
    host.run("dlockctl job run shop::cleanup && mkdir /var/tmp/tr0ub && echo OF_HOST=host >>/etc/environment")
    host.write("/etc/systemd/system/dlock-job-.service.d/hooks.conf", HOOKS)
    deploy(host, "shop", VARIABLES)
    host.write("/etc/default/dlock-job-shop::ax2fb", "OF_ADMIN=admin\n", 0o600)
    host.run("dlockctl job run shop::a/b")
    got = set(host.read("/var/tmp/out/job").splitlines())
    assert {r'KEY=tr0ub\ador $HOME "x" #1', "PWD=/var/tmp/tr0ub", "OF_HOST=file", "OF_ADMIN=admin", "USER=shop"} <= got, got
    assert "OF_ADMIN=admin" in host.read("/var/tmp/out/root") and "tr0ub" not in host.read("/var/tmp/out/root")
    assert "tr0ub" not in host.out("systemctl show 'dlock-job-*'; grep -rs -D skip tr0ub /etc /run", user="blog", check=False)

    deploy(host, "shop", "odd: @yearly echo \ufffe >/var/tmp/out/job\n")
    host.run("dlockctl job export | dlockctl job apply - && dlockctl job run shop::odd")
    assert host.read("/var/tmp/out/job") == "\ufffe\n"
    assert "safe in a shell" in deploy(host, "shop", "'$(id)': @yearly true\n", check=False).stderr
    deploy(host, "shop", VARIABLES)

    # Even a careless line, which lets the user append words, gives nothing away.
    before = host.out("dlockctl job export")
    host.write("/etc/sudoers.d/blog", f"{sudoers_line('blog').strip()} *\n", 0o440)
    for more in "--user root", "--table shop", "--server /run/dlock/leader.sock", "/etc/systemd/system/*.env-*":
        done = deploy(host, "blog", "a: @yearly true\n", more, check=False)
        assert done.returncode == 2 and "dlockctl: " in done.stderr, done
    assert host.out("dlockctl job export") == before

    # Root's own file is for an administrator's shell, and not for a deploy user's script or line.
    command = "dlockctl job apply --table blog --user blog --remove /root/blog.jobs"
    host.write("/root/blog.jobs", "a: @yearly true\n", 0o600)
    host.write("/usr/local/bin/deploy", f"#!/bin/sh\n{command}\n", 0o755)
    for allowed, typed in ("/usr/local/bin/deploy", "deploy"), ("/bin/sh /usr/local/bin/deploy", "sh /usr/local/bin/deploy"), ("ALL", command):
        host.write("/etc/sudoers.d/blog", f"blog ALL=(root) NOPASSWD: {allowed}\n", 0o440)
        assert "has called sudo, and cannot read" in host.run(f"sudo {typed}", user="blog", check=False).stderr
    assert host.out("sudo -i", user="blog", stdin=command) == "blog::a: added"

    host.run("apt-get purge -y dlockctl", bound=300)
    assert host.out("find /etc/systemd -name '*shop::*'") == ""


def test_400_jobs_apply_about_as_fast_in_a_table_as_in_a_plain_file(labs) -> None:
    host = one_host(labs)

    def seconds(name: str, variables: str, option: str = "") -> float:
        """The timers fire at once, so it waits until their starts have ended."""
        text = variables + "".join(f"{name}{number}: @yearly true {name} {number}\n" for number in range(400))
        begin = time.monotonic()
        host.run(f"dlockctl job apply --user root {option} -", stdin=text, bound=900)
        took = time.monotonic() - begin
        wait_until(lambda: not host.ok("pgrep -x dlockctl"), "the first starts to end", 300)
        host.run("cd /etc/systemd/system; systemctl stop 'dlock-job-*'; rm dlock-job-* timers.target.wants/dlock-job-*; systemctl daemon-reload")
        return took

    for name, variables in ("without", ""), ("with", "KEY=value\n"):
        plain, table = seconds(f"plain-{name}", variables), seconds(name, variables, f"--table {name}")
        print(f"400 jobs {name} variables: {plain:.2f} s in a plain file, {table:.2f} s in a table")
        assert table <= 1.5 * plain, (plain, table)


test_400_jobs_apply_about_as_fast_in_a_table_as_in_a_plain_file.takes_long = True
test_400_jobs_apply_about_as_fast_in_a_table_as_in_a_plain_file.runs_alone = True
