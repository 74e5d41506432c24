"""Check 6 of the walk: a planned step takes no lock from an application, and one that has stopped holds none.

Each working host has an application for each way to lock. Where the manual promises nothing, the operator stops them first.
"""
import applications
from walk_model import MEMBER, POWER, UNPLANNED


def find_exposed(turn, name):
    """The numbers of the hosts whose applications this step may cut off."""
    before, after = turn.before, turn.after
    # WHAT ENDS A LOCK in dlock-concepts(7), and DISASTER in dlock-operations(7).
    if name in UNPLANNED:
        return before.working
    # NODES AND THE MAJORITY in dlock-concepts(7): one of three voters is away already.
    if name == "reboot" and len(before.find(node=MEMBER)) == 3 and not before.change([turn.number], has_lost=POWER).working:
        return set(before.working) - {turn.number}
    # TAKE A NODE OUT in dlock-operations(7).
    return set(before.working) - set(after.working)


class Applications:
    def __init__(self):
        self.running = []

    def take_those_of(self, hosts):
        taken = [each for each in self.running if each.host in hosts]
        self.running = [each for each in self.running if each not in taken]
        return taken

    def start_on(self, hosts):
        idle = [host for host in hosts if all(each.host is not host for each in self.running)]
        self.running += applications.start([applications.make(host, way, stop_s=2, ttl_s=30, is_busy=False)
                                            for host in idle for way in applications.WAYS])

    def prepare(self, turn, name):
        if exposed := self.take_those_of(turn.hosts(find_exposed(turn, name))):
            applications.stop(exposed)
            applications.assert_released(exposed)
            applications.assert_nothing_held(exposed, exposed[0].host)

    def check(self, turn, name):
        rebooted = self.take_those_of([turn.host] if name == "reboot" else [])
        applications.assert_released(rebooted)
        for asker in turn.hosts(turn.after.working[:1]):
            applications.assert_nothing_held(rebooted, asker)
            applications.assert_holding(self.running, asker)
        self.start_on(turn.hosts(turn.after.working))
