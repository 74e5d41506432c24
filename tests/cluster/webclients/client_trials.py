"""What the tests of the clients for Go, Java and Node.js share. Each test runs all three side by side, with real nodes and gateways."""
import contextlib

from commands import tool
from languages import LANGUAGES, Program
from nodes import STEADY, Cluster, go_on, ms
from serving import Web

# For a lease that must end, or be renewed, while a test looks. A program may be 0.46 s late with its stop.
TTL_MS = ms(6)
LONG_MS = ms(600)


@contextlib.contextmanager
def gateway(cluster=None, languages=LANGUAGES):
    """(a stack, the cluster, a dlock-web that knows all nodes)"""
    for language in languages:
        language.built()
    with cluster or Cluster(0, STEADY) as running, Web(running) as web, contextlib.ExitStack() as stack:
        yield stack, running, web


def gateway_of(stack, cluster, node):
    """A dlock-web that knows only this node."""
    web = Web(cluster)
    web.environment["DLOCK_SERVER"] = node.address
    stack.enter_context(web)
    stack.callback(go_on, [web, node])
    return web


def start(stack, languages, web, **words):
    return [Program(stack, language, web.socket, **words) for language in languages]


def start_holders(stack, languages, web, **words):
    programs = start(stack, languages, web, **words)
    for program in programs:
        program.token = program.wait_for_lock()
    return programs


def finish(programs, kind):
    for program in programs:
        program.finish_work()
    return [program.ends_with(kind) for program in programs]


def wait_for_a_whole_lease(web):
    """This lease begins after those of the programs, so theirs end first unless they are renewed."""
    web.take("clock", ttl_ms=TTL_MS)
    assert web.release("clock", web.take("clock", wait_ms=LONG_MS)).status == 204


def break_lock(cluster, lock, *options):
    status, _, error = tool(cluster, "break", "--reason", "a test", *options, lock)
    assert status == 0, error


def check_mutations_fit(bugs):
    """For each promise, bugs has its test, and the bug of each language that this test must find."""
    assert all(language._replace(bug=bug).source() != language.source() for _, each in bugs.values() for language, bug in each.items())


def check_mutations_are_found(bugs):
    def is_found(test, language):
        language.built()
        try:
            test([language])
        except AssertionError:
            return True
        return False

    missed = [(what, language.name) for what, (test, each) in bugs.items() for language, bug in each.items()
              if not is_found(test, language._replace(bug=bug))]
    assert not missed
