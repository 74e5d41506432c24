"""The model of the walk: what an operator has asked for, and which steps are possible next. It touches no host.

Each step is a function of the model and the number of a host. That is the host on which the operator types, or to which
something happens. It returns the model after the step, REFUSED if dlock must refuse and change nothing, or None if the
step is not possible. walk_steps.py has the commands of each step under the same name.
"""
from typing import NamedTuple

# A host's node is a voter of the cluster, or is left from before a removal or a rescue. After "leave", it has none.
# A RIVAL is an old node that has missed a restore. It keeps running, which is a problem.
MEMBER, OLD, RIVAL, NO_NODE = "member", "old", "rival", ""
POWER, NETWORK = "power", "network"
REFUSED = "refused"
NUMBERS = range(3)


class Host(NamedTuple):
    node: str = NO_NODE
    has_lost: str = ""
    address: int = 0  # which address "service add" was given here; 0: the host lacks the service
    prefers: bool = False
    is_in_stop: bool = False  # "service stop" knows that the host has the service
    has_crashing: bool = False  # a second service, which crashes after each start
    has_job: bool = False
    is_dropped: bool = False  # it still has the job's timer, but "remove" has dropped it from the job's hosts
    is_drained: bool = False
    is_admitted: bool = False  # the rule names alice on this host
    has_restored: bool = False  # only the node that a restore has made looks for rivals


class Model(NamedTuple):
    hosts: tuple[Host, ...] = (Host(MEMBER), Host(), Host())
    is_stopped: bool = False
    is_paused: bool = False
    has_job_ended: bool = False  # all hosts that the cluster knew have removed the job
    has_failed_job: bool = False  # a second job, whose last run has failed

    def find(self, among=NUMBERS, **values):
        """The numbers of the hosts that have these values."""
        return [each for each in among if all(getattr(self.hosts[each], name) == value for name, value in values.items())]

    def change(self, numbers, **values):
        return self._replace(hosts=tuple(host._replace(**values) if each in numbers else host for each, host in enumerate(self.hosts)))

    @property
    def present(self):
        """The members that run, and have their network."""
        return self.find(node=MEMBER, has_lost="")

    @property
    def away(self):
        return [each for each in self.find(node=MEMBER) if self.hosts[each].has_lost]

    @property
    def working(self):
        """The hosts whose users get locks."""
        return self.present if len(self.present) > len(self.away) else []

    @property
    def with_service(self):
        return [each for each in self.working if self.hosts[each].address]

    @property
    def takers(self):
        """The hosts that can take the service. If there is one, the service must run."""
        return [] if self.is_stopped else self.find(self.with_service, is_drained=False)

    @property
    def address(self):
        return max((self.hosts[each].address for each in self.with_service), default=1)


def typed_on_a_working_host(step):
    return lambda model, number: step(model, number) if number in model.working else None


def needs_a_majority(step):
    """The operator also tries this on a host that lacks a majority."""
    def try_it(model, number):
        if number not in model.present:
            return None
        outcome = step(model, number)
        return outcome if model.working or not outcome else REFUSED
    return try_it


# --- the service, the job and the rule. If the manual says "on each host", the operator types on each working host. ---


def add_service(model, _):
    return model.change(model.working, address=model.address, prefers=False, is_in_stop=model.is_stopped)


def change_service(model, number):
    return model.change(model.with_service, address=3 - model.address, prefers=False) if model.hosts[number].address else None


def prefer(model, number):
    return model.change([number], prefers=True) if model.hosts[number].address else None


def move(model, number):
    """To this host."""
    if not model.hosts[number].address:
        return None
    return model if number in model.takers else REFUSED


def stop_service(model, number):
    known = [each for each in model.find(node=MEMBER) if model.hosts[each].address]
    return model.change(known, is_in_stop=True)._replace(is_stopped=True) if number in known else None


def start_service(model, number):
    after = model.change(NUMBERS, is_in_stop=False)._replace(is_stopped=False)
    return after if model.is_stopped and number in after.takers else None


def remove_service(model, number):
    """A stop ends when the last of its hosts removes the service."""
    after = model.change(model.with_service, address=0, prefers=False, is_in_stop=False)
    return after._replace(is_stopped=bool(after.find(is_in_stop=True))) if model.hosts[number].address else None


def add_crashing(model, _):
    """A drain ends only when each service runs on its new host. So the model keeps drains and crashes apart."""
    return None if model.find(is_drained=True) or model.find(has_crashing=True) else model.change(model.working, has_crashing=True)


def remove_crashing(model, number):
    return model.change(model.working, has_crashing=False) if model.hosts[number].has_crashing else None


def fail_job(model, _):
    return None if model.has_failed_job else model._replace(has_failed_job=True)


def repair_job(model, _):
    return model._replace(has_failed_job=False) if model.has_failed_job else None


def add_job(model, _):
    """A job that has ended begins anew, without its pause."""
    return model.change(model.working, has_job=True)._replace(has_job_ended=False, is_paused=model.is_paused and not model.has_job_ended)


