"""dlockctl run keeps its promises after a fault at any system call. run_sweep.py has the scenes and the verdict.

Two faults are left out, because dlockctl(1) names them as limits: without a cgroup, parent and guardian both die, or both hang.
"""
from kinds import needs_idle_machine
from run_sweep import Series, sweep


@needs_idle_machine
def test_the_guardian_may_hang_at_any_call():
    sweep([Series("cut", "guardian", "hang")])


@needs_idle_machine
def test_the_guardian_of_a_job_may_hang_at_any_call():
    sweep([Series("job", "guardian", "hang")])


@needs_idle_machine
def test_parent_and_guardian_may_both_hang_at_any_call_if_there_is_a_cgroup():
    sweep([Series("broken", "guardian", "hang-with-parent", has_cgroup=True)])


@needs_idle_machine
def test_the_guardian_may_die_at_any_call():
    sweep([Series("job", "guardian", "kill"), Series("broken", "guardian", "kill"), Series("broken", "guardian", "kill-with-parent", has_cgroup=True)])


@needs_idle_machine
def test_the_parent_may_hang_die_or_get_a_signal_at_any_call():
    sweep([Series("broken", "parent", "hang"), Series("job", "parent", "kill", has_cgroup=True), Series("broken", "guardian", "kill-parent"),
           *(Series("ends", target, "terminate-group") for target in ("parent", "guardian", "command"))])


@needs_idle_machine
def test_any_call_of_a_short_run_may_fail():
    sweep([Series("ends", target, "fail") for target in ("parent", "guardian")])


@needs_idle_machine
def test_any_call_of_a_job_or_of_a_run_that_is_cut_off_may_fail():
    sweep([Series(scene, target, fault, has_cgroup) for scene, has_cgroup in (("job", True), ("cut", False))
           for target in ("parent", "guardian") for fault in ("fail", "keep-failing")])


@needs_idle_machine
def test_the_other_processes_of_a_run_may_have_a_fault_at_any_call():
    sweep([Series(scene, target, fault, has_cgroup=True) for scene in ("ends", "broken")
           for target in ("command", "probe", "watcher") for fault in ("kill", "hang", "fail")])
