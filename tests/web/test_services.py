"""/here/NAME, /v1/services, and the card "Services"."""
import os
import socket
import subprocess

from dashboard import HOSTILE, OVERPRINTS, opened
from exchanges import on_its_own_host
from hosts import Hosts
from kinds import needs_browser, needs_root
from nodes import BUILD, Cluster, for_seconds, missed_if, ms, wait_until
from serving import Web
from sites import join
from stand_in_holds import ask_as_hold
from written import written


def web_of(cluster, node, **more):
    web = Web(cluster, **more)
    web.environment["DLOCK_SERVER"] = node.address
    return web


def here(web, name):
    answer = web.ask("GET", f"/here/{name}", local=True)
    assert answer.json()["here"] == (answer.status == 200) and answer.status in (200, 503), answer
    return answer.json()["reason"] or "yes"


def test_services_are_listed_and_found_here_by_their_names_and_by_their_locks():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        assert here(web, "my-app") == "nobody holds the lock"
        for client in ("first", written("unhealthy"), "third"):
            ask_as_hold(cluster.leader, client, "my/app", "dlock-hold@my-app.service")
        lock = web.get("/v1/locks/my/app")
        assert [row["of_service"] for row in lock["holders"] + lock["queue"]] == [True] * 3
        web.take("my-job")
        assert [here(web, name) for name in ("my-app", "my/app", "my-job")] == ["yes"] * 3
        (service,) = (each for each in web.get("/v1/services")["services"] if each["host"])
        assert (service["service"], service["lock"], service["host"]) == ("my-app", "my/app", socket.gethostname())
        assert [each["ill"] for each in service["next"]] == [False, True]
        cluster.leader.kill()
        assert here(web, "my-app") != "yes" and web.ask("GET", "/v1/services").status == 503


def test_here_and_the_metrics_follow_the_state_of_a_service_and_do_not_know_it_without_a_majority():
    def states():
        text = web.ask("GET", "/metrics").body.decode()
        return [line for line in text.splitlines() if line.startswith("dlock_service_state")]

    def set_state(state):
        environment = {**os.environ, "DLOCK_CLIENT": client, "XDG_STATE_HOME": str(cluster.directory / "state")}
        done = subprocess.run([BUILD / "tests/with_state", node.address, "state", "app", str(token), state],
                              env=environment, capture_output=True, text=True, check=True)
        assert done.stdout.startswith("yes "), done

    with Cluster(followers=1) as cluster, web_of(cluster, cluster.followers[0]) as web:
        node, client = cluster.followers[0], "holder"
        ask_as_hold(node, client, "app", "dlock-hold@app.service", ttl_ms=20_000)
        token = web.get("/v1/services")["services"][0]["token"]
        for state in ("starting", "running", "stopping", "stopped", "failing", "not watched"):
            set_state(f"{state}; reason=a secret")
            assert here(web, "app") == ("yes" if state in ("running", "not watched") else f"the service is {state}")
            assert states() == [f'dlock_service_state{{service="app",host="{socket.gethostname()}",state="{state}"}} 1']
        set_state("running")
        cluster.leader.kill()
        wait_until(lambda: "is unknown" in here(web, "app"), "the node knows that it has no majority")
        assert web.get("/v1/services")["services"][0]["state"] == "unknown" and 'state="unknown"' in states()[0]


@for_seconds
def test_a_node_that_is_cut_off_for_the_time_of_the_lease_does_not_say_here(seconds):
    with Cluster(followers=1) as cluster, web_of(cluster, cluster.followers[0]) as web:
        ask_as_hold(cluster.leader, "long", "long", "")
        wait_until(lambda: here(web, "long") == "yes", "the follower knows the lock")
        ask_as_hold(cluster.leader, "short", "short", "", ttl_ms=1000 * seconds)
        with missed_if(lambda: here(web, "short") == "nobody holds the lock"):
            wait_until(lambda: here(web, "short") == "yes", "the follower knows the lock", seconds + ms(5) / 1000)
            cluster.leader.kill()
            wait_until(lambda: "has not heard from the leader" in here(web, "short"), "503", seconds + ms(5) / 1000)
        assert here(web, "long") == "yes"


