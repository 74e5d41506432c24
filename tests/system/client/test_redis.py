"""dlock-redis as a package, by the first lines of its manual."""
import re

import layer
from dlock import NODES, ROOT, debs, install

MANUAL = (ROOT / "packaging/man/dlock-redis.8.md").read_text(encoding="utf-8")
SOCKET = "/run/dlock-redis/redis.sock"


def example(language):
    return re.search(rf"^```{language}\n(.*?)^```$", MANUAL, re.M | re.S)[1]


@layer.needs("redis")
def test_the_three_commands_of_the_manual_let_a_program_lock(labs):
    (a,) = labs.boot("a").hosts
    install(a)
    a.run(["systemctl", "start", *NODES, "redis-server"])
    (deb,) = debs(names=["dlock-redis"])
    a.push(deb, f"/var/tmp/{deb.name}")
    a.run(f"set -e; cd /var/tmp\n{example('sh')}", bound=300)

    def lock(code):
        return a.run(["python3", "-c", f"import redis\n{example('python')}{code}"], user="www-data").stdout.strip()

    def ask(user, *words):
        return a.run(["redis-cli", *words], user=user, check=False).stdout.strip()

    assert lock("print(lock.acquire(blocking=False, token='me'), lock.extend(3600))") == "True True"
    assert lock("print(lock.acquire(blocking=False))") == "False" and a.ok("dlockctl check --consistent redis-key/0/report")
    assert ask("www-data", "-s", SOCKET, "get", "report") == "me" and ask("www-data", "get", "report") == ""
    assert a.ok("systemd-analyze security --no-pager --threshold=20 dlock-redis.service")

    # The advice of a refusal works at once.
    for address in ("-s", SOCKET), ("-p", "7479"):
        refusal = ask("alice", *address, "del", "report")
        assert "not in the group dlock-redis" in refusal, refusal
    a.run(refusal.partition("Run as root: ")[2])
    assert ask("alice", "-p", "7479", "get", "report") == "me"

    a.run("systemctl kill --signal=KILL dlock-redis.service")
    assert lock("print(lock.locked())") == "True"
    a.install_debs([deb], "--reinstall")
    assert a.ok("systemctl is-enabled dlock-redis.socket") and ask("www-data", "-p", "7479", "del", "report") == "1"

    # The line for a shell.
    shell = re.findall(r"^```sh\n(.*?)^```$", MANUAL, re.M | re.S)[-1].strip()
    assert a.out(f"{shell} >/dev/null 2>&1 & until redis-cli -p 7478 setnx shell me 2>/dev/null; do kill -0 $! || exit; sleep 0.1; done; kill $!") == "1"

    a.run("apt-get -q -y purge dlock-redis", bound=300)
    assert a.out("find /etc /run /var/lib -name '*dlock-redis*' ! -path '/run/systemd/*'") == ""
    assert a.out("grep -h dlock-redis /etc/passwd /etc/group; ss -Hltn sport 7479") == ""
