"""Clients that ask at the same time share one reading of the cluster."""
import contextlib

from nodes import Cluster, go_on, pause
from serving import Web

PATHS = {"/v1/jobs": 200, "/v1/problems": 200, "/v1/services": 200, "/v1/nodes": 200, "/metrics": 200, "/here/a": 503}


def send_all(web, stack):
    connections = {path: stack.enter_context(contextlib.closing(web.connect(local=True))) for path in PATHS}
    for path, connection in connections.items():
        connection.request("GET", path)
    assert web.answers()  # so it has read the earlier requests
    return connections


def test_a_reading_serves_those_who_stay_when_others_leave():
    with Cluster(followers=0) as cluster, Web(cluster) as web, contextlib.ExitStack() as staying:
        pause([cluster.leader])
        with contextlib.ExitStack() as leaving:
            send_all(web, leaving)
        with contextlib.ExitStack() as leaving:
            send_all(web, leaving)
            connections = send_all(web, staying)
        assert web.answers()
        go_on([cluster.leader])
        assert {path: each.getresponse().status for path, each in connections.items()} == PATHS
