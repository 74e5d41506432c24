"""What `async with` and `async for` need. Importing asyncio takes longer than all else, so programs without them do not load this."""
import asyncio
from functools import partial
from typing import TypeVar

from ._engine import Hold, abandon
from ._errors import Lost
from ._future import Future

T = TypeVar("T")


async def wait_for(future: Future[T]) -> T:
    loop, is_done = asyncio.get_running_loop(), asyncio.Event()
    future.add_done_callback(lambda _: loop.is_closed() or loop.call_soon_threadsafe(is_done.set))
    await is_done.wait()
    return future.result()


async def result_of(future: Future[T]) -> T:
    try:
        return await wait_for(future)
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

    async def release(self, error: BaseException | None) -> None:
        """Ends the block. The release goes on if this is cancelled."""
        self.is_over = True
        # The block ended because of the loss, and nobody else cancelled the task.
        was_cancelled = self.has_cancelled and self.task.uncancel() <= self.cancelling and isinstance(error, asyncio.CancelledError)
        try:
            await wait_for(self.hold._begin_release())
        except Lost as lost:
            if not error or was_cancelled:
                raise
            error.add_note(f"lock lost: {lost}")
