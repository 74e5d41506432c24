"""The dashboard on booted hosts: the card of services through a move and a drain, and a host that is cut off."""
import sys

from dlock import ROOT
from lab import wait_until
from services import add, service_hosts, settle, write_units
from test_alarms import tunnel
from watcher import Service

sys.path += [str(ROOT / "tests"), str(ROOT / "tests/cluster"), str(ROOT / "tests/web")]
from browser import Browser
from headline import headline

APP = Service("app")
UNIT = "[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n"


def shows(page, host, *standbys):
    """The card has the service on this host, and these hosts as the next ones."""
    cells = page.run("[...document.querySelectorAll('#services tbody td')].map((cell) => cell.textContent)")
    return cells and (cells[0], cells[1], cells[3]) == (host.name, "running", ", ".join(each.name for each in standbys))


def expect_row(page, host, standbys):
    wait_until(lambda: shows(page, host, *standbys), f"the card to show {host.name}, and then {[each.name for each in standbys]}")


def wait_for(page, selector, text):
    wait_until(lambda: text in page.text(selector), f"{selector} to show {text!r}")


def expect_job_as_printed(page, hosts):
    """A job with timers, which follows the service. The first host has that, and types what the page advises."""
    for host in hosts:
        host.run("dlockctl job add tidy @yearly --with app -- true")
    page.run("location.hash = 'tidy'")
    wait_for(page, "dialog", "dlockctl job run works only there")
    hosts[0].run(page.text("dialog dd code").splitlines()[-1], bound=180)
    wait_for(page, "dialog li", ": ok")
    shown = " ".join(page.text("dialog dl").replace("Copy", "").split())
    for line in hosts[-1].out("dlockctl jobs tidy").splitlines()[2:]:
        assert line.startswith("Command: ") or line.replace(": ", " ", 1) in shown, (line, shown)
    assert "--with app" in shown
    page.press("Escape")


def test_the_card_follows_a_move_and_a_drain_and_a_host_that_is_cut_off_says_so(labs):
    lab, hosts = service_hosts(labs)
    a, b, c = hosts
    write_units(hosts, app=UNIT)
    lab.each(lambda host: host.run("systemctl daemon-reload && systemctl -q enable --now app"))
    add(hosts, APP)
    with tunnel(c) as web, Browser() as page:
        page.open(web.url)
        expect_row(page, a, settle(hosts, APP)[1:])

        expect_job_as_printed(page, hosts)

        a.run(f"dlockctl service move app {b.name}", bound=180)
        expect_row(page, b, settle(hosts, APP)[1:])

        b.run("dlockctl drain --reason 'new disk'", bound=180)
        holder, *standbys = settle([a, c], APP)
        expect_row(page, holder, standbys)
        wait_for(page, "#services-notes", f"{b.name} is drained for ")
        assert "new disk" in page.text("#services-notes")
        b.run("dlockctl undrain", bound=180)
        wait_until(lambda: "drained" not in page.text("#services"), "the drain to leave the card")
        if settle(hosts, APP)[0] is not c:
            a.run(f"dlockctl service move app {c.name}", bound=180)
        expect_row(page, c, settle(hosts, APP)[1:])
        wait_for(page, "h1", "The cluster is healthy")

        lab.cut(c)
        wait_for(page, "h1", "No majority")
        wait_for(page, "#age", "may be old")
        wait_for(page, "#services tbody", "unknown")
        wait_until(lambda: page.run("document.querySelectorAll('#nodes .bad').length") == 2, "both other nodes to be red")
        assert headline(page)["level"] == "bad" and "running" not in page.text("#services tbody"), page.text()

        # If the cut was about as long as the lease, c may lose the service even after the cut has ended.
        lab.heal()
        wait_until(lambda: shows(page, *settle(hosts, APP)), "the card to show the host that runs the service now")
        wait_for(page, "h1", "The cluster is healthy")
        assert page.text("#age") == ""
