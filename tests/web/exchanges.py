"""Requests to dlock-web and its answers, as several tests need them."""
import contextlib
import json
import re
import socket

from hosts import on_host
from network import CLIENTS, Network, address
from nodes import NETWORK, PATIENCE, ROOT, Port
from serving import Web

NOBODY = 65534
MANUAL = (ROOT / "packaging/man/dlock-web.8.md").read_text(encoding="utf-8")
VALUE = r'"(?:[^"\\\n]|\\["\\n])*"'
SAMPLE = re.compile(rf"(\w+)(?:{{(\w+={VALUE}(?:,\w+={VALUE})*)}})? (\S+)")


def kind(answer):
    return answer.status, answer.json()["type"].removeprefix("urn:dlock:problem:")


def status_of(web, request, *headers):
    """Of a request without a body, whatever its headers say."""
    with socket.create_connection((web.host, web.port), timeout=PATIENCE) as connection:
        with contextlib.suppress(ConnectionError):
            connection.sendall("\r\n".join((f"{request} HTTP/1.1", "Host: localhost", *headers, "", "")).encode())
        return int(connection.recv(4096).split()[1])


def begin(stack, web, method, path, fields=None):
    """Sends a request, and reads no answer."""
    connection = stack.enter_context(contextlib.closing(web.connect()))
    connection.request(method, path, fields and json.dumps(fields), {"Content-Type": "application/json"})
    return connection


@contextlib.contextmanager
def on_its_own_host(cluster, settings):
    """(a dlock-web, a function that returns the status of a request from another host)"""
    with contextlib.closing(Network(NETWORK, [1])) as network:
        port, path = Port().number, cluster.directory / "remote.sock"
        web = Web(cluster, settings, network.prefix(1), f"{path}, {address(1)}:{port}")
        web.socket, web.host, web.port = path, address(1), port
        with web:
            yield web, lambda *request: on_host(network, CLIENTS, lambda: web.ask(*request)).status


def info(number=1, **more):
    """As Terraform writes it."""
    return {"ID": f"0c7a5dbf-8a3c-4f0a-9d1e-{number:012}", "Operation": "OperationTypeApply", "Info": "", "Who": "ann@web1", "Version": "1.9.5",
            "Created": "2026-12-19T18:00:00.123456789Z", "Path": "", **more}


def text_of(web):
    answer = web.ask("GET", "/metrics")
    assert answer.status == 200 and answer.headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8", answer
    return answer.body.decode()


def read(web):
    """{name: {its labels, as a sorted tuple: its value}}"""
    metrics = {}
    for line in text_of(web).splitlines():
        if line.startswith("#"):
            continue
        sample = SAMPLE.fullmatch(line)
        assert sample, line
        labels = tuple(sorted((name, json.loads(value)) for name, value in re.findall(rf"(\w+)=({VALUE})", sample[2] or "")))
        assert labels not in metrics.setdefault(sample[1], {}), f"twice: {line}"
        metrics[sample[1]][labels] = float(sample[3])
    return metrics
