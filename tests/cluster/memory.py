"""The memory that a process uses."""
import pathlib


def own_mib(node):
    """Without the pages of its libraries, which other processes share."""
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) / 1024


def most_mib(node):
    """The most it has had, with its libraries."""
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) / 1024


def is_sanitized(node):
    """Then it keeps all that was freed, to find out who uses it."""
    return "san.so" in pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
