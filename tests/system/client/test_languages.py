"""New projects in Go, Java and Node.js follow dlock-clients(7), with the packages of dlock and Debian's Go and Java."""
import contextlib
import json
import pathlib
import sys

import layer
from dlock import PACKAGES, ROOT, debs, three_hosts
from lab import Host, wait_until
from runner import Labs
from services import holds_for

sys.path.append(str(ROOT / "tests"))
from guides import new_project, with_example

# For each language, a change of its example that prints "stopped" when the work ends.
LANGUAGES = {
    "GO": ("return ctx.Err()", 'log.Println("stopped"); return ctx.Err()'),
    "JAVA": ("Thread.sleep(3600 * 1000);", 'try { Thread.sleep(3600 * 1000); } finally { System.out.println("stopped"); }'),
    "NODE.JS": ("{ signal });", "{ signal }).finally(() => console.log('stopped'));"),
}
# A tenth of the default lease.
LEAD_SECONDS = 3


def compile_library_of_go(builder: Host, other: Host) -> None:
    """Debian 13 has only its source. Without this, each program would compile it again, beside all the others."""
    builder.run("cd /home/ann && GOTMPDIR=/home/ann go build encoding/json net/http regexp && tar -cf cache.tar .cache", user="ann", bound=300)
    other.write("/home/ann/cache.tar", pathlib.Path(f"/proc/{builder.leader}/root/home/ann/cache.tar").read_bytes(), mode=0o644)
    other.run("cd /home/ann && tar -xf cache.tar", user="ann")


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
    compile_library_of_go(b, c)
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


# For each language, a change of its task that makes it fail if the file /home/ann/fail exists.
FAILURES = {
    "GO": ('\tlog.Println("working', '\tif _, err := os.Stat("/home/ann/fail"); err == nil { return errors.New("a bug") }\n\tlog.Println("working'),
    "JAVA": ('lock -> System.out.println("working with token " + lock.token())',
             'lock -> { if (new java.io.File("/home/ann/fail").exists()) throw new Exception("a bug"); }'),
    "NODE.JS": ("({ token }) => console.log(`working with token ${token}`)",
                "async () => { if ((await import('node:fs')).existsSync('/home/ann/fail')) throw new Error('a bug'); }"),
}


def start_example(stack: contextlib.ExitStack, host: Host, language: str, name: str, program: str) -> None:
    """Its lock is shop/LANGUAGE-NAME, and its output is that of the heading LANGUAGE-NAME."""
    project, home = new_project(language, work_seconds=2), f"/home/ann/in-{language.lower()}-{name}"
    enter = f"set -e; export GOTMPDIR=/home/ann npm_config_offline=true npm_config_audit=false; mkdir -p {home}; cd {home}\n"
    host.run(enter + project.install, user="ann", bound=300)
    host.write(f"{home}/{project.file}", program.replace(f"shop/{name}", f"shop/{language}-{name}"), mode=0o644)
    unit = f"shop-{language}-{name}"
    host.run(["systemd-run", "-q", "--uid", "ann", "-u", unit, "sh", "-c", f"{enter}exec >output 2>&1\n{project.run}"])
    stack.callback(host.run, ["systemctl", "kill", "--signal", "KILL", unit], check=False)


@layer.needs("languages")
def test_tasks_and_leaders_of_an_ordinary_user_under_a_rule_outlast_a_cut_and_a_failure_raises_the_alarm(labs: Labs) -> None:
    def runs(language):
        shown = a.run(f"dlockctl jobs --json shop/{language}-report", check=False).stdout
        return json.loads(shown)["runs"] if shown.strip() else []

    def count_leads(host, language):
        return output(host, f"{language}-leader").count("leading with token")

    lab, (a, b, c) = three_hosts(labs, packages=debs(names=[*PACKAGES, "dlock-web"]))
    lab.each(lambda host: host.run("useradd -m -u 4321 ann && systemctl enable --now dlock-web.socket"))
    compile_library_of_go(b, c)
    a.run("dlockctl allow shop/ ann")
    a.write("/etc/dlock/alarm.d/note", '#!/bin/sh\necho "$DLOCK_TEXT" | logger -t told\n', mode=0o755)

    with contextlib.ExitStack() as stack:
        for host in c, b:
            for language in LANGUAGES:
                task = with_example("A TASK IN EACH PERIOD", language).replace(*FAILURES[language]).replace('\t"log"', '\t"log"\n\t"os"')
                start_example(stack, host, language, "report", task)
                start_example(stack, host, language, "leader", with_example("ELECT A LEADER", language))
            wait_until(lambda: all(count_leads(c, each) and runs(each) for each in LANGUAGES), "c to lead, and to run each task", 300)
        wait_until(lambda: all(json.loads(a.out(f"dlockctl show --json shop/{each}-leader"))["waiting"] for each in LANGUAGES), "b to wait", 300)
        assert not any(count_leads(b, each) for each in LANGUAGES)

        lab.cut(c)
        b.run("touch /home/ann/fail")
        for language in LANGUAGES:
            wait_until(lambda language=language: count_leads(b, language), "b to lead", 120)
            assert "is lost" in output(c, f"{language}-leader")
        wait_until(lambda: all("failed" in [run["result"] for run in runs(each)] for each in LANGUAGES), "b to run each task", 180)
        a.run("systemctl start dlock-alarm", bound=240)
        told = a.out("journalctl -t told")
        assert all(f"shop/{each}-report failed" in told for each in LANGUAGES), told

        lab.heal()
        wait_until(lambda: all(json.loads(a.out(f"dlockctl show --json shop/{each}-leader"))["waiting"] for each in LANGUAGES), "c to wait", 120)
        assert all(count_leads(host, each) == 1 for host in (b, c) for each in LANGUAGES)
