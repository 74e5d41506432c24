"""The section LOCKS of dlock-web(8): its examples and its tables."""
import json
import re
import subprocess

import described
from nodes import PATIENCE, ROOT, Cluster, ms
from serving import Web

MANUAL = (ROOT / "packaging/man/dlock-web.8.md").read_text(encoding="utf-8")
SCHEMAS = described.FILE["components"]["schemas"]


def table(heading):
    """The rows below the head, as lists of cells."""
    lines = MANUAL.partition(f"\n### {heading}\n")[2].partition("\n#")[0].splitlines()
    return [[cell.strip(" `") for cell in line.split("|")[1:-1]] for line in lines if line.startswith("|")][2:]


def test_two_workers_that_copy_an_example_do_not_both_get_the_lock():
    acquisitions = [example for example in re.findall(r"^```sh\n(.*?)^```$", MANUAL, re.M | re.S) if "-X PUT --json" in example]
    assert len(acquisitions) == 2
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for example in acquisitions:
            command = re.sub(r'"wait_ms": \d+', '"wait_ms": 0', example.replace(":7480", f":{web.port}"))
            first, second = (json.loads(subprocess.run(["sh", "-ec", command], capture_output=True, timeout=PATIENCE,
                                                       check=True).stdout) for _ in range(2))
            assert "expires_ms" in first and second.get("status") == 409, (first, second)


def test_the_script_for_a_task_runs_it_once_and_reports_its_result():
    script = re.search(r"^## TASKS\n.*?^```sh\n(.*?)^```$", MANUAL, re.M | re.S)[1]
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        program = cluster.directory / "report"
        for name, status, result in (("good", 0, "ok"), ("bad", 1, "failed")):
            program.write_text(f"#!/bin/sh\necho working\nexit {status}\n")
            program.chmod(0o755)
            command = ["sh", "-c", script.replace(":7480", f":{web.port}").replace("shop/report", name)]
            first, second = (subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, cwd=cluster.directory, check=False)
                             for _ in range(2))
            assert (first.returncode, first.stdout, second.returncode, second.stdout) == (status, "working\n", 0, ""), (first, second)
            assert [run["result"] for run in web.get(f"/v1/jobs/{name}")["runs"]] == [result]


def test_the_fields_are_those_of_the_openapi_file():
    rows, fields = table("Fields of a request"), SCHEMAS["Wanted"]["properties"]
    assert {name for name, _, _ in rows} == set(fields)
    for name, default, meaning in rows:
        assert default == str(fields[name].get("default", "none")), name
        schema = fields[name].get("oneOf", [fields[name]])[0]
        limits = {str(schema[key]) for key in ("minimum", "maximum", "maxLength", "maxItems") if key in schema}
        assert limits <= set(re.findall(r"\d+", meaning)), name
    assert {name for name, _ in table("Fields of an answer")} == set(SCHEMAS["Held"]["properties"])


def test_the_statuses_come_in_the_order_of_the_table():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        def acquire(holder):
            return web.acquire("db", holder=holder, ttl_ms=ms(600))

        def renew(lock):
            return web.ask("POST", f"/v1/locks/{lock}", {"token": token})

        first = acquire("one")
        token = first.json()["token"]
        answers = [("PUT", first), ("PUT", acquire("one")), ("PUT", acquire("two")), ("POST", renew("db")),
                   ("POST", renew("free")), ("DELETE", web.release("db", token)), ("DELETE", web.release("db", token)),
                   ("all", web.acquire("db", ttl_ms=1)),
                   ("all", web.ask("PUT", "/v1/locks/db", {}, {"Origin": "https://example.org"}))]
        cluster.leader.stop()
        answers.append(("all", acquire("one")))
        assert [[str(answer.status), method] for method, answer in answers] == [row[:2] for row in table("Statuses")]
