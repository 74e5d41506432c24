"""A future without a lock that threads share.

A signal handler can raise an exception anywhere in the main thread. A future of the standard library may then stay
locked, and the engine would wait for it forever. Here each change is one operation on a dict, which nothing interrupts.
"""
import sys
import threading
from collections.abc import Callable
from typing import Generic, TypeVar, cast

T = TypeVar("T")


class Future(Generic[T]):
    """An interrupted finish() can drop a callback. So the engine finishes the futures that other threads wait for."""

    def __init__(self) -> None:
        self.outcome: dict[str, tuple[T | None, Exception | None]] = {}
        self.callbacks: dict[Callable[[Future[T]], object], bool] = {}

    def done(self) -> bool:
        return bool(self.outcome)

    def finish(self, result: T | None = None, error: Exception | None = None) -> bool:
        """Only the first call counts, and returns True."""
        outcome = result, error
        is_first = self.outcome.setdefault("first", outcome) is outcome
        for callback in self.callbacks.copy():
            self.call(callback)
        return is_first

    def add_done_callback(self, callback: Callable[["Future[T]"], object]) -> None:
        self.callbacks[callback] = True
        if self.outcome:
            self.call(callback)

    def call(self, callback: Callable[["Future[T]"], object]) -> None:
        """Two threads may try this, and one of them calls it."""
        try:
            if self.callbacks.pop(callback, False):
                callback(self)
        except RuntimeError:                                # no thread can start, or an event loop is closed
            sys.excepthook(*sys.exc_info())

    def wait(self, seconds: float = -1) -> None:
        """-1 waits without a limit. Each waiter has its own gate, and nobody else waits for that."""
        gate = threading.Lock()
        gate.acquire()
        self.add_done_callback(wake := lambda _: gate.release())
        gate.acquire(timeout=seconds)
        self.callbacks.pop(wake, False)

    def result(self) -> T:
        if not self.outcome:
            self.wait()
        result, error = self.outcome["first"]
        if error:
            raise error
        return cast(T, result)
