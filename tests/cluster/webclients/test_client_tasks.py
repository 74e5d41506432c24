"""The clients for Go, Java and Node.js run a task once in each period, and know who leads."""
import socket
import time

from asking import shown, tokens_of
from client_trials import (
    LONG_MS,
    TTL_MS,
    break_lock,
    check_mutations_are_found,
    check_mutations_fit,
    finish,
    gateway,
    gateway_of,
    start,
    start_holders,
)
from commands import tool
from http_relay import Relay
from job_runs import jobs
from kinds import needs_more_packages, takes_long
from languages import GO, JAVA, LANGUAGES, NODE, Program, url_of
from nodes import PATIENCE, Cluster, go_on, pause, wait_until

HOUR_MS = 3600000
TASK = {"every": HOUR_MS, "ttl": LONG_MS}


def results(cluster, programs):
    return [[run["result"] for run in jobs(cluster)[program.lock]["runs"]] for program in programs]


# --- tasks ---

@needs_more_packages
def test_one_replica_runs_a_task_and_the_others_are_skipped(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        first = start_holders(stack, languages, web, **TASK)
        finish(start(stack, languages, web, **TASK), "skipped")
        finish(first, "ok")
        assert all(message.startswith("too-soon temporary") for message in finish(start(stack, languages, web, wait="forever", **TASK), "skipped"))
        assert results(cluster, first) == len(first) * [["ok"]]

        web.take("plain", ttl_ms=LONG_MS)
        finish(start(stack, languages, web, lock="plain", **TASK), "held")


@needs_more_packages
def test_a_task_that_fails_is_a_problem(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        programs = start_holders(stack, languages, web, work="fail", **TASK)
        finish(programs, "failed")
        assert results(cluster, programs) == len(programs) * [["failed"]]
        problems = tool(cluster, "status", "--problems")[1]
        assert all(program.lock in problems for program in programs), problems


@needs_more_packages
def test_a_task_that_is_cancelled_or_loses_its_lock_is_recorded_as_stopped():
    with gateway() as (stack, cluster, web):
        cancelled = start_holders(stack, LANGUAGES, web, **TASK)
        for program in cancelled:
            program.cancel()
            program.wait_for_stop("cancelled")
        finish(cancelled, "cancelled")
        assert results(cluster, cancelled) == 3 * [["stopped"]]

        broken = [Program(stack, each, web.socket, lock=f"broken-{each.name}", every=HOUR_MS, ttl=TTL_MS) for each in LANGUAGES]
        for program in broken:
            program.wait_for_lock()
            break_lock(cluster, program.lock)
        for program in broken:
            program.wait_for_stop("lost")
        finish(broken, "lost")
        assert all(each in (["stopped"], ["lost"]) for each in results(cluster, broken))


@needs_more_packages
def test_a_task_whose_answers_are_lost_runs_once():
    with gateway() as (stack, cluster, web):
        for language in LANGUAGES:
            relay = Relay(stack, web)
            relay.passes_answer = lambda method, relay=relay: relay.methods().count(method) > 1
            program = Program(stack, language, url_of(relay), work="none", **TASK)
            program.wait_for_lock()
            program.ends_with("ok")
            assert results(cluster, [program]) == [["ok"]]


@needs_more_packages
def test_a_task_that_is_cancelled_before_its_work_leaves_its_period_to_another_replica(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        for language in languages:
            relay = Relay(stack, web, lambda method: method != "POST")
            program = Program(stack, language, url_of(relay), **TASK)
            wait_until(lambda relay=relay: relay.methods().count("POST") > 1, "the run to begin")
            program.cancel()
            program.ends_with("cancelled")
            assert tokens_of(cluster, program.lock) == []
        finish(start_holders(stack, languages, web, **TASK), "ok")


@needs_more_packages
def test_no_task_runs_unless_the_gateway_has_begun_its_run(languages=LANGUAGES):
    """This gateway grants and renews each lock, and ignores the fields that it does not know."""
    with gateway() as (stack, _, web):
        old = Relay(stack, web, answer=(200, {}, {"token": 7, "ttl_ms": LONG_MS, "expires_ms": LONG_MS}))
        finish([Program(stack, language, url_of(old), **TASK) for language in languages], "refused")


# --- who leads ---

def expect_all(programs, event):
    """A node on a busy machine can be out of touch for a moment, so "unknown" may come in between."""
    return [program.expect(event, skipping=("unknown",) if event != "unknown" else ()) for program in programs]


@needs_more_packages
def test_a_program_learns_the_holder_of_a_lock_and_its_note(languages=LANGUAGES):
    note = '10.0.0.1:80 {"token":1} \\ é'
    with gateway() as (stack, _, web):
        token = web.take("db", ttl_ms=LONG_MS, note=note)
        for lock, expected in ("db", ["leader", str(token), socket.gethostname(), *note.split()]), ("free", ["nobody"]):
            for program in start(stack, languages, web, lock=lock, work="holder"):
                assert program.expect(expected[0]) == expected[1:]
                program.ends_with("ok")


@needs_more_packages
def test_a_follower_hears_each_leader_and_says_unknown_if_its_node_is_cut_off_or_down(languages=LANGUAGES):
    def expect_unknown_soon():
        begin = time.monotonic()
        for program in programs:
            program.expect("unknown", PATIENCE / 2 - min(time.monotonic() - begin, PATIENCE / 3))

    def expect_leader(token, note):
        assert {(words[0], words[-1]) for words in expect_all(programs, "leader")} == {(str(token), note)}

    with gateway(Cluster(2)) as (stack, cluster, web):
        node = cluster.nodes[2]
        programs = start(stack, languages, gateway_of(stack, cluster, node), lock="db", work="follow")
        expect_all(programs, "nobody")
        token = web.take("db", ttl_ms=LONG_MS, note="first")
        expect_leader(token, "first")

        # The node still answers, and its copy still has the leader.
        stack.callback(go_on, cluster.nodes)
        pause(cluster.nodes[:2])
        expect_unknown_soon()
        go_on(cluster.nodes[:2])
        expect_leader(token, "first")
        assert shown(cluster, "db")["holders"][0]["token"] == token

        node.kill()
        expect_unknown_soon()
        wait_until(lambda: web.release("db", token).status != 503, "the release")
        node.start()
        for program in programs:
            program.expect("nobody", skipping=("unknown", "leader"))
            program.finish_work()
            program.expect("done", skipping=("unknown", "nobody"))


# --- mutations ---

BUGS = {
    "Z24: the work begins without its run": (test_no_task_runs_unless_the_gateway_has_begun_its_run, {
        GO: ("result.status != http.StatusNoContent", "!result.isFinal()"),
        JAVA: ("answer.status != 204", "!answer.isFinal()"),
        NODE: ("answer.status !== 204", "!answer.isFinal")}),
    "Z24: a skipped task looks like a held lock": (test_one_replica_runs_a_task_and_the_others_are_skipped, {
        GO: ("explain(ErrSkipped,", "explain(ErrHeld,"),
        JAVA: ("new SkippedException(", "new HeldException("),
        NODE: ("new SkippedError(", "new HeldError(")}),
    "Z33: a failure is recorded as a success": (test_a_task_that_fails_is_a_problem, {
        GO: ("result := runFailed", "result := runOK"),
        JAVA: ("= Result.FAILED;", "= Result.OK;"),
        NODE: (": 'failed');", ": 'ok');")}),
    "Z33: work that has not begun uses up its period": (test_a_task_that_is_cancelled_before_its_work_leaves_its_period_to_another_replica, {
        GO: ("held.finish(runUnused)", "held.finish(runStopped)"),
        JAVA: ("= Result.UNUSED;", "= Result.STOPPED;"),
        NODE: ("finish('unused')", "finish('stopped')")}),
    "Z25: a node that is cut off names the leader": (test_a_follower_hears_each_leader_and_says_unknown_if_its_node_is_cut_off_or_down, {
        GO: ("result.LeaderAgeMs == nil || milliseconds(*result.LeaderAgeMs) > oldestView", "false"),
        JAVA: ('!(answer.fields.get("leader_age_ms") instanceof Long ageMs) || ageMs > OLDEST_VIEW_MS', "name == null"),
        NODE: ("(answer.fields.leader_age_ms ?? Infinity) > OLDEST_VIEW_MS", "false")}),
}


@needs_more_packages
def test_each_mutation_fits_its_client():
    check_mutations_fit(BUGS)


@takes_long
def test_each_mutation_is_found():
    check_mutations_are_found(BUGS)
