"""A programmer follows dlock-clients(7), with an installed dlock. tests/system/client/test_languages.py does so on both Debians."""
import json
import sys

from builds import make
from copied import Laptop
from dev_nodes import finish, kill_group
from kinds import needs_more_packages
from languages import FOR_GO
from nodes import ROOT, wait_until

sys.path.append(str(ROOT / "tests"))
from guides import new_project

TYPESCRIPT = """import { Dlock, LostError } from 'dlock-client';
const text: string = await new Dlock('/s').withLock('a', { slots: 'shared' }, ({ token, signal }) => `${token + 1} ${signal.aborted}`);
// @ts-expect-error: an option is misspelt
await new Dlock('/s').withLock(text, { wait: 1 }, () => LostError);
"""


def install(laptop):
    """Returns the directory that stands for /usr."""
    make("install", f"DESTDIR={laptop.home}/root", "prefix=/usr")
    laptop.variables |= FOR_GO | {"npm_config_offline": "true", "npm_config_audit": "false"}
    laptop.start_dlock()
    return laptop.home / "root/usr"


def follow(laptop, usr, heading):
    """Returns the command that runs the project's program."""
    project, home = new_project(heading, work_seconds=3600), laptop.home / f"in-{heading.lower()}"
    home.mkdir()
    laptop.run("sh", "-ec", f"cd {home}\n{project.install.replace('/usr', str(usr))}")
    (home / project.file).write_text(laptop.localize(project.program), encoding="utf-8")
    return "sh", "-c", f"cd {home} && {project.run}"


@needs_more_packages
def test_two_copies_of_a_new_project_exclude_each_other_in_each_language():
    with Laptop() as laptop:
        usr = install(laptop)
        for heading in "GO", "JAVA", "NODE.JS":
            command = follow(laptop, usr, heading)
            first = laptop.start(*command)
            assert "working with token" in (line := first.stdout.readline()), line + first.stdout.read()
            second = laptop.start(*command)
            wait_until(laptop.has_waiter, "the second copy to wait")
            laptop.run("dlockctl", "break", "--reason", "a test", "shop/deploy")
            assert "is lost" in finish(first, 1)
            assert "working with token" in second.stdout.readline()
            kill_group(second)
            laptop.run("dlockctl", "break", "--now", "--reason", "a test", "shop/deploy")


@needs_more_packages
def test_the_installed_package_for_node_has_its_version_and_types_and_lock_mjs_runs():
    with Laptop() as laptop:
        usr = install(laptop)
        assert "working with token" in laptop.run("node", usr / "share/doc/dlockctl/examples/lock.mjs", laptop.home / "web.sock")
        assert json.loads((usr / "share/dlock/node/package.json").read_text())["version"] == laptop.run("dlockctl", "--version").split()[1]
        follow(laptop, usr, "NODE.JS")
        (laptop.home / "in-node.js/typed.mts").write_text(TYPESCRIPT)
        laptop.run("tsc", "--strict", "--noEmit", "--target", "es2022", "--module", "node16", "in-node.js/typed.mts")
        assert "function" in laptop.run("sh", "-c", """cd in-node.js; node -e 'import("dlock-client").then((all) => console.log(typeof all.Dlock))'""")
