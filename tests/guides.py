"""The examples of the guides, packaging/man/*.7.md, and of README.md, for the tests that run them.

A fenced block is an example for a shell, or a program in Python. A comment above it says where it runs:

    (none)                      by any user, on a cluster of three nodes: tests/cluster/project/test_guides.py
    <!-- exits with 3 -->       the same, and the example fails with this status
    <!-- in the background -->  the same, and it goes on while the next examples run
    <!-- booted hosts -->       by root, on hosts with systemd: tests/system/test_guides.py
    <!-- in a container -->     by root, in namespaces of its own: tests/cluster/project/test_container.py, tests/tarball.sh
    <!-- by a programmer -->    by any user, without a cluster: tests/cluster/project/test_programming.py,
                                tests/cluster/webclients/test_new_projects.py
    <!-- with an engine -->     by root, with Docker and podman: tests/system/client/test_dev_image.py, test_app_containers.py

A "text" block is the whole output of the example before it, as a terminal shows it: see prints().
Nobody runs a "mail" or a "picture" block.

A reference to a page of dlock links to its file: [dlock-locks(7)](dlock-locks.7.md), [dlockctl(1)](dlockctl.1).
A reference to a page of other software is **crontab**(5). tests/cluster/project/test_pages.py checks both.
"""
import pathlib
import re
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[1]
HERE, BACKGROUND, HOSTS, CONTAINER = "", "in the background", "booted hosts", "in a container"
PROGRAMMER, ENGINE = "by a programmer", "with an engine"
BLOCK = re.compile(r"^(?:<!-- (?P<where>[^\n]*) -->\n)?```(?P<language>\w*)\n(?P<text>.*?)^```$|^#+ (?P<heading>[^\n]*)$", re.M | re.S)
RANDOM_ID = re.compile(r"\b(?:[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{16}|[0-9a-f]{64})\b")
DURATION = re.compile(r"\b[\d.]+ (?:ms|s|min)(?: \d+ s)?\b")


class Example(NamedTuple):
    heading: str
    where: str
    text: str
    output: str | None = None
    language: str = "sh"
    status: int = 0


def names():
    return sorted(path.name.removesuffix(".7.md") for path in (ROOT / "packaging/man").glob("*.7.md"))


def text_of(name):
    (path,) = (ROOT / "packaging/man").glob(f"{name}.[78].md")
    return path.read_text(encoding="utf-8")


def examples(name, *places):
    """Those of a guide that run in one of these places, in order."""
    found, heading = [], ""
    for block in BLOCK.finditer(text_of(name)):
        if block["heading"]:
            heading = block["heading"]
        elif block["language"] in ("mail", "picture"):
            continue
        elif block["language"] == "text":
            assert found and found[-1].output is None, f"{name}: output without an example:\n{block['text']}"
            found[-1] = found[-1]._replace(output=block["text"])
        elif failure := re.fullmatch(r"exits with (\d+)", block["where"] or ""):
            found.append(Example(heading, HERE, block["text"], language=block["language"], status=int(failure[1])))
        else:
            where = block["where"] or HERE
            assert where in (HERE, BACKGROUND, HOSTS, CONTAINER, PROGRAMMER, ENGINE), f"{name}: nobody runs examples {where}"
            found.append(Example(heading, where, block["text"], language=block["language"]))
    return [example for example in found if example.where in places]


def section(name, heading):
    """The texts of the examples for booted hosts under that heading."""
    return [example.text for example in examples(name, HOSTS) if example.heading == heading]


def other_ways():
    """The commands in the table OTHER WAYS TO RUN ONCE of dlock-jobs-reference(7). The first needs root and systemd."""
    table = text_of("dlock-jobs-reference").partition("\n## OTHER WAYS TO RUN ONCE\n")[2]
    return re.findall(r"^\| [^|]* \| `(dlockctl [^`]*)` \|", table, re.M)


def for_programmers(heading):
    """The text of the example under that heading of dlock-programming(7)."""
    (text,) = (example.text for example in examples("dlock-programming", PROGRAMMER) if example.heading == heading)
    return text


class Project(NamedTuple):
    """A new project in one language, as dlock-clients(7) describes it."""
    install: str
    file: str
    program: str
    run: str


def new_project(heading, work_seconds):
    install, program = (example.text for example in examples("dlock-clients", PROGRAMMER) if example.heading == heading)
    text = text_of("dlock-clients").partition(f"\n## {heading}\n")[2]
    file, run = re.search(r"Save this as `(.*?)`, and run `(.*?)`", text).groups()
    assert program.count("(2 * ") == 1
    return Project(install, file, program.replace("(2 * ", f"({work_seconds} * "), run)


def with_example(heading, language):
    """The program of a new project, changed as that section says. The language is the heading of the project."""
    ending = {"GO": "go", "JAVA": "java", "NODE.JS": "mjs"}[language]
    (text,) = (example.text for example in examples("dlock-clients", PROGRAMMER) if (example.heading, example.language) == (heading, ending))
    assert len(text.splitlines()) <= 10, text
    section_text = text_of("dlock-clients").partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    imports = re.findall(rf"^In {language}, .* also import `(.*?)`", section_text, re.M | re.I)
    program = new_project(language, work_seconds=2).program
    if language == "GO":
        program = program.replace("import (\n", "import (\n" + "".join(f'\t"{name}"\n' for name in imports))
        return re.sub(r"(?ms)(?<=^func main\(\) {\n).*?(?=^})", lambda _: text, program)
    if language == "JAVA":
        return "".join(f"import {name};\n" for name in imports) + re.sub(r"(?ms)(?<=Exception {\n).*?(?=^    })", lambda _: text, program)
    return text


def readme(heading):
    """The indented blocks of README.md under that heading."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [re.sub(r"^ {4}", "", block, flags=re.M) for block in re.findall(r"(?:^ {4}.*\n)+", text, re.M)]


def prints(expected, output):
    """Whether the output is as expected. Numbers, durations and random ids may differ, and web1 or web2 stands for any host.
    The user in ann@web1 stands for any user.

    A test may put ... into the expected text, which stands for anything. A page may not.
    """
    def plain(text):
        return re.sub(r"\d+", "0", DURATION.sub("TIME", RANDOM_ID.sub("ID", " ".join(text.split()))))
    pattern = ".*".join(re.escape(part.strip()) for part in plain(expected).split("..."))
    pattern = re.sub(r"\bann@", r"[\\w.:-]+@", pattern)
    return re.fullmatch(re.sub(r"\bweb0\b", r"[\\w.-]+", pattern), plain(output)) is not None
