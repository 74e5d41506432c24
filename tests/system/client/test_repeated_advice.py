"""Advice that repeats a command which needs systemd. tests/cluster/dlockctl/test_repeated_commands.py has the others."""
import re

from dlock import NODES, install, wait_for_voters
from runner import Labs


def test_the_advice_of_service_add_and_alarm_test_keeps_what_was_typed(labs: Labs) -> None:
    def advice_of(command: str) -> str:
        error = host.run(command, check=False).stderr
        found = re.search(r'(dlockctl \w[^"\n]*)"?\n\Z', error)
        assert found, error
        return found[1]

    (host,) = labs.boot("a").hosts
    install(host)
    host.run(["systemctl", "start", *NODES])
    wait_for_voters(host, None, 3)
    host.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    host.write("/etc/systemd/system/app.socket", "[Socket]\nListenStream=/run/app.sock\n[Install]\nWantedBy=sockets.target\n")
    host.run("systemctl daemon-reload")
    assert "47s" in host.out(advice_of("dlockctl service add --print --ttl 47s app.socket"))
    host.run(advice_of("dlockctl service add --print --again app"))
    assert not host.ok("test -e /etc/systemd/system/app.service.d")

    host.write("/etc/dlock/alarm.d/chat", "#!/bin/sh\nexit 1\n", mode=0o755)
    host.write("/etc/dlock/alarm.d/pager", "#!/bin/sh\n", mode=0o755)
    repeat = advice_of("dlockctl alarm test chat")
    host.write("/etc/dlock/alarm.d/chat", "#!/bin/sh\n", mode=0o755)
    output = host.out(repeat)
    assert "chat" in output and "pager" not in output, output
