"""What Prometheus, its alerts and Grafana get from real nodes."""
import concurrent.futures
import contextlib
import functools
import http.client
import json
import re
import shutil
import signal
import socket
import subprocess
import threading
import urllib.parse

from asking import take
from commands import tool
from exchanges import read, text_of
from kinds import needs_more_packages
from nodes import PATIENCE, ROOT, Cluster, Port, wait_until
from serving import Web
from stand_in_holds import ask_as_hold

ALERTS, DASHBOARD = ROOT / "packaging/examples/dlock-alerts.yml", ROOT / "packaging/examples/dlock-dashboard.json"


def promtool(*words, text=None):
    program = shutil.which("promtool")
    assert program, "promtool is missing: apt-get install prometheus"
    done = subprocess.run([program, *words], input=text, capture_output=True, text=True, timeout=2 * PATIENCE, cwd=ROOT / "tests/web", check=False)
    assert done.returncode == 0 and not done.stderr, (words, done.stdout, done.stderr, text)


def of_nodes(metrics, name):
    return {dict(labels)["node"]: value for labels, value in metrics[name].items()}


def test_prometheus_reads_all_nodes_of_the_host():
    with Cluster() as cluster, Web(cluster) as web:
        take(cluster, "a")
        cluster.wait_until_equal()
        seen = read(web)
        names = [node.name for node in cluster.nodes]
        assert of_nodes(seen, "dlock_has_leader") == dict.fromkeys(names, 1), seen
        assert of_nodes(seen, "dlock_locks") == dict.fromkeys(names, 1), seen
        assert all(count > 0 for count in of_nodes(seen, "dlock_sync_seconds_count").values()), seen
        assert seen["dlock_up"] == {(("server", node.address),): 1 for node in cluster.nodes}, seen
        assert "dlock_lock_held_seconds" not in seen
        cluster.followers[1].kill()
        seen = read(web)
        assert seen["dlock_up"] == {(("server", node.address),): node is not cluster.followers[1] for node in cluster.nodes}, seen
        assert of_nodes(seen, "dlock_locks").keys() == {"leader", "follower-1"}, seen


def test_locks_of_the_settings_have_samples_whatever_their_names():
    names = ['job/a"} 1', "job/b\\", "job/{c=ü,}", "job/# HELP", "job/\\n", "task"]
    with Cluster(followers=0) as cluster, Web(cluster, "[metrics]\nlocks = job/, job/b, task\n") as web:
        for name in [*names, "other"]:
            take(cluster, "--exact-name", name)
        take(cluster, "--shared", "--exact-name", "task/2")
        take(cluster, "--shared", "--exact-name", "task/2", client="second")
        seen = read(web)
        assert {dict(labels)["lock"] for labels in seen["dlock_lock_held_seconds"]} == {*names, "task/2"}, seen
        assert seen["dlock_lock_holders"][("lock", "task/2"),] == 2 and seen["dlock_lock_waiters"][("lock", "task"),] == 0, seen
        assert seen["dlock_locks_left_out"] == {(): 0}, seen


def test_a_node_that_stands_still_is_left_out():
    with Cluster(followers=1) as cluster, Web(cluster, "[metrics]\nlocks = a\n") as web:
        follower = cluster.followers[0]
        follower.process.send_signal(signal.SIGSTOP)
        leavers = [web.connect() for _ in range(20)]
        for leaver in leavers:
            leaver.request("GET", "/metrics")
        for leaver in leavers[1:]:
            leaver.close()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for seen in pool.map(lambda _: read(web), range(8)):
                assert seen["dlock_up"] == {(("server", node.address),): node is cluster.leader for node in cluster.nodes}, seen
                assert of_nodes(seen, "dlock_members") == {"leader": 2}, seen
        assert leavers[0].getresponse().status == 200
        follower.process.send_signal(signal.SIGCONT)
        wait_until(lambda: all(read(web)["dlock_up"].values()), "it answers again")


@needs_more_packages
def test_alerts_fire_for_what_they_are_about():
    promtool("check", "rules", str(ALERTS))
    promtool("test", "rules", "alerts.yml")


def test_every_alert_says_what_to_do():
    alerts = ALERTS.read_text(encoding="utf-8").split("- alert: ")[1:]
    assert alerts and all(" action: " in alert for alert in alerts)


class Prometheus:
    """It reads a dlock-web each second, with the alerts. Use as a context manager."""

    def __init__(self, cluster, web):
        self.port, self.log = Port(), cluster.directory / "prometheus.log"
        settings = cluster.directory / "prometheus.yml"
        settings.write_text(json.dumps({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(ALERTS)], "scrape_configs": [
            {"job_name": "dlock", "static_configs": [{"targets": [f"127.0.0.1:{web.port}"]}]}]}))
        self.command = ["prometheus", f"--config.file={settings}", f"--storage.tsdb.path={cluster.directory / 'prometheus'}",
                        f"--web.listen-address=127.0.0.1:{self.port.number}"]

    def __enter__(self):
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: self.ask("up"), lambda: f"Prometheus answers\n{self.log.read_text(errors='replace')}")
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(PATIENCE)

    def get(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port.number, timeout=PATIENCE)
        with contextlib.closing(connection):
            connection.request("GET", f"/api/v1/{path}")
            return json.loads(connection.getresponse().read())

    def ask(self, query):
        """The samples of a query. While Prometheus starts, its answers are no JSON."""
        with contextlib.suppress(OSError, json.JSONDecodeError):
            answer = self.get("query?" + urllib.parse.urlencode({"query": query}))
            assert answer["status"] == "success", (query, answer)
            return answer["data"]["result"]


