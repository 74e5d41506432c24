"""What `async with` and `async for` need. Importing asyncio takes longer than all else, so programs without them do not load this."""
import asyncio
import threading
from functools import partial
from typing import TypeVar

from ._engine import END_S, Engine, Hold, abandon
from ._errors import Lost
from ._future import Future
from ._nested import NestedWait
from ._own import WAITING, WAITING_FOREVER, Waits, find_holds, is_stuck

T = TypeVar("T")


async def wait_for(future: Future[T], engine: Engine | None = None) -> T:
    """With an engine, the task is silent if the program ends meanwhile, like a thread in Engine.silence_daemon()."""
    loop, is_done = asyncio.get_running_loop(), asyncio.Event()
    future.add_done_callback(lambda _: loop.is_closed() or loop.call_soon_threadsafe(is_done.set))
    await is_done.wait()
    if engine and engine.ends:
        await asyncio.sleep(5 * END_S)
        raise asyncio.CancelledError
    return future.result()


async def result_of(future: Future[T], engine: Engine | None = None) -> T:
    try:
        return await wait_for(future, engine)
    except BaseException:
        abandon(future)
        raise


def current_task() -> asyncio.Task[object]:
    task = asyncio.current_task()
    assert task
    return task


async def find_stuck(holds: list[Hold], waits: Waits = WAITING) -> set[Hold]:
    """Returns the holds whose release needs this task. Another task could finish a suspended generator, or close an exit stack."""
    blocks = current_task(), threading.current_thread()
    if own := [hold for hold in holds if hold._block in blocks]:
        await asyncio.sleep(0)                              # the loop starts a task that closes a forgotten generator
    return {hold for hold in own if is_stuck(hold, waits) and ((hold._call and hold._call.goes_on()) or len(asyncio.all_tasks()) == 1)}


async def wait_nested(wait: NestedWait) -> None:
    """For a task. It returns when the request is done, and gives the request up if it is cancelled."""
    loop, is_awake = asyncio.get_running_loop(), asyncio.Event()
    wait.request.add_done_callback(lambda _: loop.is_closed() or loop.call_soon_threadsafe(is_awake.set))
    try:
        while not wait.request.done():
            timer = loop.call_later(wait.pause_s, is_awake.set)
            await is_awake.wait()
            timer.cancel()
            is_awake.clear()
            if not wait.request.done():
                wait.look(await find_stuck(find_holds((wait.name,)), WAITING_FOREVER))
    except BaseException:
        abandon(wait.request)
        raise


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
