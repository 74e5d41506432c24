"""A programmer follows dlock-clients(7), with an installed dlock. tests/system/client/test_languages.py does so on both Debians."""
import json
import re
import subprocess
import sys

from builds import make
from copied import Laptop
from dev_nodes import finish, kill_group
from kinds import needs_more_packages, takes_long
from languages import FOR_GO, FOR_JAVA
from nodes import BUILD, ROOT, wait_until

sys.path.append(str(ROOT / "tests"))
import npm_packages
from guides import BLOCK, PROGRAMMER, examples, new_project, with_example

HEADINGS = "GO", "JAVA", "NODE.JS"

TYPESCRIPT = """import { Dlock, LostError } from 'dlock-client';
const text: string = await new Dlock('/s').withLock('a', { slots: 'shared' }, ({ token, signal }) => `${token + 1} ${signal.aborted}`);
// @ts-expect-error: an option is misspelt
await new Dlock('/s').withLock(text, { wait: 1 }, () => LostError);
"""


def prepare(laptop):
    laptop.variables |= FOR_GO | {"npm_config_offline": "true", "npm_config_audit": "false"}
    laptop.start_dlock()


def install(laptop):
    """Returns the directory that stands for /usr."""
    make("install", f"DESTDIR={laptop.home}/root", "prefix=/usr")
    prepare(laptop)
    return laptop.home / "root/usr"


def follow(laptop, clients, heading, project=None, folder="in"):
    """Returns the command that runs the project's program. The clients are in the place of /usr/share/dlock."""
    project, home = project or new_project(heading, work_seconds=3600), laptop.home / f"{folder}-{heading.lower()}"
    home.mkdir()
    laptop.run("sh", "-ec", f"cd {home}\n{project.install.replace('/usr/share/dlock', str(clients))}")
    (home / project.file).write_text(laptop.localize(project.program), encoding="utf-8")
    return "sh", "-c", f"cd {home} && {project.run}"


@needs_more_packages
def test_two_copies_of_a_new_project_exclude_each_other_in_each_language():
    with Laptop() as laptop:
        usr = install(laptop)
        for heading in HEADINGS:
            command = follow(laptop, usr / "share/dlock", heading)
            first = laptop.start(*command)
            assert "working with token" in (line := first.stdout.readline()), line + first.stdout.read()
            second = laptop.start(*command)
            wait_until(laptop.has_waiter, "the second copy to wait")
            laptop.run("dlockctl", "break", "--reason", "a test", "shop/deploy")
            assert "is lost" in finish(first, 1)
            assert "working with token" in second.stdout.readline()
            kill_group(second)
            laptop.run("dlockctl", "break", "--now", "--reason", "a test", "shop/deploy")
        assert "verified" in laptop.run("sh", "-c", "cd in-go && go mod verify")


@needs_more_packages
def test_the_installed_package_for_node_has_its_version_and_types_and_lock_mjs_runs():
    with Laptop() as laptop:
        usr = install(laptop)
        assert "working with token" in laptop.run("node", usr / "share/doc/dlockctl/examples/lock.mjs", laptop.home / "web.sock")
        assert json.loads((usr / "share/dlock/node/package.json").read_text())["version"] == laptop.run("dlockctl", "--version").split()[1]
        follow(laptop, usr / "share/dlock", "NODE.JS")
        (laptop.home / "in-node.js/typed.mts").write_text(TYPESCRIPT)
        tsc = npm_packages.install(ROOT / ".ci/package.json", BUILD) / ".bin/tsc"
        laptop.run(tsc, "--strict", "--noEmit", "--module", "nodenext", "in-node.js/typed.mts")
        same = 'import("dlock-client").then((all) => console.log(all.LostError === require("dlock-client").LostError))'
        assert laptop.run("sh", "-c", f"cd in-node.js; node -e '{same}'") == "true\n"


@needs_more_packages
def test_the_installed_jar_runs_the_example():
    with Laptop() as laptop:
        jar = install(laptop) / "share/dlock/java/dlock.jar"
        (laptop.home / "Deploy.java").write_text(laptop.localize(new_project("JAVA", work_seconds=0).program), encoding="utf-8")
        assert "working with token" in laptop.run("java", *FOR_JAVA, "-cp", jar, "Deploy.java")


def wait_for_line(process, words):
    lines = []
    while words not in (line := process.stdout.readline()):
        assert line, f'it should say "{words}": {lines}'
        lines.append(line)


