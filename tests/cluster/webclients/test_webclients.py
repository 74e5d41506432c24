"""What the clients for Go, Java and Node.js promise about a lock."""
import base64
import concurrent.futures
import json
import re
import signal
import threading
import time

from asking import history, shown, tokens_of, wait_for_leader, wait_for_queue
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
    wait_for_a_whole_lease,
)
from hosts import Hosts
from http_relay import Relay
from kinds import needs_more_packages, needs_root, takes_long
from languages import GO, JAVA, LANGUAGES, NODE, Program, url_of
from network import CUT
from nodes import PATIENCE, ROOT, STEADY, Cluster, Port, go_on, ms, pause, wait_until

# --- acquiring and releasing ---

@needs_more_packages
def test_a_free_lock_costs_two_requests_and_has_its_options(languages=LANGUAGES):
    note = 'a "note" \\ with $1 and é'
    with gateway() as (stack, cluster, web):
        for language in languages:
            relay, name = Relay(stack, web), f'{language.name}/../a b+%2F?#"token":1,é'
            server = url_of(relay).replace("//", "//ann:se%40cret@") + "/dlock/"
            program = Program(stack, language, server, lock=name, ttl=LONG_MS, delay=1234, wait=LONG_MS, note=note)
            token = program.wait_for_lock()
            (hold,) = shown(cluster, name)["holders"]
            assert (hold["token"], hold["ttl_ms"], hold["lock_delay_ms"], hold["note"]) == (token, LONG_MS, 1234, note)
            finish([program], "ok")
            assert relay.methods() == ["PUT", "DELETE"] and tokens_of(cluster, name) == []
            assert {each.authorization for each in relay.seen} == {"Basic " + base64.b64encode(b"ann:se@cret").decode()}
            assert all(each.path.startswith("/dlock/v1/locks/") for each in relay.seen)


@needs_more_packages
def test_slots_and_readers_share_a_lock_across_languages():
    with gateway() as (stack, _, web):
        holders = start_holders(stack, LANGUAGES, web, lock="three", slots=3, ttl=LONG_MS)
        holders += start_holders(stack, LANGUAGES, web, lock="read", slots="shared", ttl=LONG_MS)
        assert web.acquire("three", slots=3).status == web.acquire("read").status == 409
        assert web.acquire("read", slots="shared").status == 201
        finish(holders, "ok")


@needs_more_packages
def test_errors_tell_held_refused_and_no_answer_apart():
    nobody = Port()
    with gateway() as (stack, _, web), Cluster(1) as headless:
        without_majority = gateway_of(stack, headless, headless.leader)
        pause(headless.followers)
        silent = start(stack, LANGUAGES, without_majority)
        silent += [Program(stack, language, f"http://ann:secret@127.0.0.1:{nobody.number}") for language in LANGUAGES]
        web.take("db", ttl_ms=LONG_MS)
        finish(start(stack, LANGUAGES, web, lock="db"), "held")
        finish(start(stack, LANGUAGES, web, lock="db", wait=100), "held")
        assert all("ttl_ms" in message for message in finish(start(stack, LANGUAGES, web, ttl=5), "refused"))
        # Without percent signs, a part of this password would be taken for the host.
        wrong = [Program(stack, language, "http://ann:a@127.0.0.1/secret@127.0.0.1") for language in LANGUAGES]
        assert all("percent-encoded" in " ".join(program.expect("done")) for program in wrong)
        assert not any("secret" in message for message in finish(silent, "no-answer"))


@needs_more_packages
def test_an_error_has_its_cause_and_tells_whether_it_is_temporary(languages=LANGUAGES):
    def facts(kind, server, **words):
        return {tuple(message.split()[:2]) for message in finish([Program(stack, each, server, **words) for each in languages], kind)}

    with gateway() as (stack, _, web):
        web.take("db", ttl_ms=LONG_MS)
        assert facts("held", web.socket, lock="db") == {("held", "temporary")}
        assert facts("held", web.socket, lock="db", wait=1) == {("timed-out", "temporary")}
        assert facts("refused", web.socket, ttl=5) == {("invalid", "lasting")}
        full = Relay(stack, web, answer=(403, {}, {"cause": "limit", "temporary": True}))
        assert facts("refused", url_of(full), wait="forever") == {("limit", "temporary")}
        forbidden = Relay(stack, web, answer=(403, {}, {"cause": "rule", "temporary": False}))
        assert facts("refused", url_of(forbidden), wait="forever") == {("rule", "lasting")}