@needs_root
def test_only_the_host_that_holds_the_lock_says_here_also_if_it_is_a_guest():
    renamed = ["unshare", "--uts", "sh", "-c", 'echo other >/proc/sys/kernel/hostname; exec "$@"', "-"]
    with Hosts(followers=0, spare=1) as cluster:
        guest = join(cluster, 2, "--guest")
        ask_as_hold(cluster.leader, "first", "a", "")
        ask_as_hold(guest, "second", "b", "")
        no = "another host holds the lock, or gets it next"
        for node, prefix, answers in ((cluster.leader, (), ["yes", no]), (guest, (), [no, "yes"]),
                                      (cluster.leader, renamed, [no, no])):
            with web_of(cluster, node, prefix=prefix) as web:
                assert [here(web, "a"), here(web, "b")] == answers, node.name


@needs_root
def test_allow_remote_health_shows_other_hosts_nothing_else():
    with Cluster(followers=0) as cluster:
        ask_as_hold(cluster.leader, "first", "app", "")
        with on_its_own_host(cluster, "[web]\nallow_remote = health\n") as (_, elsewhere):
            expected = {"/health": 200, "/here/app": 200, "/here/../v1/locks": 503, "/healthy": 403, "/": 403,
                        "/v1/locks/app": 403, "/v1/services": 403, "/metrics": 403}
            assert {path: elsewhere("GET", path) for path in expected} == expected


def host(name, **more):
    return {"host": name, "host_verified": True, "held_ms": 3 * 86400_000, "since_wall_ms": 0, **more}


def service(name, holders, waiters=(), **more):
    return {**host(None), "service": name, "lock": name.replace("-", "/"), "warnings": [],
            "holders": [host(each, state="running", reason=None) for each in holders],
            "next": [host(each, ill=each == "web3") for each in waiters], "blocked": False, **more}


@needs_browser
def test_the_card_says_where_each_service_runs_since_when_and_where_it_would_go():
    with opened(width=790) as (web, page):
        wait_until(lambda: sum("services" in path for path in web.asked), "the page asks")
        assert page.run("document.querySelector('#services').hidden")
        web.services["services"] = [service("my-app", ["web1"], ["web2", "web3"]), service("mail", [], blocked=True),
                                    service("x" * 200, ["y" * 64], [f"host{n}" for n in range(9)])]
        web.services["drained"] = [host("web4", reason=HOSTILE[0])]
        web.services["services"].append({**service("db", []), "warnings": [HOSTILE[1]],
                                         "holders": [host("web2", state="stopped", reason="dpkg runs")]})
        web.services["services"].append(service("proxy", [], stopped_by=host("web5", reason="power work")))
        page.wait_for("#services", "proxy was stopped by root on web5 at ")
        page.wait_for("#services", "db is stopped on web2: dpkg runs")
        page.wait_for("#services", HOSTILE[1])
        page.wait_for("#services", "my-app\n\tweb1\trunning\t3 d 0 h\tweb2, web3\u00a0(unhealthy)")
        page.wait_for("#services", "nowhere\tstopped\t\tnobody\nAnother client is first in the queue.")
        page.wait_for("#services", "host3 and 5 more")
        page.wait_for("#services", f"web4 is drained for 3 d 0 h: {HOSTILE[0]}")
        assert page.run("document.querySelector('#services a').hash") == "#my%2Fapp"
        for width in (1280, 820, 390, 360):
            page.resize(width)
            assert page.run(OVERPRINTS) == [] and page.run("document.documentElement.scrollWidth") <= width, width


@needs_browser
def test_the_card_lists_what_happened_to_a_service_and_stays_unfolded():
    def event(**more):
        return {"kind": "move", "wall_ms": 0, "from": "web1", "to": "web2", "down_ms": 12000, "began_earlier": False, "over": True, **more}

    with opened(width=390) as (web, page):
        events = [event(began_earlier=True, text="web1 stopped renewing its lease"), event(kind="restart", text=HOSTILE[0])]
        web.services["services"] = [service("db", ["web2"], events=events)]
        page.wait_for("#services-events", "move from web1 to web2, down for over 12 s: web1 stopped renewing its lease (and 1 earlier)")
        page.run("document.querySelector('#services-events summary').click()")
        web.services["services"].append(service("mail", ["web1"]))
        page.wait_for("#services-table", "mail")
        page.wait_for("#services-events", f"restart on web1, down for 12 s: {HOSTILE[0]}")
        assert page.run("document.documentElement.scrollWidth") <= 390
