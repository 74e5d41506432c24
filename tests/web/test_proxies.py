"""dlock-web behind the proxies of dlock-web(8), with the settings that stand there."""
import os
import re
import subprocess

from browser import Browser
from exchanges import MANUAL, status_of
from kinds import needs_browser, needs_more_packages
from nodes import PATIENCE, Cluster, Port, wait_until
from serving import Events, Web

NGINX = """daemon off; master_process off; pid {home}/nginx.pid; error_log stderr;
events {{}}
http {{
    access_log off; client_body_temp_path {home}/body; proxy_temp_path {home}/proxy;
    fastcgi_temp_path {home}/f; uwsgi_temp_path {home}/u; scgi_temp_path {home}/s;
    server {{ listen 127.0.0.1:{port}; {example} }}
}}
"""
HAPROXY = """global
    log stdout format raw daemon
defaults
    mode http
    log global
    option log-health-checks
    timeout connect 1m
    timeout client 1m
    timeout server 1m
frontend site
    bind 127.0.0.1:{port}
    default_backend dlock
{example}"""


class Proxy(Web):
    """Asks a dlock-web through a proxy."""

    def __init__(self, web, name, settings, command, change=lambda example: example):
        self.port_of_ours, home = Port(), web.directory / name
        self.host, self.port, self.log_path = web.host, self.port_of_ours.number, web.directory / f"{name}.log"
        home.mkdir(exist_ok=True)
        example = re.search(rf"^```{name}\n(.*?)^```$", MANUAL, re.M | re.S)[1].replace(":7480", f":{web.port}")
        (home / "settings").write_text(settings.format(home=home, port=self.port, example=change(example)))
        self.command = [name, *command, str(home / "settings")]
        self.environment = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/sbin"}

    def __enter__(self):
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_until(lambda: self.process.poll() is not None or self.is_there(), lambda: f"the proxy answers\n{self.log()}")
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(PATIENCE)

    def is_there(self):
        try:
            return self.ask("GET", "/dlock/health").status == 200
        except OSError:
            return False


def nginx(web):
    return Proxy(web, "nginx", NGINX, ["-c"])


def haproxy(web, **more):
    return Proxy(web, "haproxy", HAPROXY, ["-f"], **more)


@needs_more_packages
def test_a_proxy_passes_reads_and_events_at_once():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        for kind in (nginx, haproxy):
            with kind(web) as proxy:
                assert b"<title>" in proxy.ask("GET", "/dlock/").body
                assert status_of(proxy, "GET /dlock") in (301, 302)
                assert status_of(proxy, "PUT /dlock/v1/locks/a", "Content-Length: 0") == 403
                with Events(proxy, "", path="/dlock/v1/events") as events:
                    assert events.next()[0] == "anew"
                    web.take(kind.__name__)
                    assert events.next_change(kind.__name__) == "granted"


@needs_more_packages
def test_haproxy_finds_it_healthy():
    with Cluster(followers=0) as cluster, Web(cluster) as web:
        # The second is the default, which sends OPTIONS.
        for check in ("option httpchk GET /health", "option httpchk"):
            with haproxy(web, change=lambda example, check=check: re.sub("option httpchk.*", check, example)) as proxy:
                wait_until(lambda proxy=proxy: "Health check for server dlock/here succeeded" in proxy.log(), proxy.log)


@needs_browser
def test_the_dashboard_works_below_a_path():
    with Cluster(followers=0) as cluster, Web(cluster) as web, nginx(web) as proxy, Browser() as page:
        page.open(f"http://127.0.0.1:{proxy.port}/dlock/")
        page.wait_for("#locks", "No lock is held")
        web.take("db")
        page.wait_for("#changes", "db")