def apply_jobs(model, number):
    """The file has the same job, so it adopts that of "job add"."""
    return add_job(model, number)


def pause_job(model, number):
    return model._replace(is_paused=True) if model.hosts[number].has_job else None


def resume_job(model, number):
    return model._replace(is_paused=False) if model.is_paused and model.hosts[number].has_job else None


def remove_job(model, number):
    """The last host ends the job. Its pause still matters if a dropped host can bring the job back."""
    if not model.hosts[number].has_job:
        return None
    after = model.change(model.working, has_job=False)
    with_timer = after.find(has_job=True)
    return after._replace(has_job_ended=not after.find(with_timer, is_dropped=False), is_paused=model.is_paused and bool(with_timer))


def add_rule(model, number):
    return model.change(NUMBERS, is_admitted=False).change([number], is_admitted=True)


# --- the hosts ---------------------------------------------------------------------------------------------------------


def may_keep_service(model, number):
    """A drained host keeps the service if no other can take it. The model does not know whether it still has it."""
    return number in model.with_service and not model.is_stopped and not model.takers


def drain(model, number):
    return None if may_keep_service(model, number) or model.find(has_crashing=True) else model.change([number], is_drained=True)


def undrain(model, number):
    return model.change([number], is_drained=False) if model.hosts[number].is_drained else None


def leave(model, number):
    """A job stays when its last host leaves, and so does its pause."""
    if not model.change([number], node=NO_NODE).working:
        return REFUSED
    if model.hosts[number].has_crashing:
        return None
    if model.takers == [number] or may_keep_service(model, number):
        return drain(model, number)
    return model.change([number], **Host()._asdict())


def make_members(model, numbers):
    """The next start of a host's timer enters that host in the job again. It also brings back a job that has ended, with its pause."""
    after = model.change(numbers, node=MEMBER, is_dropped=False)
    return after._replace(has_job_ended=False) if model.find(numbers, has_job=True) else after


def join(model, _):
    """All other hosts that run."""
    joining = [each for each in model.find(has_lost="") if model.hosts[each].node != MEMBER]
    return make_members(model, joining).change(joining, has_restored=False) if joining else None


def remove_node(model, number):
    """A member that is away goes first. The next node of that host gets another name, which the rule lacks."""
    after = model.change([number], node=OLD, is_admitted=False, is_dropped=model.hosts[number].has_job)
    return after if number in (model.away or model.working) and model.working and after.working else None


def recover(model, number):
    """The other members lose their power first. A single member has its majority."""
    if number not in model.present:
        return None
    others = [each for each in model.find(node=MEMBER) if each != number]
    return model.change(model.find(others, has_lost=""), has_lost=POWER).change(others, node=OLD) if others else REFUSED


def restore(model, number):
    """The hosts that run lose their nodes' data, and join again. Two others could come back as a second cluster."""
    lost = [each for each in NUMBERS if model.hosts[each].has_lost and model.hosts[each].node]
    if number not in model.present or len(lost) > 1:
        return None
    joining = [each for each in model.find(has_lost="") if model.hosts[each].node]
    after = make_members(model.change(lost, node=OLD).change(model.away, node=RIVAL), joining)
    return after.change(NUMBERS, has_restored=False).change([number], has_restored=True)


def upgrade(model, number):
    return None if model.hosts[number].has_lost == POWER else model


def reboot(model, number):
    return None if model.hosts[number].has_lost == POWER else model


def lose_power(model, number):
    return None if model.hosts[number].has_lost == POWER else model.change([number], has_lost=POWER)


def lose_network(model, number):
    """A single member would go on alone."""
    return None if model.hosts[number].has_lost or model.find(node=MEMBER) == [number] else model.change([number], has_lost=NETWORK)


def come_back(model, _):
    """All lost hosts."""
    return None if len(model.find(has_lost="")) == len(NUMBERS) else model.change(NUMBERS, has_lost="")


def leave_a_shell(model, _):
    """In the mount, on the host that runs the service."""
    return model if model.takers else None


STEPS = {
    **{step.__name__: typed_on_a_working_host(step) for step in (
        add_service, change_service, prefer, start_service, remove_service, add_job, resume_job, remove_job, drain, undrain, join,
        apply_jobs, add_crashing, remove_crashing, fail_job, repair_job)},
    **{step.__name__: needs_a_majority(step) for step in (move, stop_service, pause_job, add_rule, leave)},
    **{step.__name__: step for step in (remove_node, recover, restore, upgrade, reboot, lose_power, lose_network, come_back, leave_a_shell)},
}
# Something is broken in these steps, or was until then. All others are planned.
UNPLANNED = ("lose_power", "lose_network", "come_back", "recover", "restore")


class Step(NamedTuple):
    name: str
    number: int

    def __str__(self):
        return f"{self.name}:{self.number}"

    def outcome(self, model):
        return STEPS[self.name](model, self.number)

    def after(self, model):
        """None: it is not possible."""
        outcome = self.outcome(model)
        return model if outcome is REFUSED else outcome
