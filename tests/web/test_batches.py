"""The gateways accept many connections in one iteration, so that new clients do not wait behind those that are connected."""
import contextlib
import itertools

import wire
from gateways import Gateway, allow_gateways, encode
from nodes import PATIENCE, Cluster, go_on, pause
from serving import Web

CLIENTS = 10


def measure_batches(cluster, gateway, make_request):
    """Clients wait at both sockets of the gateway. Returns how many of one socket got their locks in a row."""
    with contextlib.ExitStack() as stack:
        reader = stack.enter_context(cluster.leader.client("reader"))
        began = reader.check("any").index
        pause([gateway])
        clients = []
        for kind, address in ("tcp", f"127.0.0.1:{gateway.port}"), ("unix", str(gateway.socket)):
            for number in range(CLIENTS):
                clients.append(stack.enter_context(wire.connect(address, PATIENCE)))
                clients[-1].sendall(make_request(f"{number}-{kind}"))
        go_on([gateway])
        assert all(client.recv(4096) for client in clients)
        grants = sorted((token, lock.endswith("tcp")) for lock, _, token in reader.list() if token > began)
        return [len(list(batch)) for _, batch in itertools.groupby(is_tcp for _, is_tcp in grants)]


def test_a_gateway_accepts_waiting_clients_together():
    with Cluster(followers=0) as cluster:
        allow_gateways(cluster)
        with Web(cluster) as web:
            assert measure_batches(cluster, web, lambda lock: f"PUT /v1/locks/{lock} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode()) == 2 * [CLIENTS]
        with Gateway(cluster, cluster.nodes) as redis:
            assert measure_batches(cluster, redis, lambda key: encode("SET", key, "1", "NX", "PX", "600000")) == 2 * [CLIENTS]
