"""Advice names the right thing in each shell, and runs no part of a name."""
import json
import re

from commands import tool
from kinds import needs_more_packages
from nodes import Cluster
from pasting import NAMES, as_operand, assert_pasted


@needs_more_packages
def test_advice_about_a_job_names_that_job():
    with Cluster(followers=0) as cluster:
        for name in NAMES:
            status, _, said = tool(cluster, "run", "--exact-name", "--every", "1h", "--", name, "false")
            assert status == 1, said
            _, shown, _ = tool(cluster, "jobs", "--", name)
            assert_pasted(re.search("Repeat: (.*), then start it", shown)[1], "reset-period", *as_operand(name))

        problems = json.loads(tool(cluster, "status", "--problems", "--json")[1])["problems"]
        assert sorted(problem["subject"] for problem in problems) == sorted(NAMES)
        printed = tool(cluster, "status", "--problems")[1]
        for problem in problems:
            assert_pasted(problem["command"], "jobs", *as_operand(problem["subject"]))
            assert problem["command"] in printed


@needs_more_packages
def test_advice_that_repeats_a_command_keeps_its_words():
    with Cluster(followers=0) as cluster:
        for word in *NAMES, "two\n\nlines\n\\ and\ta tab":
            said = tool(cluster, "lock", "db", "--", "echo", word)[2]
            assert_pasted(re.search("dlockctl run .*", said)[0], "run", "db", "--", "echo", word)
