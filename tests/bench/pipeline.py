"""300 keys on one connection of dlock-redis, against one key on each of 300 connections."""
import pathlib
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "redis"))
from gateways import two_gateways

KEYS, ROUNDS = 300, 41


def time_keys(clients, name):
    begin = time.monotonic()
    for number, client in enumerate(clients):
        client.send("SET", f"{name}/{number}", "v", "NX", "PX", 600000)
    assert all(client.read() == "OK" for client in clients)
    return time.monotonic() - begin


with two_gateways() as (_, gateway, _):
    pool = [gateway.client() for _ in range(KEYS)]
    ratios = [time_keys(pool, f"many{turn}") / time_keys(pool[:1] * KEYS, f"one{turn}") for turn in range(ROUNDS)]
print(f"{KEYS} keys on one connection of the gateway, against {KEYS} connections: {statistics.median(ratios):.2f}")
