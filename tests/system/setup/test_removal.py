"""Removing jobs and services leaves systemd with nothing to warn of. The systemd of Debian 12 never warns."""
from dlock import install
from test_guides import create


def test_no_removal_warns_of_changed_units(labs):
    (a,) = labs.boot("a").hosts
    install(a)
    create(a)
    a.write("/etc/systemd/system/app.service", "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n")
    a.run("systemctl enable --now app && dlockctl job add backup '30 2 * * *' -- true")
    a.run("dlockctl job apply -", stdin="one: 0 1 * * * root true\ntwo: 0 2 * * * root true\n")
    for words in ("job remove backup", "job apply --remove -", "service add app", "service remove app",
                  "service add app", "service stop app", "service remove app"):
        done = a.run(f"dlockctl {words}", stdin="# No jobs.\n", bound=180)
        assert "changed on disk" not in done.stderr, (words, done.stderr)
    assert a.out("find /etc/systemd/system -name 'dlock-job*'") == ""
