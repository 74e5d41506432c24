"""Checks that the pages in src/ fit the tree: their paths, functions, tags and mutations exist.

It needs neither git nor a build.
"""
import collections
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent
SRC = ROOT / "src"

TAG = re.compile(r"\b[A-Z][1-9][0-9]?\b")
ROW = re.compile(r"^\| ([A-Z][0-9]*) \|(.*)\|$", re.M)
# A citation lists tags, and may continue on the next line of its comment.
CITATION = re.compile(r"(SAFETY\.md|ADD-ONS\.md)((?:(?:[\s*/,#]|and|to)+[A-Z][0-9]+\b)+)")
SENTENCE_END = re.compile(r"\.(?: |$)")
PATH = re.compile(r"`(\w[\w@.-]*/[\w@./-]*|\w[\w@-]*\.(?:[ch]|py|sh|js|json|txt|md|mk|sym))`")
LINK = re.compile(r"\]\(([^):#]+)[^):]*\)")
FUNCTION = re.compile(r"`(\w+)\(\)`")
# Strings and characters are matched too, so that a "/*" in them begins no comment.
COMMENT = re.compile(r"""(/\*.*?\*/|//[^\n]*)|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.S)


class Invariant(NamedTuple):
    page: pathlib.Path
    tag: str
    cells: list[str]  # the claim, how it is kept, and the files that keep it


def read(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8")


PAGES = {path: read(path) for path in sorted(SRC.rglob("*.md"))}
CODE = {path: read(path) for path in sorted(SRC.rglob("*.[ch]"))}
INVARIANTS = [Invariant(page, tag, cells.split("|"))
              for page in (SRC / "SAFETY.md", SRC / "ADD-ONS.md") for tag, cells in ROW.findall(PAGES[page])]
PAGE_OF = {invariant.tag: invariant.page.name for invariant in INVARIANTS}
MUTATIONS = {name for path in (ROOT / "tests/mutations").glob("*.txt") for name in re.findall(r"^(\w+):", read(path), re.M)}

Problems = Iterator[tuple[pathlib.Path, str]]


def check_paths() -> Problems:
    """A link begins at its page. A path in backticks may also begin at src/ or at the top of the tree."""
    for page, text in PAGES.items():
        for path in PATH.findall(text):
            if not any((start / path).exists() for start in (page.parent, SRC, ROOT)):
                yield page, f"there is no {path}"
        for target in LINK.findall(text):
            if not (page.parent / target).exists():
                yield page, f"the link to {target} leads nowhere"


def check_functions() -> Problems:
    for page, text in PAGES.items():
        for name in FUNCTION.findall(text):
            if not any(f"{name}(" in code for code in CODE.values()):
                yield page, f"there is no function {name}"


def check_mutations() -> Problems:
    for page, text in PAGES.items():
        for line in re.findall(r"^\*Mutations:\*.*", text, re.M):
            for name in sorted(set(re.findall(r"\b[A-Z][A-Z0-9_]+\b", line)) - MUTATIONS):
                yield page, f"tests/mutations has no {name}"


def check_invariants() -> Problems:
    rows = collections.Counter(invariant.tag for invariant in INVARIANTS)
    for page, tag, cells in INVARIANTS:
        if rows[tag] > 1:
            yield page, f"{tag} has more than one meaning"
        if len(cells) != 3:
            yield page, f"{tag} needs four columns"
        if len(SENTENCE_END.findall(cells[0])) not in (1, 2):
            yield page, f"the claim of {tag} must be one or two sentences"
        if not PATH.search(cells[-1]):
            yield page, f"{tag} names no file that keeps it"


def check_citations() -> Problems:
    """R1 to R7 are mutations, and are cited like tags."""
    known = PAGE_OF.keys() | MUTATIONS
    comments = {path: " ".join(COMMENT.findall(code)) for path, code in CODE.items()}
    for path, text in (PAGES | comments).items():
        for tag in sorted(set(TAG.findall(text)) - known):
            yield path, f"neither src/SAFETY.md nor src/ADD-ONS.md defines {tag}"


def check_cited_pages() -> Problems:
    """Tests and scripts cite tags too. R1 to R7 are on no page."""
    sources = (path for folder in ("src", "include", "tests", "packaging") for path in sorted((ROOT / folder).rglob("*")))
    for path in sources:
        if path.is_file() and path.suffix != ".pyc":
            for page, tags in CITATION.findall(path.read_text(encoding="utf-8", errors="replace")):
                for tag in TAG.findall(tags):
                    if PAGE_OF.get(tag) != page and not tag.startswith("R"):
                        yield path, f"src/{page} does not define {tag}"


def check_lock_stands_alone() -> Problems:
    """The add-ons rest on the lock, and never the other way round."""
    page = SRC / "SAFETY.md"
    for tag in sorted(set(TAG.findall(PAGES[page]))):
        if PAGE_OF.get(tag) == "ADD-ONS.md":
            yield page, f"it relies on {tag}, which is about the add-ons"


def check_readme() -> Problems:
    readme = SRC / "README.md"
    text = PAGES[readme]
    for folder in sorted({path.relative_to(SRC).parts[0] for path in CODE}):
        if f"{folder}/" not in text:
            yield readme, f"{folder}/ has no line"
    linked = {SRC / target for target in LINK.findall(text)}
    for page in sorted(PAGES.keys() - linked - {readme}):
        yield page, "src/README.md has no link to this page"


def main() -> int:
    checks = (check_paths, check_functions, check_mutations, check_invariants, check_citations, check_cited_pages,
              check_lock_stands_alone, check_readme)
    failed = 0
    for check in checks:
        problems = list(check())
        for path, problem in problems:
            print(f"FAIL  {path.relative_to(ROOT)}: {problem}")
        failed += bool(problems)
    print(f"design pages: {len(checks) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
