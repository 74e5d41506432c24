"""PART=3/8 runs an eighth of some tests."""
import os
import re
import sys

COUNT = 8


def chosen():
    """The number that PART names, or None. A wrong PART ends the program."""
    text = os.environ.get("PART")
    if not text:
        return None
    if not re.fullmatch(rf"[1-{COUNT}]/{COUNT}", text):
        sys.exit(f"error: invalid PART={text}: expected one of 1/{COUNT} to {COUNT}/{COUNT}")
    return int(text.partition("/")[0])


def text_of(number):
    return f"{number}/{COUNT}"


def pick(tests):
    """The tests of the chosen part. Neighbours belong to different parts, so each part gets some of a slow file."""
    number = chosen()
    return [test for index, test in enumerate(tests) if number in (None, index % COUNT + 1)]
