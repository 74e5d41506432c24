"""The alarm of a walk. Its messages must tell each problem of the model once, and then its end.

The timer never fires. After each step, all members look at once, with the hasty dlockctl.
"""
import json
import re
import time
from typing import NamedTuple

import walk_problems
from services import UNITS, silence_alarm_timer
from test_alarms import is_about_event
from test_jobs import inside
from walk_model import MEMBER, POWER
from walk_problems import CAN_LOSE_DATA, Problem
from watcher import SLACK_S

SPOOL = "/var/spool/alarms"
# The alarm waits for one more crash than the list, so the hosts may look again for this time.
AGAIN_S = 20


def install(host):
    host.write("/etc/dlock/alarm.d/record", f"#!/bin/sh\nprintf '%s\\n%s\\0' $(date +%s.%N) \"$DLOCK_TEXT\" >>{SPOOL}\n", 0o755)
    host.write(f"{UNITS}/dlock-alarm.service.d/hasty.conf", "[Service]\nExecStart=\nExecStart=/usr/local/bin/hasty jobs --alarm\n")
    host.write(SPOOL, "", 0o666)
    silence_alarm_timer(host)


def take_messages(host):
    """(time, host, text) of those that one look of this host sends."""
    host.run("systemctl start dlock-alarm", bound=180)
    messages = inside(host, SPOOL).read_text().split("\0")[:-1]
    inside(host, SPOOL).write_text("")
    return [(float(when), host, text) for when, _, text in (each.partition("\n") for each in messages)]


class Told(NamedTuple):
    problem: Problem
    sender: object
    kinds: frozenset[str]           # that were told as new since the problem began
    may_be_forgotten: bool = False  # dlock-alarms(7): the cluster forgets a message when its sender leaves


def key_of(problem, host):
    """A service has one problem, whose kind may change. Without a majority, each voter tells for itself."""
    return host.name if problem.kind == "no-majority" else problem.subject


class Alarm:
    def __init__(self, site):
        self.site = site
        self.told = {}  # the problems that have had no message about their end, by key_of
        self.sent = []  # the messages since the last step

    def stored(self):
        """What a backup has of it."""
        return {key: told.sender for key, told in self.told.items() if told.problem.kind != "no-majority"}

    def doubt(self, senders):
        for key, sender in self.stored().items():
            if sender in senders:
                self.told[key] = self.told[key]._replace(may_be_forgotten=True)

    def describe_end(self, model, problem):
        """The pattern for the true end of this problem."""
        site, subject = self.site, problem.subject
        if problem.kind == "no-majority":
            return "Over: the cluster has a majority again"
        if problem.kind == "voter-away":
            back = [site.hosts[each].name for each in model.working if site.nodes[site.hosts[each]] == subject]
            return rf"Over: {subject} on {back[0]}\S* is connected again" if back else f"{subject} is no longer a member"
        if problem.kind == "host-trouble":
            return rf"(Over: )?{re.search(r'web[0-9]', subject)[0]}\S* (no longer reports|is no longer monitored).* second cluster.*"
        if problem.kind == "job-failed":
            return f"Over: {subject} is well again"
        if problem.kind == "job-missed":
            return f"Over: {subject} is well again|{subject} is (paused|no longer monitored)"
        return f"Over: service {subject} runs again" if self.runs(model, subject) else f"service {subject} is no longer monitored"

    def runs(self, model, service):
        return service == "app" and self.site.find_service_hosts(model)

    def can_see_end(self, model, told):
        working = [self.site.hosts[each] for each in model.working]
        if told.problem.kind == "host-trouble":
            return working and not any(self.site.hosts[each].name in told.problem.subject for each in model.away)
        # A host that lacks a service cannot tell whether it is gone, so only the sender does.
        if told.problem.kind == "no-majority" or (told.problem.kind.startswith("service") and not self.runs(model, told.problem.subject)):
            return told.sender in working
        return working

    def take_line(self, model, host, line, expected):
        label, _, text = line.partition(": ")
        if label in ("New", "Still"):
            problem = next((each for each in expected if each.is_said_by(text)), None)
            assert problem, f"the model has no such problem, but {expected}"
            told = self.told.get(key := key_of(problem, host))
            assert told or label == "New", "its beginning was never told"
            kinds = (told.kinds if told else frozenset()) | {problem.kind}
            # An outage and a wrong setup are each news while the other is told.
            assert not told or told.may_be_forgotten or label == "Still" or len(kinds) > 1, "it was told before"
            if label == "Still":
                self.told[key] = told._replace(problem=problem)
            elif len(kinds) > 1:
                self.told[key] = told._replace(problem=problem, kinds=kinds)
            else:
                self.told[key] = Told(problem, host, kinds)
            return
        ends = {key: self.describe_end(model, told.problem) for key, told in self.told.items() if key == key_of(told.problem, host)}
        key = next((key for key, end in ends.items() if re.fullmatch(end, line)), None)
        assert key, f"the told problems can only end so: {list(ends.values())}"
        assert not any(each.is_certain and key_of(each, host) == key for each in expected), "the problem lasts"
        del self.told[key]

    def take_message(self, model, host, text, expected):
        self.sent.append(text)
        assert not CAN_LOSE_DATA.search(text), f"{host.name} has sent advice that can lose data:\n{text}"
        for line in (line for line in text.partition("\n\n")[0].splitlines() if not line.startswith(" ") and not is_about_event(line)):
            try:
                self.take_line(model, host, line, expected)
            except AssertionError as error:
                error.add_note(f"{host.name} has sent '{line}'. The messages of this step:\n" + "\n".join(self.sent))
                raise

    def has_told(self, problem: Problem, host: object) -> bool:
        told = self.told.get(key_of(problem, host))
        return told is not None and (problem.kind in told.kinds or told.may_be_forgotten or not problem.kind.startswith("service"))

    def may_end_later(self, model, problem):
        """A service must run steadily before its problem ends. So silence does not show that the cluster has forgotten it."""
        if not problem.kind.startswith("service"):
            return False
        said = self.site.hosts[model.working[0]].out(f"dlockctl --json check dlock/alarm/record/service/{problem.subject}", check=False)
        return json.loads(said)["holders"] > 0

    def find_missing(self, model, expected):
        keys = {key_of(problem, host) for host, problems in expected.items() for problem in problems}
        for key, told in list(self.told.items()):
            if key not in keys and self.can_see_end(model, told):
                if not told.may_be_forgotten:
                    yield f"the end of {told.problem}"
                elif not self.may_end_later(model, told.problem):
                    del self.told[key]
        for host, problems in expected.items():
            yield from (problem for problem in problems if problem.is_certain and not self.has_told(problem, host))

    def compare(self, model):
        """Lets the members look, and judges what they send."""
        site, members, end = self.site, model.find(node=MEMBER), None
        expected = {site.hosts[each]: walk_problems.expect(site, model, each) for each in members if model.hosts[each].has_lost != POWER}
        self.doubt(set(site.hosts) - {site.hosts[each] for each in members})
        self.sent.clear()
        while True:
            looks = site.lab.each(lambda host: take_messages(host) if host in expected else [])
            for _, host, text in sorted((message for look in looks for message in look), key=lambda message: message[0]):
                self.take_message(model, host, text, expected[host])
            if not (missing := list(self.find_missing(model, expected))):
                return
            end = end or time.monotonic() + AGAIN_S + SLACK_S
            assert time.monotonic() < end, f"no host has sent a message about {missing}; they have sent {self.sent}"
            time.sleep(1.5)
