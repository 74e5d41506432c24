"""Finds the tests in Python that the words of a command line ask for.

The function test_a_lease_ends in test_leases.py has two names:

    test_leases.test_a_lease_ends    its full name
    leases: a lease ends             its title, which the runners print

Either name selects only that test. Any other word selects each test whose full name contains it.
"""
import importlib
from collections.abc import Callable
from typing import NamedTuple


class Test(NamedTuple):
    title: str
    function: Callable


def full_name(title):
    file, _, words = title.partition(": ")
    return f"test_{file}.test_{words.replace(' ', '_')}"


def load(files):
    """All tests of these files, whose folders must be in sys.path."""
    for file in files:
        for name, function in list(vars(importlib.import_module(file.stem)).items()):
            if name.startswith("test_") and callable(function):
                yield Test(f"{file.stem.removeprefix('test_')}: {name.removeprefix('test_').replace('_', ' ')}", function)


def select(tests, words):
    """Those of the tests that a word asks for. Without words, it returns all."""
    by_name = {full_name(test.title): test for test in tests}
    # make splits a title into its words.
    if ": " in " ".join(words):
        words = [full_name(" ".join(words))]
    fragments = [word for word in words if word not in by_name]
    return [test for name, test in by_name.items() if not words or name in words or any(fragment in name for fragment in fragments)]
