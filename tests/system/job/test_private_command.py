"""No other user finds the command of a job, in any place that systemd or dlock has (L38)."""
from dlock import BUILD, NODES, debs, one_host, wait_for_voters
from lab import Host, wait_until

SECRET = "TOPSECRET"
JOBS = ["added", "latin", "a/b$c", "plain", "blog::echo"]
SET_UP = rf"""
dlockctl job add added @yearly -- sh -c 'echo "$1" >/var/tmp/seen; env | grep COMMAND >>/var/tmp/seen; true' - '{SECRET} $HOME %h "\'
dlockctl job add latin @yearly -- sh -c 'printf "%s" "$1" | od -An -tx1 >/var/tmp/seen' {SECRET} "$(printf 'K\366 \1\n.')"
dlockctl job add --exact-name 'a/b$c' @yearly -- 'echo odd >/var/tmp/seen; exit 3 # {SECRET}'
printf 'A=b\nplain: @yearly root echo $A >/var/tmp/seen # {SECRET}\n' | dlockctl job apply -
echo '0 3 1 1 * echo https://blog.example/cron?key={SECRET} | wc -c >/var/tmp/seen' | dlockctl job export --from - --user www-data |
    dlockctl job apply --table blog --user www-data --remove -
"""
SEEN = [f'{SECRET} $HOME %h "\\', "4b f6 20 01 0a 2e", "odd", "b", "40"]
LOOK = """
exec 2>&1
for verb in show cat status; do systemctl --no-pager --all --full $verb 'dlock-*'; done
for path in $(busctl --list tree org.freedesktop.systemd1 | grep dlock_2djob); do
    busctl --full introspect org.freedesktop.systemd1 $path
done
grep -rsa -D skip -e DLOCK_COMMAND -e "$0" /etc /run /var/lib/dlock* /var/lib/systemd /var/log
journalctl -o verbose
for json in '' --json; do
    for words in jobs 'job list' 'job export' list history 'status --problems' metrics; do dlockctl $json $words; done
    for job; do dlockctl $json jobs "$job"; dlockctl $json show "$job"; done
done
"""


def run_all(host: Host) -> list[str]:
    wait_until(lambda: not host.ok("pgrep -x dlockctl"), "the first starts to end")
    return [host.out(f"rm -f /var/tmp/seen; dlockctl job run '{job}' >&2; cat /var/tmp/seen", check=False).strip() for job in JOBS]


def find_secret(host: Host) -> list[str]:
    wait_until(lambda: not host.ok("pgrep -x dlockctl"), "the runs to end")
    said = host.out(["sh", "-c", f"({LOOK}) | iconv -c -t UTF-8", SECRET, *JOBS], user="nobody", check=False, bound=300)
    assert "ExecStartEx" in said and "blog::echo" in said, said
    return [line for line in said.splitlines() if SECRET in line]


def test_no_other_user_reads_a_command(labs) -> None:
    host = one_host(labs)
    host.run(["sh", "-ec", f"{{ {SET_UP} }} >/dev/null 2>&1"], bound=300)
    assert run_all(host) == SEEN
    assert not find_secret(host)
    assert SECRET not in host.out("journalctl --sync; journalctl -o cat -u 'dlock-*'")
    assert SECRET in host.out("dlockctl jobs blog::echo")


def test_an_upgrade_hides_the_commands_of_1_10(labs) -> None:
    (host,) = labs.boot("a").hosts
    host.install_debs(debs(BUILD / "released-1.10.0/build"))
    host.run(["systemctl", "start", *NODES])
    wait_for_voters(host, None, 3)
    host.run(["sh", "-ec", f"{{ {SET_UP} }} >/dev/null 2>&1"], bound=300)
    host.write("/etc/systemd/system/dlock-job-bare.service.d/own.conf", "[Service]\nEnvironmentFile=\n")
    host.run("dlockctl job add bare @yearly -- true && dlockctl job add slow @yearly -- 'until [ -e /run/go ]; do sleep 0.1; done'")
    assert find_secret(host)
    exported = host.out("dlockctl job export | od -c")
    slow = host.start("dlockctl job run slow", bound=600)
    wait_until(lambda: host.ok("pgrep -f 'until.*run/g[o]'"), "the run")

    for package in debs():
        host.push(package, f"/var/tmp/new/{package.name}")
    said = host.out("apt-get -q -y --no-install-recommends install /var/tmp/new/*.deb 2>&1", bound=300)
    wait_for_voters(host, None, 3)
    host.run("touch /run/go")
    assert said.count("dlockctl: warning") == 1 and "read the command of bare, because a drop-in empties" in said, said
    assert slow.wait() == 0 and host.ok("dlockctl job run bare")
    assert not find_secret(host) and run_all(host) == SEEN
    assert host.out("dlockctl job export --share '*' | od -c") == exported
    assert "is unchanged" in host.out(["sh", "-c", f"{SET_UP.splitlines()[1]} 2>&1"])

    host.run("apt-get -y purge dlockctl", bound=300)
    assert not host.out(f"grep -rsal -D skip {SECRET} /etc /run/dlock*", check=False)


test_an_upgrade_hides_the_commands_of_1_10.takes_long = True
