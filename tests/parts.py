"""PART=3/8 runs an eighth of some tests, and PART=1,2,5/8 three of the eighths."""
import os
import re
import sys

COUNT = 8
ALL = range(1, COUNT + 1)


def chosen():
    """The numbers that PART names, or all of them. A wrong PART ends the program."""
    text = os.environ.get("PART")
    if not text:
        return list(ALL)
    if not re.fullmatch(rf"[1-{COUNT}](,[1-{COUNT}])*/{COUNT}", text):
        sys.exit(f"error: invalid PART={text}: expected one of 1/{COUNT} to {COUNT}/{COUNT}")
    return sorted(set(map(int, text.partition("/")[0].split(","))))


def text_of(numbers):
    return f"{','.join(map(str, numbers))}/{COUNT}"


def pick(tests):
    """The tests of the chosen parts. Neighbours belong to different parts, so each part gets some of a slow file."""
    numbers = chosen()
    return [test for index, test in enumerate(tests) if index % COUNT + 1 in numbers]
