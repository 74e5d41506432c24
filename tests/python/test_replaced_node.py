"""A program that runs on while its node of "dlockd --dev" is replaced by an empty one (SAFETY.md A7, A9)."""
import contextlib
import shutil
import types
from collections.abc import Callable, Iterator

from dev_nodes import Programmer, stop
from nodes import wait_until
from programs import Program


@contextlib.contextmanager
def running(text: str) -> Iterator[tuple[Programmer, Program, Callable[[], None]]]:
    """The last of the three replaces the node."""
    with Programmer() as ann:
        nodes = [ann.start_node("here")]

        def replace() -> None:
            stop(nodes.pop())
            shutil.rmtree(ann.home / "here")
            nodes.append(ann.start_node("here"))

        node = types.SimpleNamespace(address=ann.variables["DLOCK_SERVER"])
        with Program(types.SimpleNamespace(directory=ann.home, nodes=[node]), text) as program:
            yield ann, program, replace


def test_a_program_goes_on_and_its_lost_hold_does_not_release_the_new_one() -> None:
    with running("""
        import dlock
        old = dlock.lock("db", ttl=600).acquire()
        input("held\\n")
        print(bool(dlock.check("db")), old.wait(30))
        with dlock.lock("db", ttl=600) as new:
            try:
                old.release()
            except dlock.Lost as error:
                print(error)
            print(new.token == old.token, bool(dlock.check("db")))
    """) as (_, program, replace):
        assert program.line() == "held"
        replace()
        program.tell()
        assert program.finish() == ["False True", "db: the node for development was replaced, and its locks are gone", "True True"]


def test_a_waiter_gets_its_lock_from_the_new_node() -> None:
    with running("""
        import dlock
        input()
        with dlock.lock("db", ttl=600, wait=600, note="patient"):
            print("granted")
    """) as (ann, program, replace):
        ann.run("dlockctl", "lock", "db")
        program.tell()
        wait_until(lambda: "patient" in ann.run("dlockctl", "show", "db"), "the program waits")
        replace()
        assert program.finish() == ["granted"]