def test_each_client_names_the_version_and_the_license():
    version = re.search(r"^VERSION := (.*)", (ROOT / "Makefile").read_text(encoding="utf-8"), re.M)[1]
    for language in LANGUAGES:
        first, second, _ = language.source().split("\n", 2)
        assert f"of dlock {version}. Copyright" in first and "SPDX-License-Identifier: MIT" in second, language.name
    assert json.loads((ROOT / "src/webclients/node/package.json").read_text(encoding="utf-8"))["version"] == version


@needs_more_packages
def test_work_that_fails_or_is_cancelled_releases_its_lock(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        assert all("a bug" in message for message in finish(start_holders(stack, languages, web, ttl=LONG_MS, work="fail"), "failed"))
        programs = start_holders(stack, languages, web, ttl=TTL_MS)
        for program in programs:
            program.cancel()
            program.wait_for_stop("cancelled")
        # The work is still cleaning up, so it keeps its lock.
        wait_for_a_whole_lease(web)
        assert all(tokens_of(cluster, program.lock) == [program.token] for program in programs)
        finish(programs, "cancelled")
        assert all(tokens_of(cluster, program.lock) == [] for program in programs)


@needs_more_packages
def test_a_wait_that_outlasts_the_lease_gets_a_lock_that_is_renewed(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        tokens = {language.name: web.take(language.name, ttl_ms=LONG_MS) for language in languages}
        programs = start(stack, languages, web, ttl=TTL_MS, wait="forever")
        for lock in tokens:
            wait_for_queue(cluster, lock, 1)
        wait_for_a_whole_lease(web)
        for program in programs:
            assert program.is_silent() and web.release(program.lock, tokens[program.lock]).status == 204
            assert program.wait_for_lock() > tokens[program.lock]
        wait_for_a_whole_lease(web)
        finish(programs, "ok")


@needs_more_packages
def test_a_cancelled_wait_leaves_the_queue():
    with gateway() as (stack, cluster, web):
        token = web.take("db", ttl_ms=LONG_MS)
        programs = start(stack, LANGUAGES, web, lock="db", ttl=LONG_MS, wait="forever")
        wait_for_queue(cluster, "db", 3)
        for program in programs:
            program.cancel()
            program.ends_with("cancelled")
        wait_for_queue(cluster, "db", 0)
        assert web.release("db", token).status == 204 and tokens_of(cluster, "db") == []


@needs_more_packages
def test_a_grant_that_crosses_the_cancel_is_released(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        for language in languages:
            is_granted, is_over, later_answers = threading.Event(), threading.Event(), iter([False])

            def hold_back_first(_, is_granted=is_granted, is_over=is_over, later_answers=later_answers):
                """The answer to the first withdrawal is lost too."""
                if is_granted.is_set():
                    return next(later_answers, True)
                is_granted.set()
                return is_over.wait(PATIENCE)

            stack.callback(is_over.set)
            program = Program(stack, language, url_of(Relay(stack, web, hold_back_first)), ttl=LONG_MS, wait="forever")
            assert is_granted.wait(PATIENCE) and tokens_of(cluster, program.lock)
            program.cancel()
            program.ends_with("cancelled")
            assert tokens_of(cluster, program.lock) == []


@needs_more_packages
def test_a_wait_that_is_longer_than_one_request_outlasts_a_gateway_that_is_down_between_two():
    short_parts = {GO: ("= time.Hour ", "= time.Second "), JAVA: ("= 3_600_000;", "= 1_000;"), NODE: ("= 3600000;", "= 1000;")}
    languages = [language._replace(bug=change) for language, change in short_parts.items()]
    for language in languages:
        language.built()
    with gateway() as (stack, cluster, web):
        token = web.take("db", ttl_ms=LONG_MS)
        programs, relays = [], []
        for language in languages:
            relay = Relay(stack, web)
            # The answer at the end of the first part is lost, so its repetition has no time left to wait.
            relay.passes_answer = lambda _, relay=relay: len(relay.seen) > 1
            relays.append(relay)
            programs.append(Program(stack, language, url_of(relay), lock="db", wait="forever", work="none"))
        wait_until(lambda: all(len(relay.seen) > 3 for relay in relays), "a third part of each wait")
        assert web.release("db", token).status == 204
        for program in programs:
            program.wait_for_lock()
            program.ends_with("ok")
        assert tokens_of(cluster, "db") == []


@needs_more_packages
def test_a_request_whose_answer_is_lost_is_repeated_and_gets_one_grant(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        for language in languages:
            relay = Relay(stack, web)
            relay.passes_answer = lambda method, relay=relay: relay.methods().count(method) > 1
            program = Program(stack, language, url_of(relay), ttl=LONG_MS, work="none")
            program.wait_for_lock()
            program.ends_with("ok")
            assert relay.methods() == ["PUT", "PUT", "DELETE", "DELETE"]
            assert len(history(cluster, program.lock)) == 2 and tokens_of(cluster, program.lock) == []


@needs_more_packages
def test_16_workers_of_each_language_lose_no_count():
    with gateway(Cluster(2, STEADY)) as (stack, cluster, web):
        file = cluster.directory / "counter"
        file.write_text("0 0")
        gateways = web, *(gateway_of(stack, cluster, node) for node in cluster.followers)
        programs = [Program(stack, language, each.socket, lock="counter", wait="forever", work="count", workers=16, rounds=5, file=file)
                    for language, each in zip(LANGUAGES, gateways, strict=True)]
        finish(programs, "ok")
        assert int(file.read_text().split()[0]) == 3 * 16 * 5 and tokens_of(cluster, "counter") == []


# --- faults that cost the lock ---

def check_stop_in_time(cluster, web, programs, fault):
    """Each program must be told to stop a tenth of its lease before a client of this gateway gets its lock."""
    def wait_for_grant(lock):
        web.take(lock, ttl_ms=LONG_MS, wait_ms=ms(30))
        return 1000 * time.time()

    with concurrent.futures.ThreadPoolExecutor(len(programs)) as pool:
        grants = [pool.submit(wait_for_grant, program.lock) for program in programs]
        for program in programs:
            wait_for_queue(cluster, program.lock, 1)
        fault()
        for program, grant in zip(programs, grants, strict=True):
            ahead_ms = grant.result() - program.wait_for_stop("lost")
            assert TTL_MS / 10 <= ahead_ms, (program.name, ahead_ms)
    finish(programs, "lost")


@needs_root
def test_the_work_stops_in_time_if_its_host_is_cut_off():
    with gateway(Hosts(2, settings=STEADY)) as (stack, cluster, web):
        programs = start_holders(stack, LANGUAGES, gateway_of(stack, cluster, cluster.nodes[2]), ttl=TTL_MS)
        check_stop_in_time(cluster, web, programs, lambda: cluster.network.begin("cut", cluster.network.around(3), loss=CUT))
        cluster.network.heal()


@needs_more_packages
def test_the_work_stops_in_time_if_its_node_is_frozen():
    with gateway(Cluster(2, STEADY)) as (stack, cluster, web):
        programs = start_holders(stack, LANGUAGES, gateway_of(stack, cluster, cluster.nodes[2]), ttl=TTL_MS)
        check_stop_in_time(cluster, web, programs, lambda: pause(cluster.nodes[2:]))


@needs_more_packages
def test_the_work_stops_in_time_if_its_gateway_is_frozen(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        own = gateway_of(stack, cluster, cluster.leader)
        check_stop_in_time(cluster, web, start_holders(stack, languages, own, ttl=TTL_MS), lambda: pause([own]))


@needs_more_packages
def test_the_lease_counts_from_the_request_if_its_answer_is_late(languages=LANGUAGES):
    def delay_one_renewal(relay, method):
        """Later requests do not reach the gateway."""
        if method == "POST" and all_wait.is_set():
            relay.web = frozen
            time.sleep(TTL_MS / 4 / 1000)
        return True

    with gateway() as (stack, cluster, web):
        frozen, programs, all_wait = gateway_of(stack, cluster, cluster.leader), [], threading.Event()
        pause([frozen])
        for language in languages:
            relay = Relay(stack, web)
            relay.passes_answer = lambda method, relay=relay: delay_one_renewal(relay, method)
            programs.append(Program(stack, language, url_of(relay), ttl=TTL_MS))
        for program in programs:
            program.wait_for_lock()
        check_stop_in_time(cluster, web, programs, all_wait.set)


@needs_more_packages
def test_a_frozen_client_does_not_report_success(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        own = gateway_of(stack, cluster, cluster.leader)
        deaf = start_holders(stack, languages, own, ttl=TTL_MS, work="deaf", lock="deaf", slots="shared")
        listening = start_holders(stack, languages, own, ttl=TTL_MS, lock="listening", slots="shared")
        pause(deaf + listening)
        for lock in "deaf", "listening":
            web.take(lock, wait_ms=LONG_MS)
        # The programs must know it by their clocks.
        pause([own])
        for program in deaf:
            program.finish_work()
        go_on(deaf + listening)
        assert [program.expect("held") for program in deaf] == len(deaf) * [["false"]]
        for program in listening:
            program.wait_for_stop("lost")
        finish(deaf + listening, "lost")


@needs_more_packages
def test_work_that_blocks_the_event_loop_of_node_does_not_report_success():
    with gateway() as (stack, _, web):
        (program,) = start_holders(stack, [NODE], web, ttl=TTL_MS, work="deaf")
        web.take(program.lock, wait_ms=LONG_MS)
        program.finish_work()
        assert program.expect("held") == ["false"]
        program.ends_with("lost")


@needs_more_packages
def test_the_work_stops_in_time_if_an_operator_breaks_its_lock(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        programs = start_holders(stack, languages, web, ttl=TTL_MS)
        for program in programs:
            break_lock(cluster, program.lock)
        for program in programs:
            program.wait_for_stop("lost")
            assert tokens_of(cluster, program.lock) == [program.token]
        assert all("broke" in message for message in finish(programs, "lost") if "Interrupted" not in message)


@needs_more_packages
def test_a_lock_that_was_broken_at_once_since_the_last_renewal_is_no_success(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        programs = start_holders(stack, languages, web, ttl=LONG_MS)
        for program in programs:
            break_lock(cluster, program.lock, "--now")
        finish(programs, "lost")


@needs_more_packages
def test_a_broken_lock_is_no_success_if_the_first_release_finds_no_gateway():
    with gateway() as (stack, cluster, web):
        programs = start_holders(stack, LANGUAGES, web, ttl=LONG_MS, work="deaf")
        web.__exit__(None)
        for program in programs:
            break_lock(cluster, program.lock, "--now")
            program.finish_work()
            program.expect("held")
        web.__enter__()
        finish(programs, "lost")


@needs_more_packages
def test_an_inner_lock_of_java_does_not_swallow_the_interrupt_of_the_outer_one():
    for broken in ["outer"], ["outer", "inner"]:
        with gateway() as (stack, cluster, web):
            (program,) = start_holders(stack, [JAVA], web, lock="outer", inner="inner", ttl=TTL_MS)
            for lock in broken:
                break_lock(cluster, lock)
            wait_for_a_whole_lease(web)
            program.send("leave")
            program.wait_for_stop("lost")
            finish([program], "lost")


@needs_more_packages
def test_a_lock_of_java_with_an_action_for_its_loss_interrupts_nobody(languages=(JAVA,)):
    with gateway() as (stack, cluster, web):
        (program,) = start_holders(stack, languages, web, ttl=TTL_MS, pool=1)
        break_lock(cluster, program.lock)
        program.wait_for_stop("lost", TTL_MS / 1000)
        program.finish_work()
        assert program.expect("interrupted") == ["false"]
        program.ends_with("lost")


# --- faults that must not cost the lock ---

@needs_more_packages
def test_node_keeps_its_lock_through_blocking_steps_of_a_twentieth_of_the_lease():
    with gateway() as (stack, _, web):
        programs = [Program(stack, NODE, server, lock=f"lock-{number}", ttl=TTL_MS, work="steps")
                    for number, server in enumerate((web.socket, url_of(web)))]
        for program in programs:
            program.wait_for_lock()
        finish(programs, "ok")


def check_holders_and_waiters_outlast(stack, cluster, web, fault, ttl_ms):
    holders = start_holders(stack, LANGUAGES, web, ttl=ttl_ms)
    waiters = start(stack, LANGUAGES, web, ttl=ttl_ms, wait="forever")
    for holder in holders:
        wait_for_queue(cluster, holder.lock, 1)
    fault()
    web.take("clock", ttl_ms=ttl_ms, wait_ms=LONG_MS)
    web.take("clock", wait_ms=LONG_MS)
    assert all(program.is_silent() for program in holders + waiters)
    finish(holders, "ok")
    assert all(waiter.wait_for_lock() > holder.token for holder, waiter in zip(holders, waiters, strict=True))
    finish(waiters, "ok")


@needs_more_packages
def test_holders_and_waiters_outlast_an_election():
    def kill_leader():
        wait_for_leader(cluster).kill()
        wait_for_leader(cluster)

    with gateway(Cluster(2)) as (stack, cluster, web):
        check_holders_and_waiters_outlast(stack, cluster, web, kill_leader, 2 * TTL_MS)


@needs_more_packages
def test_holders_and_waiters_outlast_a_restart_of_the_gateway():
    def restart_after_a_missed_renewal():
        web.process.send_signal(signal.SIGTERM)
        web.process.wait(PATIENCE)
        wait_until(lambda: all(shown(cluster, each.name)["holders"][0]["expires_ms"] < 0.7 * 2 * TTL_MS for each in LANGUAGES), "a missed renewal")
        web.__enter__()

    with gateway() as (stack, cluster, web):
        check_holders_and_waiters_outlast(stack, cluster, web, restart_after_a_missed_renewal, 2 * TTL_MS)


@takes_long
def test_a_waiter_outlasts_an_outage_that_is_longer_than_its_lease_and_its_patience():
    with gateway(Cluster(2)) as (stack, cluster, web):
        token = web.take("db", ttl_ms=LONG_MS)
        programs = start(stack, LANGUAGES, web, lock="db", ttl=TTL_MS, wait=LONG_MS, work="none")
        wait_for_queue(cluster, "db", 3)
        cluster.kill()
        finish(start(stack, [GO], web), "no-answer")
        for node in cluster.nodes:
            node.start()
        wait_until(lambda: web.release("db", token).status != 503, "the release")
        for program in programs:
            program.wait_for_lock()
            program.ends_with("ok")


# --- mutations ---

# A test, and the bug of each language that it must find.
BUGS = {
    "Z19: the work is told to stop only when the lease ends": (test_the_work_stops_in_time_if_its_gateway_is_frozen, {
        GO: ("Load()) - l.ttl/6", "Load())"),
        JAVA: ("return expiresAt - ttlMs / 6;", "return expiresAt;"),
        NODE: ("this.expiresAt - this.ttlMs / 6", "this.expiresAt")}),
    "Z19: the lease counts from the answer": (test_the_lease_counts_from_the_request_if_its_answer_is_late, {
        GO: ("grant.sentAt + ", "now() + "),
        JAVA: ("return sentAt + number(", "return now() + number("),
        NODE: ("sentAt + Number(", "now() + Number(")}),
    "Z19: a grant after a wait is not renewed first": (test_a_wait_that_outlasts_the_lease_gets_a_lock_that_is_renewed, {
        GO: ("if now() >= l.renewAt() {", "if false {"),
        JAVA: ("if (now() >= renewAt()) {", "if (now() == 0) {"),
        NODE: ("if (now() >= this.renewAt) {", "if (false) {")}),
    "Z20: work that ignores the loss is a success": (test_a_frozen_client_does_not_report_success, {
        GO: ("\tloss := l.check()", "\tvar loss *Error"),
        JAVA: ("reason = loss;", "reason = null;"),
        NODE: ("if (loss) throw loss;", "")}),
    "Z20: a release that finds no lock is a success": (test_a_lock_that_was_broken_at_once_since_the_last_renewal_is_no_success, {
        GO: ("released.status == http.StatusNotFound", "false"),
        JAVA: ("&& answer.status == 404", "&& false"),
        NODE: ("wasGone = answer.status === 404", "wasGone = false")}),
    "Z21: a grant that crosses the cancel stays held": (test_a_grant_that_crosses_the_cancel_is_released, {
        GO: ("\t\ta.withdraw()\n", ""),
        JAVA: ("withdraw();", ""),
        NODE: ("await this.withdraw();", ";")}),
    "Z20: a loss passes for a cancel": (test_the_work_stops_in_time_if_an_operator_breaks_its_lock, {
        GO: ("target != context.Canceled && ", "")}),
    "Z19: a loss interrupts the thread that has acquired the lock": (test_a_lock_of_java_with_an_action_for_its_loss_interrupts_nobody, {
        JAVA: ("if (isWorking && onLost == null) {", "if (isWorking) {")}),
    "a full limit looks like a rule": (test_an_error_has_its_cause_and_tells_whether_it_is_temporary, {
        GO: (" || result.Temporary", ""),
        JAVA: ('Boolean.TRUE.equals(answer.fields.get("temporary"))', "false"),
        NODE: ("fields.temporary === true", "false")}),
}


@needs_more_packages
def test_each_mutation_fits_its_client():
    check_mutations_fit(BUGS)


@takes_long
def test_each_mutation_is_found():
    check_mutations_are_found(BUGS)
