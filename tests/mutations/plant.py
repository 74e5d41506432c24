"""Plants the bugs of the tables beside this file in copies of the source: plant.py DIRECTORY TABLE...

A copy has all bugs of its file. Each is off until switch.c turns it on. An entry of a table looks like this:

    R2: a follower acknowledges entries that it never compared with this leader
    src/raft/follower.c
    - MIN(raft->durable, raft->verified)
    + raft->durable

The text after "-" must stand exactly once in the file. Spaces, line breaks and comments do not matter.
It is a whole expression, or whole statements, which end with ";" or "}". The text after "+" replaces it.
Without "+", the statements are left out. More texts may follow, each with its file, or with "+" in the same file.
After the name, "only scenarios find it: REASON" allows random runs to miss the bug.
"""
import dataclasses
import pathlib
import re
import sys

NAME = re.compile(r"([A-Z][A-Z0-9_]*): (.+)")
# A comment ends at its first "*/". Otherwise it could swallow the code up to the end of a later comment.
SPACE = r"(?:\s|/\*(?:(?!\*/).)*\*/)+"
FILE = re.compile(r"(?:src|tests)/\S+\.c")
RARE = "only scenarios find it: "


@dataclasses.dataclass
class Place:
    """A text in a file, and what the bug has there."""
    file: str
    table: str
    line: int
    old: list = dataclasses.field(default_factory=list)
    new: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Mutation:
    name: str
    what: str
    rare: str = ""
    places: list = dataclasses.field(default_factory=list)


def fail(table, line, problem):
    sys.exit(f"{table}:{line}: error: {problem}")


def read(tables):
    """The mutations of all tables, in order."""
    mutations = []
    for table in tables:
        file = place = None
        for number, line in enumerate(pathlib.Path(table).read_text(encoding="utf-8").splitlines(), 1):
            if not line or line.startswith("#"):
                continue
            if match := NAME.fullmatch(line):
                if any(each.name == match[1] for each in mutations):
                    fail(table, number, f"there is another {match[1]}")
                mutations.append(Mutation(*match.groups()))
                file = place = None
            elif mutations and line.startswith(RARE):
                mutations[-1].rare = line.removeprefix(RARE)
            elif mutations and FILE.fullmatch(line):
                if not pathlib.Path(line).is_file():
                    fail(table, number, f"there is no {line}")
                file, place = line, None
            elif file and line.startswith("- "):
                if not place or place.new:
                    place = Place(file, table, number)
                    mutations[-1].places.append(place)
                place.old.append(line[2:])
            elif place and line.startswith("+ "):
                place.new.append(line[2:])
            else:
                fail(table, number, f"what is this? {line}")
    return mutations


def find(place, source):
    """(begin, end) of its text."""
    words = " ".join(place.old).split()
    # CI does not compile the bugs of programs/, so nothing else would notice this before "make long".
    if sum(word.count("(") - word.count(")") for word in words) != 0:
        fail(place.table, place.line, "the text is no whole expression or statement: its parentheses do not match")
    found = list(re.finditer(SPACE.join(map(re.escape, words)), source, re.DOTALL))
    if len(found) != 1:
        fail(place.table, place.line, f"{place.file} must have this text once, not {len(found)} times: {' '.join(words)}")
    return found[0].span()


def guard(name, place, line):
    """What comes before and after the text, so that the switch decides. The compiler is told which line is from where."""
    new = "\n".join([f'\n#line {place.line + len(place.old)} "{place.table}"', *place.new, f'#line {line} "{place.file}"\n'])
    if place.old[-1][-1] in ";}":
        return f"{{ if (mutation_{name}.on) {{ {new} }} else {{ ", " } }"
    return f"(mutation_{name}.on ? ({new}) : (", "))"


def plant(file, mutations):
    """The copy of one file."""
    source = pathlib.Path(file).read_text(encoding="utf-8")
    names, spans = [], []
    for mutation in mutations:
        for place in mutation.places:
            if place.file == file:
                begin, end = find(place, source)
                for other_begin, other_end, *_ in spans:
                    if begin < other_begin < end < other_end or other_begin < begin < other_end < end:
                        fail(place.table, place.line, "the text begins or ends within that of another mutation")
                spans.append((begin, end, *guard(mutation.name, place, source.count("\n", 0, begin) + 1)))
                names.append(mutation.name)
    # Of two that begin at one place, the longer one is outside.
    inserted = sorted([(begin, 1, -end, before) for begin, end, before, _ in spans] + [(end, 0, 0, after) for _, end, _, after in spans])
    parts, done = [], 0
    for position, *_, text in inserted:
        parts += source[done:position], text
        done = position
    switches = "".join(f"MUTATION({name})\n" for name in dict.fromkeys(names))
    return f'#include "mutations/switch.h"\n{switches}#line 1 "{file}"\n{"".join(parts)}{source[done:]}'


def main():
    directory, mutations = pathlib.Path(sys.argv[1]), read(sys.argv[2:])
    for file in sorted({place.file for mutation in mutations for place in mutation.places}):
        copy, text = directory / file, plant(file, mutations)
        # What did not change is not compiled again.
        if not copy.exists() or copy.read_text(encoding="utf-8") != text:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
