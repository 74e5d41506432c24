"""The problems that each host of a walk must list, and the advice that it must not give."""
import contextlib
import re
import threading
from typing import NamedTuple

from truth import Site
from walk_model import MEMBER, NUMBERS, OLD, RIVAL

# These commands end work that is still running, or drop what a node has stored.
CAN_LOSE_DATA = re.compile(r"dlockctl (break|evict|recover|restore)\b|\b(rm|kill|mkfs\S*) |--force")
LOOK_S = 0.7


class Problem(NamedTuple):
    """The first three fields are patterns."""
    kind: str
    subject: str
    text: str                       # its beginning, in the list and in a message
    names: frozenset | None = None  # the hosts that the text names; None: any
    is_certain: bool = True         # False: the model does not know whether it is listed

    def is_said_by(self, text):
        return re.match(self.text, text) and self.names in (None, find_names(text))

    def is_listed_as(self, listed):
        return re.fullmatch(self.kind, listed["kind"]) and re.fullmatch(self.subject, listed["subject"]) and self.is_said_by(listed["text"])


def find_names(text):
    """A node names a host by its address until it has learnt the name."""
    return {f"web{number}" for number in re.findall(r"\b(?:web|10\.77\.0\.)(\d)\b", text)}


def names_of(site, numbers):
    return frozenset(site.hosts[number].name for number in numbers)


def expect_without_majority(site, model, number):
    host = model.hosts[number]
    if host.node == OLD:
        # That depends on whether the node has heard of its removal, or of the rescue.
        yield Problem("not-a-member|no-majority|unknown", r"cluster|leader|follower-\d+", "")
    elif host.node == RIVAL:
        yield Problem("no-majority", "cluster", "No majority: ")
    else:
        yield Problem("no-majority", "cluster", "No majority: .* does not reach ",
                      names_of(site, model.find(node=MEMBER) if host.has_lost else [number, *model.away]))
    # The programs of such a host report their troubles after a while.
    yield Problem("host-trouble", rf".*/{site.hosts[number].name}\b.*", "On ", is_certain=False)


def expect_of_hosts(site, model):
    for number in model.away:
        node = site.nodes[site.hosts[number]]
        yield Problem("voter-away", node, f"The voter {node} on ", names_of(site, [number]))
    for number in model.working if model.find(node=RIVAL, has_lost="") else ():
        name = site.hosts[number].name
        yield Problem("host-trouble", rf"second-cluster/{name}\b.*", f"On {name}.* has seen a second cluster",
                      is_certain=model.hosts[number].has_restored)


def expect_of_work(site, model, number):
    service_hosts = site.find_service_hosts(model)
    if len({model.hosts[each].address for each in service_hosts}) > 1:
        yield Problem("service-setup", "app", "The service app is set up wrongly. The hosts have different addresses", names_of(site, service_hosts))
    if number in model.with_service and not model.is_stopped and not service_hosts:
        yield Problem("service-nowhere", "app", "The service app runs nowhere: .* drained", frozenset())
    if model.find(model.working, has_crashing=True):
        yield Problem("service-crashing", "frail", "The service frail .*crash")
    if model.has_failed_job:
        job, host = site.failed_jobs[-1]
        yield Problem("job-failed", job, f"{job} failed on .*: status 3$", frozenset([host.name]))
    # The model does not know whether the last host has removed the job, or has only left.
    if not model.find(node=MEMBER, has_job=True):
        yield Problem("job-missed", "backup", "backup has no host since ", is_certain=False)


def expect(site, model, number):
    """The problems that this host lists when all has settled."""
    if number not in model.working:
        return list(expect_without_majority(site, model, number))
    return [*expect_of_hosts(site, model), *expect_of_work(site, model, number)]


def compare_lists(site, model):
    """Yields what is wrong now."""
    for number in NUMBERS:
        host = site.hosts[number]
        if not model.hosts[number].node or not host.is_up():
            continue
        listed, expected = Site.problems(host), expect(site, model, number)
        for each in listed:
            if not any(problem.is_listed_as(each) for problem in expected):
                yield f"{host.name} lists {each}, but the model expects {expected}"
            # Nothing that the walk leaves behind needs such a cure.
            if CAN_LOSE_DATA.search(f"{each['text']} {each['command']}"):
                yield f"{host.name} gives advice that can lose data: {each}"
        for problem in expected:
            if problem.is_certain and not any(map(problem.is_listed_as, listed)):
                yield f"{host.name} does not list {problem}, but {listed}"


@contextlib.contextmanager
def forbidding_risky_advice(site, host):
    """While inside, neither the list of this host nor a typed command may advise what can lose data. host None: there is no list to read."""
    def watch():
        while host and not ends.wait(LOOK_S):
            said.append(host.run("hasty --timeout 2s status --problems", check=False).stdout)

    said, ends, thread = [], threading.Event(), threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        ends.set()
        thread.join()
    # The first line of a typed entry is the operator's command.
    for text in (*said, *(each.partition("\n")[2] for each in site.typed)):
        assert not CAN_LOSE_DATA.search(text), f"advice that can lose data during a planned step:\n{text}"
