"""The clients for Go, Java and Node.js with wrong clocks, dead connections, troubles of the JVM, and thousands of locks."""
import contextlib
import itertools
import os
import ssl
import subprocess
import time

import wire
from asking import pipelined, shown, tokens_of, wait_for_queue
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
from http_relay import Relay, Tunnel
from kinds import needs_idle_machine, needs_more_packages, takes_long
from languages import GO, JAVA, LANGUAGES, NODE, Program, url_of
from nodes import PATIENCE, go_on, ms, pause, wait_until

HOUR_MS = 3600000


# --- clocks ---

def start_with_clocks(stack, languages, web, **words):
    """Their clocks are shifted by shift_clocks()."""
    programs = [Program(stack, each, web.socket, {"CLOCKS": str(web.directory / "clocks"), "LD_PRELOAD": str(each.built() / "clocks.so")}, **words)
                for each in languages]
    for program in programs:
        program.wait_for_lock()
    return programs


def shift_clocks(web, wall_ms=0, monotonic_ms=0):
    (web.directory / "next").write_text(f"{wall_ms} {monotonic_ms}")
    (web.directory / "next").rename(web.directory / "clocks")


@needs_more_packages
def test_a_client_notices_a_suspend_without_any_answer(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        own = gateway_of(stack, cluster, cluster.leader)
        deaf = start_with_clocks(stack, languages, own, ttl=TTL_MS, work="deaf", lock="deaf", slots="shared")
        listening = start_with_clocks(stack, languages, own, ttl=TTL_MS, lock="listening", slots="shared")
        pause(deaf + listening)
        begin = time.monotonic()
        for lock in "deaf", "listening":
            web.take(lock, wait_ms=LONG_MS)

        # The monotonic clock has stood still, while the wall clock and the uptime have gone on.
        pause([own])
        shift_clocks(web, monotonic_ms=-round(1000 * (time.monotonic() - begin)))
        for program in deaf:
            program.finish_work()
        go_on(deaf + listening)
        assert [program.expect("held") for program in deaf] == len(deaf) * [["false"]]
        for program in listening:
            program.wait_for_stop("lost", TTL_MS / 2 / 1000)
        finish(deaf + listening, "lost")


@needs_more_packages
def test_a_step_of_the_wall_clock_ends_no_lock(languages=LANGUAGES):
    with gateway() as (stack, _, web):
        programs = start_with_clocks(stack, languages, web, ttl=TTL_MS)
        for wall_ms in HOUR_MS, -HOUR_MS:
            shift_clocks(web, wall_ms=wall_ms)
            wait_for_a_whole_lease(web)
        finish(programs, "ok")


# --- connections ---

def make_tls(directory):
    """Returns the context of a server named localhost, and the variables with which programs trust it."""
    key, certificate, store = directory / "key.pem", directory / "certificate.pem", directory / "trust.p12"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
                    "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    subprocess.run(["keytool", "-J-XX:TieredStopAtLevel=1", "-importcert", "-noprompt", "-file", certificate, "-keystore", store, "-storepass", "secret"],
                   check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context, {"SSL_CERT_FILE": str(certificate), "NODE_EXTRA_CA_CERTS": str(certificate),
                     "JAVA_TOOL_OPTIONS": f"-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword=secret"}


@needs_more_packages
def test_a_lock_is_kept_if_all_old_connections_are_dead(languages=LANGUAGES):
    """A tunnel with TLS offers HTTP/2, and passes on only what dlock-web understands."""
    with gateway() as (stack, cluster, web):
        tls, trust = make_tls(cluster.directory)
        programs = []
        for language in languages:
            secure, plain = Tunnel(stack, web, tls), Tunnel(stack, web, delay_s=0.1)
            for tunnel, scheme, warm in (secure, "https", 0), (plain, "http", 8):
                server = f"{scheme}://localhost:{tunnel.port}"
                programs.append(Program(stack, language, server, trust, lock=f"{scheme}-{language.name}", ttl=2 * TTL_MS, warm=warm))
                programs[-1].wait_for_lock()
                tunnel.forgets_at = "POST"
        web.take("clock", ttl_ms=2 * TTL_MS)
        web.take("clock", wait_ms=LONG_MS)
        finish(programs, "ok")
        assert all(tokens_of(cluster, program.lock) == [] for program in programs)


@needs_more_packages
def test_an_endless_wait_ends_with_the_cause_if_dlock_web_was_never_there(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        tls, trust = make_tls(cluster.directory)
        servers = {str(cluster.directory / "missing.sock"): "missing.sock", url_of(Relay(stack, web, answer=(502, {}, {}))): "502",
                   # The certificate has another name.
                   f"https://127.0.0.1:{Tunnel(stack, web, tls).port}": "127.0.0.1"}
        programs = {Program(stack, each, server, trust, wait="forever"): cause for server, cause in servers.items() for each in languages}
        for program, cause in programs.items():
            assert cause in program.ends_with("no-answer")


@takes_long
def test_no_wait_ends_in_a_long_restart_of_dlock_web(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        token = web.take("db-0", ttl_ms=LONG_MS)
        programs = start(stack, languages, web, lock="db", wait="forever", work="crowd", workers=100, locks=1)
        gather(programs)
        wait_for_queue(cluster, "db-0", 64 * len(programs))
        web.process.kill()
        web.process.wait()

        # Each of these takes as long as the others would wait if they had never reached dlock-web.
        finish(start(stack, [GO], web), "no-answer")
        finish(start(stack, [GO], web), "no-answer")
        web.__enter__()
        assert web.release("db-0", token).status == 204
        finish(programs, "ok")


@needs_more_packages
def test_a_wait_notices_a_dead_host_within_a_minute_and_a_healthy_one_keeps_its_place(languages=LANGUAGES):
    def queue_of(lock):
        return [waiter["waiter"] for waiter in web.get(f"/v1/locks/{lock}")["queue"]]

    with gateway() as (stack, cluster, web):
        tunnels = {"dead": Tunnel(stack, web), "healthy": Tunnel(stack, web)}
        for lock, tunnel in tunnels.items():
            web.take(lock, ttl_ms=LONG_MS)
            for language in languages:
                Program(stack, language, url_of(tunnel), lock=lock, wait="forever")
            wait_for_queue(cluster, lock, len(languages))
        dead, healthy = queue_of("dead"), queue_of("healthy")
        tunnels["dead"].forget()
        wait_until(lambda: time.sleep(0.5) or len(set(queue_of("dead")) - set(dead)) == len(languages), "new waits", 60)
        assert queue_of("healthy") == healthy


@needs_more_packages
def test_a_waiter_pauses_as_long_as_dlock_web_asks(languages=LANGUAGES):
    with gateway() as (stack, _, web):
        relays = [Relay(stack, web, answer=(503, {"Retry-After": "1"}, {"cause": "limit"})) for _ in languages]
        for language, relay in zip(languages, relays, strict=True):
            Program(stack, language, url_of(relay), wait="forever")
        wait_until(lambda: all(len(relay.seen) >= 3 for relay in relays), "three requests of each")
        assert all(later.at - earlier.at > 0.9 for relay in relays for earlier, later in itertools.pairwise(relay.seen))


# --- troubles of the JVM ---

@needs_more_packages
def test_java_still_tells_of_a_loss_after_its_heap_was_full(languages=(JAVA,)):
    with gateway(languages=languages) as (stack, cluster, web):
        (program,) = start_holders(stack, languages, web, variables={"JAVA_TOOL_OPTIONS": "-Xmx8m"}, ttl=4 * TTL_MS, glutton=1)
        break_lock(cluster, program.lock)
        program.wait_for_stop("lost")
        finish([program], "lost")


@needs_more_packages
def test_java_keeps_its_other_locks_while_an_interrupt_hangs(languages=(JAVA,)):
    with gateway(languages=languages) as (stack, cluster, web):
        (program,) = start_holders(stack, languages, web, ttl=2 * TTL_MS, stuck="archive")
        break_lock(cluster, "archive")
        program.expect("stuck")
        web.take("clock", ttl_ms=2 * TTL_MS)
        web.take("clock", wait_ms=LONG_MS)
        finish([program], "ok")


# --- many locks ---

def gather(programs):
    for program in programs:
        program.send("gather")
    for program in programs:
        program.expect("gathered", 4 * PATIENCE)


def count_turns(program, lock, workers):
    program.send(f"{lock} {workers}")
    return int(program.expect("turns", 4 * PATIENCE)[0])


@needs_more_packages
def test_the_waiters_for_one_lock_need_few_connections_and_all_get_it(languages=LANGUAGES):
    with gateway() as (stack, cluster, web):
        for language in languages:
            token = web.take("db-0", ttl_ms=LONG_MS)
            (program,) = start(stack, [language], web, lock="db", ttl=LONG_MS, wait="forever", work="crowd", workers=150, locks=1)
            gather([program])
            wait_until(lambda: (shown(cluster, "db-0")["waiting"] or 0) >= 64, "the first waiters")
            count_turns(program, "other", 1)
            assert shown(cluster, "db-0")["waiting"] == 64
            assert web.release("db-0", token).status == 204
            finish([program], "ok")


@takes_long
def test_a_caller_without_a_place_for_its_wait_still_gets_its_lock(languages=LANGUAGES):
    """Of 200 callers, one may wait. The lock of another one becomes free."""
    with gateway(languages=[]) as (stack, cluster, web):
        for language in languages:
            tokens = {lock: web.take(lock, ttl_ms=LONG_MS) for lock in (f"db-{number}" for number in range(200))}
            (program,) = start(stack, [language._replace(bug=("= 832", "= 1"))], web, lock="db", wait="forever", work="crowd", workers=200, locks=200)
            gather([program])
            count_turns(program, "other", 1)
            last = next(lock for lock in reversed(tokens) if not shown(cluster, lock)["waiting"])
            web.release(last, tokens.pop(last))
            wait_until(lambda last=last: tokens_of(cluster, last), "the caller to get its lock")
            for lock, token in tokens.items():
                web.release(lock, token)
            finish([program], "ok")


@needs_more_packages
def test_held_locks_need_few_connections_and_threads(languages=LANGUAGES):
    with gateway() as (stack, _, web):
        programs = start(stack, languages, web, ttl=2 * TTL_MS, wait="forever", work="crowd", hold=1, workers=300, locks=300)
        gather(programs)
        web.take("clock", ttl_ms=2 * TTL_MS)
        peak = dict.fromkeys(("fd", "task"), 0)
        while web.acquire("clock", wait_ms=100).status != 201:
            peak = {folder: max(most, *(program.count_in_proc(folder) for program in programs)) for folder, most in peak.items()}
        assert peak["fd"] < 150 and peak["task"] < 100, peak
        finish(programs, "ok")


def check_speed_beside_crowd(languages, settle, **words):
    """The best of three counts, because the first ones warm the program up."""
    def measure():
        return [max(count_turns(program, lock, workers) for _ in range(3)) for lock, workers in (("own", 1), ("busy", 8))]

    for language in languages:
        with gateway(languages=[language]) as (stack, cluster, web):
            (program,) = start(stack, [language], web, lock="db", wait="forever", work="crowd", workers=5000, **words)
            alone = measure()
            with settle(cluster):
                gather([program])
                # Its first try waits behind those of the crowd.
                count_turns(program, "warm-up", 32)
                beside = measure()
                assert program.count_in_proc("fd") < 1100
            program.finish_work()
            assert (end := program.expect("done", 4 * PATIENCE))[0] == "ok", end
            assert all(2 * after >= before for before, after in zip(alone, beside, strict=True)), (language.name, alone, beside)


@contextlib.contextmanager
def held_by_another(cluster, count):
    """The nodes remember the last request of each handle, so there are few."""
    def send_all(kind, first_seq, tokens):
        frames = [(kind, wire.request_body(kind, ms(30), f"db-{number}", handles[number % 1000], first_seq + number // 1000, token=token))
                  for number, token in enumerate(tokens)]
        with cluster.leader.client("another") as client:
            answers = pipelined(client, frames)
        assert all(answer.outcome == wire.YES for answer in answers), answers[0]
        return [answer.token for answer in answers]

    handles = [os.urandom(16) for _ in range(1000)]
    tokens = send_all(wire.PREEMPT, 1, count * [0])
    yield
    send_all(wire.RELEASE, 100, tokens)


@needs_idle_machine
def test_locks_keep_half_their_speed_beside_5000_waiters_for_one_lock(languages=LANGUAGES):
    check_speed_beside_crowd(languages, lambda cluster: held_by_another(cluster, 1), locks=1)


@needs_idle_machine
def test_locks_keep_half_their_speed_beside_5000_waiters_for_as_many_locks(languages=LANGUAGES):
    check_speed_beside_crowd(languages, lambda cluster: held_by_another(cluster, 5000), locks=5000)


@needs_idle_machine
def test_locks_keep_half_their_speed_beside_5000_held_ones_and_none_is_lost(languages=LANGUAGES):
    check_speed_beside_crowd(languages, lambda _: contextlib.nullcontext(), locks=5000, hold=1, ttl=ms(15))


# --- mutations ---

BUGS = {
    "Z19: a full heap ends the keeper": (test_java_still_tells_of_a_loss_after_its_heap_was_full, {
        JAVA: ("catch (OutOfMemoryError full)", "catch (StackOverflowError full)")}),
    "Z19: the keeper waits for an interrupt": (test_java_keeps_its_other_locks_while_an_interrupt_hangs, {
        JAVA: ("if (lease.loss != null) {", "if (!lease.isHeld()) {")}),
    "Z23: the clock stands still in a suspend": (test_a_client_notices_a_suspend_without_any_answer, {
        GO: ("return monotonic + clock.uptimeAhead", "return monotonic"),
        JAVA: ("Math.max(0, asleepMs)", "0"),
        NODE: ("return monotonic + clock.uptimeAhead;", "return monotonic;")}),
    "Z23: a step of the wall clock counts as a suspend": (test_a_step_of_the_wall_clock_ends_no_lock, {
        GO: ("/proc/uptime", "/proc/none"),
        JAVA: ("/proc/uptime", "/proc/none"),
        NODE: ("1000 * os.uptime()", "wall")}),
    "Z26: a renewal waits on a dead connection until the end": (test_a_lock_is_kept_if_all_old_connections_are_dead, {
        GO: ("clamp(l.ttl/3, 0, patience)", "l.ttl"),
        JAVA: ("Math.min(ttlMs / 3, PATIENCE_MS)", "ttlMs"),
        NODE: ("Math.min(this.ttlMs / 3, PATIENCE_MS)", "this.ttlMs")}),
    "Z27: a wait for a missing dlock-web never ends": (test_an_endless_wait_ends_with_the_cause_if_dlock_web_was_never_there, {
        GO: ("if !a.gate.isReached.Load() {", "if false {"),
        JAVA: ("(gate.isReached ? waitEnd : beginAt)", "waitEnd"),
        NODE: ("(this.gate.isReached ? this.waitEnd : this.beginAt)", "this.waitEnd")}),
    "Z27: a restart of dlock-web ends a wait": (test_no_wait_ends_in_a_long_restart_of_dlock_web, {
        GO: ("if !a.gate.isReached.Load() {", "if true {"),
        JAVA: ("(gate.isReached ? waitEnd : beginAt)", "beginAt"),
        NODE: ("(this.gate.isReached ? this.waitEnd : this.beginAt)", "this.beginAt")}),
    "Z27: a wait does not probe its connection": (test_a_wait_notices_a_dead_host_within_a_minute_and_a_healthy_one_keeps_its_place, {
        GO: ("dialer := newDialer()", "dialer := &net.Dialer{KeepAlive: -1}"),
        JAVA: ("hastenProbes(channel);", ""),
        NODE: ("KEEP_ALIVE_MS = 5000", "KEEP_ALIVE_MS = 500000")}),
    "Z34: Retry-After is ignored": (test_a_waiter_pauses_as_long_as_dlock_web_asks, {
        GO: ("time.Duration(seconds) * time.Second", "time.Duration(seconds)"),
        JAVA: ("1000 * Long.parseLong(retryAfter)", "1"),
        NODE: ("1000 * Number(response", "Number(response")}),
    "Z28: each waiter asks dlock-web": (test_the_waiters_for_one_lock_need_few_connections_and_all_get_it, {
        GO: ("make(lane, waitsForOneLock)", "make(lane, mostWaits)"),
        JAVA: ("new Lane(WAITS_FOR_ONE_LOCK)", "new Lane(MOST_WAITS)"),
        NODE: ("new Lane(WAITS_FOR_ONE_LOCK)", "new Lane(MOST_WAITS)")}),
    "Z28: each renewal has its own connection or thread": (test_held_locks_need_few_connections_and_threads, {
        GO: ("\t\tl.renew()\n\t\tl.isRenewing.Store(false)", "\t\tgo func(l *lease) { l.renew(); l.isRenewing.Store(false) }(l)"),
        JAVA: ("keeper.add(this);", "keeper.add(this); THREADS.execute(() -> LockSupport.parkNanos(ttlMs * 1_000_000));"),
        NODE: ("await lease.renew();", "lease.renew();")}),
}


@needs_more_packages
def test_each_mutation_fits_its_client():
    check_mutations_fit(BUGS)


@takes_long
def test_each_mutation_is_found():
    check_mutations_are_found(BUGS)
