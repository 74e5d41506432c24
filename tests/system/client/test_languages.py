"""New projects in Go, Java and Node.js follow dlock-clients(7), with the packages of dlock and Debian's compilers."""
import contextlib
import json
import sys

import layer
from dlock import PACKAGES, ROOT, debs, three_hosts
from lab import Host, wait_until
from runner import Labs
from services import holds_for

sys.path.append(str(ROOT / "tests"))
from guides import new_project

# For each language, a change of its example that prints "stopped" when the work ends.
LANGUAGES = {
    "GO": ("return ctx.Err()", 'log.Println("stopped"); return ctx.Err()'),
    "JAVA": ("Thread.sleep(3600 * 1000);", 'try { Thread.sleep(3600 * 1000); } finally { System.out.println("stopped"); }'),
    "NODE.JS": ("{ signal });", "{ signal }).finally(() => console.log('stopped'));"),
}
# A tenth of the default lease.
LEAD_SECONDS = 3


def begin_project(host: Host, heading: str) -> str:
    """Returns the command that runs it. Its work is longer than in the guide, and each language has its own lock."""
    project, home = new_project(heading, work_seconds=3600), f"/home/ann/in-{heading.lower()}"
    # The hosts have no network, and may run nothing from /tmp.
    enter = f"set -e; export GOTMPDIR=/home/ann npm_config_offline=true npm_config_audit=false; mkdir -p {home}; cd {home}\n"
    host.run(enter + project.install, user="ann", bound=300)
    host.write(f"{home}/{project.file}", project.program.replace("shop/deploy", heading).replace(*LANGUAGES[heading]), mode=0o644)
    return f"{enter}exec >output 2>&1\n{project.run}"


def output(host: Host, heading: str) -> str:
    return host.run(f"cat /home/ann/in-{heading.lower()}/output", check=False).stdout


@layer.needs("languages")
def test_two_copies_of_a_new_project_exclude_each_other_through_a_cut(labs: Labs) -> None:
    lab, (_, b, c) = three_hosts(labs, packages=debs(names=[*PACKAGES, "dlock-web"]))
    for host in b, c:
        host.run("useradd -m ann && systemctl enable --now dlock-web.socket")
    assert "working with token" in b.out("node /usr/share/doc/dlockctl/examples/lock.mjs /run/dlock-web/http.sock", user="ann")
    commands = {(host, heading): begin_project(host, heading) for host in (b, c) for heading in LANGUAGES}

    for heading in LANGUAGES:
        with contextlib.ExitStack() as stack:
            first = stack.enter_context(c.start(commands[c, heading], user="ann", bound=600))
            wait_until(lambda heading=heading: "working" in output(c, heading), "the first copy to work", 300)
            second = stack.enter_context(b.start(commands[b, heading], user="ann", bound=600))
            wait_until(lambda heading=heading: json.loads(b.out(f"dlockctl show --json {heading}"))["waiting"], "the second copy to wait", 300)

            lab.cut(c)
            wait_until(lambda heading=heading: "stopped" in output(c, heading), "the first copy to stop")
            holds_for(LEAD_SECONDS, lambda heading=heading: "working" not in output(b, heading), "the second copy waits")
            wait_until(lambda heading=heading: "working" in output(b, heading), "the second copy to work")
            first.communicate()
            assert first.returncode == 1 and "is lost" in output(c, heading), output(c, heading)

            lab.heal()
            b.run(f"dlockctl break --reason test {heading}")
            second.communicate()