def clone(laptop):
    """Follows FROM A GIT URL, with a repository that has the clients of this tree. Returns their folder in the clone."""
    laptop.run("sh", "-ec", f"""git init -q origin; mkdir origin/src; cp -r {ROOT}/src/webclients origin/src; cd origin
                                git add .; git -c user.name=ann -c user.email=ann@example.org commit -qm clients""")
    (steps,) = (example.text for example in examples("dlock-clients", PROGRAMMER) if example.heading == "FROM A GIT URL")
    return laptop.run("sh", "-ec", f'url=file://{laptop.home}/origin\n{steps}echo "$source"/src/webclients').splitlines()[-1]


def check_task_and_election(language):
    def start_copies(heading, count):
        project = new_project(language, work_seconds=2)._replace(program=with_example(heading, language))
        command = follow(laptop, clients, language, project, folder=heading.split()[0].lower())
        return (laptop.start(*command) for _ in range(count))

    def runs():
        return [run["result"] for run in json.loads(laptop.run("dlockctl", "jobs", "--json", "shop/report"))["runs"]]

    with Laptop() as laptop:
        prepare(laptop)
        clients = clone(laptop)
        (replica,) = start_copies("A TASK IN EACH PERIOD", 1)
        wait_for_line(replica, "working with token")
        wait_until(lambda: "ok" in runs(), "the end of the run")
        kill_group(replica)

        (follower,) = start_copies("KNOW WHO LEADS", 1)
        wait_for_line(follower, "the leader is nobody")
        candidates = start_copies("ELECT A LEADER", 2)
        wait_for_line(first := next(candidates), "leading with token")
        wait_for_line(follower, "the leader is 10.0.0.1:8080")
        second = next(candidates)
        wait_until(laptop.has_waiter, "the second copy to wait")
        laptop.run("dlockctl", "break", "--reason", "a test", "shop/leader")
        wait_for_line(first, "is lost")
        wait_for_line(second, "leading with token")
        wait_until(laptop.has_waiter, "the first copy to wait again")


@takes_long
def test_a_project_from_a_git_url_runs_a_task_and_elects_a_leader_in_go():
    check_task_and_election("GO")


@takes_long
def test_a_project_from_a_git_url_runs_a_task_and_elects_a_leader_in_java():
    check_task_and_election("JAVA")


@needs_more_packages
def test_a_project_from_a_git_url_runs_a_task_and_elects_a_leader_in_node():
    check_task_and_election("NODE.JS")


@takes_long
def test_the_steps_of_a_usual_dockerfile_work():
    """It fetches the dependencies before it copies the source, and has no dlock."""
    steps = {"GO": "cp ../in-go/go.* .; go mod download; go mod verify; cp -r ../in-go/. .; go build",
             "NODE.JS": "cp -r ../in-node.js/package*.json ../in-node.js/dlock-client .; npm ci; node -e 'require(\"dlock-client\")'"}
    with Laptop() as laptop:
        prepare(laptop)
        for heading, commands in steps.items():
            follow(laptop, ROOT / "src/webclients", heading)
            laptop.run("sh", "-ec", f"mkdir image-{heading}; cd image-{heading}; {commands}")


@takes_long
def test_the_projects_of_the_manual_of_1_10_work_with_its_clients_and_with_these():
    commit = re.search(r"^1\.10\.0 +\d+ +(\w+)", (ROOT / "tests/releases.txt").read_text(encoding="utf-8"), re.M)[1]
    with Laptop() as laptop:
        prepare(laptop)
        archive = subprocess.check_output(["git", "archive", commit, "src/webclients", "packaging/man/dlock-clients.7.md"], cwd=ROOT)
        subprocess.run(["tar", "x"], input=archive, cwd=laptop.home, check=True)
        manual = (laptop.home / "packaging/man/dlock-clients.7.md").read_text(encoding="utf-8")
        blocks = [block["text"] for block in BLOCK.finditer(manual) if block["text"]]
        for heading, steps, program in zip(HEADINGS, blocks[::2], blocks[1::2], strict=True):
            project = new_project(heading, work_seconds=2)._replace(install=steps, program=program)
            for folder, tree in ("old", laptop.home), ("new", ROOT):
                assert "working with token" in laptop.run(*follow(laptop, tree / "src/webclients", heading, project, folder))