@needs_more_packages
def test_prometheus_has_data_for_each_panel_and_alert():
    with Cluster() as cluster, Web(cluster, "[metrics]\nlocks = a\n") as web, Prometheus(cluster, web) as prometheus:
        take(cluster, "a")
        assert tool(cluster, "run", "--every=1d", "job", "--", "true")[0] == 0
        assert tool(cluster, "run", "--every=1d", "broken", "--", "false")[0] == 1
        ask_as_hold(cluster.leader, "first", "app", "dlock-hold@app.service")

        def has_data(query, legend):
            assert tool(cluster, "--client", "second", "preempt", "a")[0] == 1     # a panel shows refusals
            samples = prometheus.ask(query)
            labels = re.findall(r"{{(\w+)}}", legend)
            assert all(sample["metric"].get(label) for sample in samples for label in labels), (query, legend, samples)
            return samples

        for panel in json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]:
            for target in panel["targets"]:
                query = target["expr"].replace("$__rate_interval", "1m").replace("$instance", ".*")
                wait_until(functools.partial(has_data, query, target["legendFormat"]), f"data for {query}")
        rules = prometheus.get("rules")["data"]["groups"][0]["rules"]
        assert len(rules) > 10 and {rule["health"] for rule in rules} == {"ok"}, rules
        for rule in rules:
            # What an alert compares, whether it fires or not.
            for side in re.split(r" unless ignoring \(\w+\) ", rule["query"]):
                query = re.sub(" (==|>|<) ", r" \1 bool ", side)
                wait_until(functools.partial(prometheus.ask, query), f"data for {query}")


def test_the_dashboard_is_as_grafana_documents_it():
    """https://grafana.com/docs/grafana/latest/dashboards/build-dashboards/view-dashboard-json-model/"""
    dashboard = json.loads(DASHBOARD.read_text(encoding="utf-8"))
    assert 8 <= len(dashboard["uid"]) <= 40
    variables = {variable["name"] for variable in dashboard["templating"]["list"]}
    assert set(re.findall(r"\$\{?([a-z]\w+)", json.dumps(dashboard["panels"]))) == variables
    assert len({panel["id"] for panel in dashboard["panels"]}) == len(dashboard["panels"])
    places = [(x, y) for panel in dashboard["panels"] for at in [panel["gridPos"]] for x in range(at["x"], at["x"] + at["w"])
              for y in range(at["y"], at["y"] + at["h"])]
    assert len(places) == len(set(places)) and max(x for x, _ in places) == 23, "panels overlap, or leave the grid of 24 columns"


@needs_more_packages
def test_alerts_and_dashboard_ask_for_metrics_that_exist():
    with Cluster() as cluster, Web(cluster, "[metrics]\nlocks = a\n") as web:
        take(cluster, "a", 'a"} 1', "a\\")
        assert tool(cluster, "run", "--every=1d", "job", "--", "true")[0] == 0
        assert tool(cluster, "run", "--every=1d", "broken", "--", "false")[0] == 1
        ask_as_hold(cluster.leader, "first", "app", "dlock-hold@app.service")
        promtool("check", "metrics", text=text_of(web))
        names = read(web).keys()
        panels = json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]
        asked = [target["expr"].replace("$__rate_interval", "5m") for panel in panels for target in panel["targets"]]
        # Prometheus understands the queries of the dashboard. JSON is YAML, too.
        rules = cluster.directory / "dashboard.yml"
        rules.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": [{"record": f"panel:{i}", "expr": each} for i, each in enumerate(asked)]}]}))
        promtool("check", "rules", str(rules))
    asked += re.findall(r"^ +expr: (.*)$", ALERTS.read_text(encoding="utf-8"), re.M)
    assert len(asked) > 20
    for query in asked:
        metrics = set(re.findall(r"\bdlock_\w+", query))
        assert (metrics or query.startswith("up{")) and metrics <= names, (query, metrics - names)


class Door:
    """Passes connections on to a node. After close(), the connections of that time get no answers any more, and new ones do."""

    def __init__(self, node):
        self.node, self.path, self.silent, self.open = node, node.directory / "door.sock", set(), set()
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(self.path))
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, server = self.listener.accept()[0], socket.socket(socket.AF_UNIX)
            server.connect(self.node.address)
            self.open.add(client)
            threading.Thread(target=self.copy, args=(client, server, client), daemon=True).start()
            threading.Thread(target=self.copy, args=(server, client, client), daemon=True).start()

    def copy(self, source, target, client):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if source is client or client not in self.silent:
                    target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.silent |= self.open


def test_metrics_wait_for_a_slow_list_of_locks():
    with Cluster(followers=0) as cluster:
        take(cluster, "app/a")
        web, door = Web(cluster, "[metrics]\nlocks = app/\n"), Door(cluster.leader)
        web.environment["DLOCK_SERVER"] = str(door.path)
        with web:
            assert "dlock_locks_left_out 0" in text_of(web)
            door.close()
            assert "dlock_locks_left_out" in text_of(web)
            assert web.get("/v1/openapi.json")
            assert "dlock_locks_left_out 0" in text_of(web)
