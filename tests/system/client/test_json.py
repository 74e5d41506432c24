"""The commands that need root and systemd still print each JSON field of tests/formats/names/booted.txt."""
import json
import sys

from dlock import ROOT, install
from lab import wait_until
from services import write_units

sys.path.append(str(ROOT / "tests"))
from json_names import json_names


def collect_fields(a, b):
    def ask(host, title, rest=""):
        lines = host.out(f"dlockctl --json {title} {rest}", bound=180).splitlines()
        found.update(name for line in lines for name in json_names(title, json.loads(line)))
        return json.loads(lines[-1])

    found = set()
    ask(b, "join", f"{a.address} {ask(a, 'create', a.address)['code']}")
    ask(a, "invite --cancel", ask(a, "invite")["id"])
    ask(a, "remove --dry-run", "follower-1")
    write_units((a, b), app="[Service]\nExecStart=sleep infinity\n")
    for host in (a, b):
        host.write("/usr/sbin/sendmail", "#!/bin/sh\ncat\n", 0o755)
        ask(host, "service add", "app")
        ask(host, "job add", "backup @yearly -- true")
    a.write("/root/site.jobs", "dump: @yearly root true\n")
    ask(a, "job apply", "/root/site.jobs")
    for title, rest in (("alarm add", "mail"), ("alarm test", ""), ("alarm remove", "mail"), ("job run", "backup"), ("job pause", "backup"),
                        ("job resume", "backup"), ("job forget", "backup b"), ("job remove", "backup"), ("service", ""), ("drain", ""),
                        ("service status", "app"), ("export", ""),
                        ("undrain", ""), ("service move", "app a"), ("service stop", "app"), ("service start", "app"), ("backup", "/root/backup")):
        ask(a, title, rest)
    ask(b, "service remove", "app")
    ask(a, "remove", "b")
    ask(b, "leave", "--yes")
    ask(b, "join", f"{a.address} {ask(a, 'invite')['code']}")
    b.power_cut()
    wait_until(lambda: not a.ok("dlockctl status --check"), "the majority to be lost")
    ask(a, "recover", "--yes")
    a.run("systemctl stop 'dlock-leader*'")
    ask(a, "restore", "/root/backup --yes")
    return found


def test_released_fields_exist(labs):
    lab = labs.boot("a", "b")
    lab.each(install)
    gone = set((ROOT / "tests/formats/names/booted.txt").read_text(encoding="utf-8").splitlines()) - collect_fields(*lab.hosts)
    assert not gone, f"released names are gone: {sorted(gone)}"
