"""`make lint` finds wrong fields in the dashboard, and a field that the API no longer has."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from kinds import takes_long
from nodes import PATIENCE, ROOT

# A file in src/web, a text in it, a wrong one, and the word that a linter must name.
SLIPS = [
    ("page/ask.js", ")).detail", ")).details", "details"),
    ("page/changes.js", "change.owner_generated", "change.generated_owner", "generated_owner"),
    ("page/cluster.js", "cluster.may_fail > 0", "cluster.can_fail > 0", "can_fail"),
    ("page/cluster.js", "node.role !== 'learner'", "node.role !== 'lerner'", "lerner"),
    ("page/jobs.js", "lateCount: page.late_count", "lateCount: page.count_late", "count_late"),
    ("page/jobs.js", "{ late: 1,", "{ only_late: 1,", "only_late"),
    ("page/lock.js", "hold.unit", "hold.unit_name", "unit_name"),
    ("page/locks.js", "answer.skipped_prefix", "answer.prefix_skipped", "prefix_skipped"),
    ("page/problems.js", "may_heal: mayEnd", "may_end: mayEnd", "may_end"),
    ("page/rules.js", "'v1/rules'", "'v1/rulez'", "v1/rulez"),
    ("page/services.js", "by('services-notes')", "by('service-notes')", "service-notes"),
    ("page/text.js", "small === 0", "small == 0", "eqeqeq"),
    ("page/times.js", "const WIDTH", "const NEVER_USED = 1, WIDTH", "NEVER_USED"),
    ("openapi.json", '"timer_hosts": {', '"hosts_of_timer": {', "timer_hosts"),
]


@takes_long
def test_the_linters_find_each_slip_in_the_dashboard():
    with tempfile.TemporaryDirectory() as directory:
        tree = pathlib.Path(directory)
        for name in ".ci", "src/web":
            shutil.copytree(ROOT / name, tree / name)
        (tree / "tests").mkdir()
        shutil.copy(ROOT / "tests/npm_packages.py", tree / "tests")
        for name, right, wrong, _ in SLIPS:
            file = tree / "src/web" / name
            assert right in file.read_text(), (name, right)
            file.write_text(file.read_text().replace(right, wrong, 1))
        done = subprocess.run([sys.executable, ".ci/lint.py", "--dashboard"], cwd=tree, env={"PATH": os.environ["PATH"]},
                              capture_output=True, text=True, timeout=10 * PATIENCE, check=False)
    missed = [word for *_, word in SLIPS if not re.search(rf"\b{word}\b", done.stdout)]
    assert done.returncode == 1 and not missed, (missed, done)
