"""Checks of what callers pass. Each raises ValueError, with the name of the argument."""
import math
import operator
from datetime import timedelta
from typing import Any

from ._library import PERIOD_MAX, PERIOD_MIN, UINT32_MAX


def invalid(name: str, value: object, expected: str) -> ValueError:
    """The exception for a wrong argument."""
    return ValueError(f"invalid {name} {value!r}: expected {expected}")


def encode(value: str, name: str = "name") -> bytes:
    """For C, a text ends at the first zero character."""
    if not isinstance(value, str):
        raise invalid(name, value, "a str")
    if "\0" in value:
        raise invalid(name, value, "no zero character")
    return value.encode()


def seconds(value: Any, name: str, expected: str = "a number of seconds, or a timedelta") -> float:
    """Accepts a timedelta, and numbers of any type."""
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, str) or not hasattr(value, "__float__"):
        raise invalid(name, value, expected)
    try:
        return float(value)
    except OverflowError:
        return math.inf if value > 0 else -math.inf


def seconds_to_wait(wait: Any) -> float:
    """True is without a limit, and False is 0."""
    expected = "True to wait without a limit, False, a number of seconds, or a timedelta"
    time = math.inf if wait is True else seconds(wait, "wait", expected)
    if not time >= 0:
        raise invalid("wait", wait, expected)
    return time


def milliseconds(value: float | timedelta, name: str = "timeout") -> int:
    """At least 1, because 0 stands for a default. A time that does not fit becomes one that the library refuses."""
    time = seconds(value, name)
    return max(1, round(time * 1000)) if 0 <= time < UINT32_MAX / 1000 else UINT32_MAX


def period_ms(value: float | timedelta | None, name: str) -> int:
    """None is 0, which stands for no period."""
    if value is None:
        return 0
    time_ms = seconds(value, name) * 1000
    if isinstance(value, bool) or not PERIOD_MIN <= time_ms <= PERIOD_MAX:
        raise invalid(name, value, "a time from 1 second to 366 days")
    return round(time_ms)


def integer(value: Any, name: str, least: int, most: int) -> int:
    """ctypes would cut a number that is too large."""
    if not hasattr(value, "__index__") or not least <= operator.index(value) <= most:
        raise invalid(name, value, f"a whole number from {least} to {most}")
    return operator.index(value)


def flag(value: Any, name: str) -> bool:
    """A text such as "no" would count as true."""
    if not hasattr(value, "__index__"):
        raise invalid(name, value, "True or False")
    return bool(value)
