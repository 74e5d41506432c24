"""ADD-ONS.md V50 to V53: what happened to Debian's PostgreSQL, in "service status" and in mails through exim4."""
import json
import re

import layer
from dlock import wait_for_voters
from lab import wait_until
from services import CLUSTER, POSTGRES, add, forgive, service_hosts, settle, silence_alarm_timer
from test_alarms import mailbox, make_root_an_alias
from test_reboot import come_back, install, is_free, require
from watcher import serves

TOLD = re.compile(r"^The service postgresql (?:has moved from|was restarted on) .*", re.M)


def events(host):
    """Oldest first."""
    return json.loads(host.out("dlockctl --json service status postgresql"))["services"][0]["events"][::-1]


def power_cut(holder, others):
    holder.power_cut()
    settle(others, POSTGRES)
    holder.boot()


def network_cut(holder, others):
    holder.lab.cut(holder)
    settle(others, POSTGRES)
    holder.lab.heal()


def crash(holder, others):
    count = len(events(others[0]))
    holder.run(f"systemctl kill --signal=KILL {CLUSTER}")
    wait_until(lambda: len(listed := events(others[0])) > count and listed[-1]["over"], "the restart")


def hang(holder, others):
    server = holder.unit(CLUSTER, "MainPID")
    holder.run(["kill", "-STOP", server])
    # The stop would wait for the server for an hour.
    wait_until(lambda: holder.unit(CLUSTER, "ActiveState") == "deactivating", "dlock to stop the server", 180)
    holder.run(["kill", "-CONT", server], check=False)
    wait_until(lambda: any(serves(host, POSTGRES) for host in others), "another host to run it", 180)
    settle([holder, *others], POSTGRES, ill=[holder])
    forgive([holder, *others], POSTGRES)


def drain(holder, _):
    holder.run("dlockctl drain --reason 'new disk' && dlockctl undrain", bound=180)


def reboot(holder, _):
    holder.reboot()


def turn_of_dlock_reboot(holder, _):
    install(holder)
    require(holder)
    come_back(holder)
    wait_until(lambda: is_free(holder), "the end of the turn")


# What happens to the holder, the kind and the cause of its event, the reason for people, and whether it needs a mail.
NIGHT = (
    (power_cut, "move", "expired", "{} stopped renewing its lease", True),
    (power_cut, "move", "expired", "{} stopped renewing its lease", True),
    (network_cut, "move", "expired", "{} stopped renewing its lease", True),
    (crash, "restart", "crash", "it crashed on {}: ", True),
    (hang, "move", "failing", "it was failing on {}: ", True),
    (drain, "move", "drain", "{} was drained: new disk", False),
    (reboot, "move", "shutdown", "{} shut down or rebooted", False),
    (turn_of_dlock_reboot, "move", "reboot", "{} had its turn of dlock-reboot: reboot for linux-image-amd64", False),
)


def look(hosts):
    """All hosts look at once, as their timers may. A power cut must not lose the mail."""
    hosts[0].lab.each(lambda host: host.run("systemctl start dlock-alarm && sync", bound=180))


def mailed(hosts):
    return sorted(line for host in hosts for mail in mailbox(host) for line in TOLD.findall(mail.get_content()))


@layer.needs("crontab")
def test_a_standby_names_each_event_of_a_night_and_a_mail_tells_each_unplanned_one_once(labs):
    _, hosts = service_hosts(labs, POSTGRES)
    for host in hosts:
        make_root_an_alias(host)
        silence_alarm_timer(host)
        host.run("dlockctl alarm add mail")
    add(hosts, POSTGRES, "--check pg_isready")
    assert "postgresql has had no move, restart or outage since " in hosts[1].out("dlockctl service status postgresql")

    expected = []
    for happen, kind, cause, text, is_unplanned in NIGHT:
        print(f"    {happen.__name__}", flush=True)
        holder, *others = settle(hosts, POSTGRES)
        wait_for_voters(holder, None, 3)
        happen(holder, others)
        heir = settle(hosts, POSTGRES)[0]
        expected.append(((kind, holder.name, heir.name, cause, is_unplanned), text.format(holder.name)))
        # The other looks find several events, which are all over.
        if happen in (network_cut, drain):
            look(hosts)
    look(hosts)

    standby = settle(hosts, POSTGRES)[1]
    said = standby.out("dlockctl service status postgresql")
    print(said, flush=True)
    listed = events(standby)
    assert [(each["kind"], each["from"], each["to"], each["cause"], each["unplanned"]) for each in listed] == [facts for facts, _ in expected], listed
    for row, each, (_, text) in zip(said.splitlines()[:-len(NIGHT) - 1:-1], listed, expected, strict=True):
        assert text in row and each["over"] and each["began_earlier"] == (each["cause"] == "expired"), (row, text, each)
    assert all(events(host) == listed for host in hosts)

    sentences = sorted(f"The service postgresql has moved from {each['from']} to {each['to']}: {each['text']}" if each["kind"] == "move"
                       else f"The service postgresql was restarted on {each['from']}: {each['text']}" for each in listed if each["unplanned"])
    wait_until(lambda: len(mailed(hosts)) >= len(sentences), "the mails")
    look(hosts)
    wait_until(lambda: all(host.out("exim4 -bpc") == "0" for host in hosts), "exim4 to deliver all")
    assert mailed(hosts) == sentences, mailed(hosts)


test_a_standby_names_each_event_of_a_night_and_a_mail_tells_each_unplanned_one_once.takes_long = True
