"""Nodes whose clocks skip seconds on command."""
from days import own_clock
from nodes import Cluster


def with_clocks_that_skip(settings="", cluster=None):
    """The cluster, and the file with a byte for each second that its nodes skip."""
    cluster = cluster or Cluster(settings=settings)
    skipped = cluster.directory / "skipped"
    for node in cluster.nodes:
        node.environment |= own_clock(0) | {"SKIPPED": str(skipped)}
    return cluster, skipped


def skip(file, seconds):
    """The file only grows. If it were empty for a moment, the monotonic clocks would run backwards."""
    with open(file, "ab") as skipped:
        skipped.write(bytes(seconds))
