"""Where a program has acquired a lock, and whether that function still runs in this thread."""
import inspect
from types import CodeType, FrameType
from typing import NamedTuple


class Call(NamedTuple):
    """It has no reference to the frame, which would keep the variables of the function alive."""

    frame_id: int
    code: CodeType
    instruction: int

    @classmethod
    def of(cls, frame: FrameType | None) -> "Call | None":
        return cls(id(frame), frame.f_code, frame.f_lasti) if frame else None

    def is_in(self, frame: FrameType | None) -> bool:
        return frame is not None and id(frame) == self.frame_id and frame.f_code is self.code

    def goes_on(self) -> bool:
        """At the same instruction, the worker of a pool may have begun its next task."""
        frame = inspect.currentframe()
        while frame and not self.is_in(frame):
            frame = frame.f_back
        return frame is not None and frame.f_lasti != self.instruction


def is_context_manager(frame: FrameType) -> bool:
    if frame.f_code.co_flags & (inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR) and frame.f_back:
        frame = frame.f_back
    return frame.f_code.co_name in ("__enter__", "enter_context", "__aenter__", "enter_async_context")


def find_statement(frame: FrameType | None) -> Call | None:
    """Skips the context managers that wrap a lock."""
    while frame and is_context_manager(frame):
        frame = frame.f_back
    return Call.of(frame)


def find_generator(frame: FrameType | None) -> Call | None:
    """None: the frame is not of a generator."""
    return Call.of(frame) if frame and frame.f_code.co_flags & inspect.CO_GENERATOR else None
