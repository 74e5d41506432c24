"""What `async with` and `async for` need. Importing asyncio takes longer than all else, so programs without them do not load this."""
import asyncio
from concurrent.futures import Future
from functools import partial
from typing import TypeVar

from ._engine import Hold, abandon

T = TypeVar("T")
CancelledError = asyncio.CancelledError


async def result_of(future: Future[T]) -> T:
    try:
        return await asyncio.wrap_future(future)
    except BaseException:
        abandon(future)
        raise


def current_task() -> asyncio.Task[object]:
    task = asyncio.current_task()
    assert task
    return task


class Guard:
    """Cancels a task when its lock is lost, in the same way as asyncio.timeout() when the time is over."""

    def __init__(self, hold: Hold) -> None:
        task = current_task()
        self.hold = hold
        self.task, self.cancelling = task, task.cancelling()
        self.is_over = self.has_cancelled = False
        hold._when_lost(partial(asyncio.get_running_loop().call_soon_threadsafe, self.cancel))

    def cancel(self) -> None:
        if not self.is_over:
            self.has_cancelled = True
            self.task.cancel()

    def end(self, error: BaseException | None) -> bool:
        """Whether the block ended because of the loss, and nobody else cancelled the task."""
        self.is_over = True
        return self.has_cancelled and self.task.uncancel() <= self.cancelling and isinstance(error, asyncio.CancelledError)

    async def release(self) -> None:
        """The release goes on if this is cancelled."""
        await asyncio.wrap_future(self.hold._begin_release())
