"""Removing jobs and services leaves systemd with nothing to warn of."""
from dlock import install
from test_guides import create

# With this option, the systemctl of Debian 13 hides a warning that newer ones print.
LOUD = '#!/bin/sh\n[ "$2" != stop ] || shift\nexec systemctl "$@"\n'


def test_no_removal_warns_of_changed_units(labs):
    (a,) = labs.boot("a").hosts
    install(a)
    create(a)
    a.write("/usr/local/bin/loud", LOUD, 0o755)
    a.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    a.run("systemctl enable --now app && dlockctl job add backup '30 2 * * *' -- true")
    a.run("dlockctl job apply -", stdin="one: 0 1 * * * root true\ntwo: 0 2 * * * root true\n")
    for words in ("job remove backup", "job apply --remove -", "service add app", "service remove app",
                  "service add app", "service stop app", "service remove app"):
        done = a.run(f"DLOCK_SYSTEMCTL=/usr/local/bin/loud dlockctl {words}", stdin="# No jobs.\n", bound=180)
        assert "changed on disk" not in done.stderr, (words, done.stderr)
    assert a.out("find /etc/systemd/system -name 'dlock-job*'") == ""
