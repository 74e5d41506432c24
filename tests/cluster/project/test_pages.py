"""The pages of the manual as text: their links, names and sections."""
import pathlib
import re
import tempfile

from builds import make
from nodes import ROOT

MAN = ROOT / "packaging/man"
MARKDOWN = sorted(MAN.glob("*.md"))
LINK = re.compile(r"\[([^]\n]*)\]\(([^)\s]*)\)")


def prose(path):
    """A page without its examples."""
    return re.sub(r"^```.*?^```$|`[^`\n]*`", "", path.read_text(encoding="utf-8"), flags=re.M | re.S)


def file_of(reference):
    """The source of a page such as dlock-locks(7). None: dlock has no such page."""
    name = re.sub(r"\((\d)\)$", r".\1", reference)
    files = [ROOT / "README.md"] if name == "dlock.7" else [MAN / f"{name}.md", MAN / name]
    return next((file for file in files if file.exists()), None)


def test_each_link_leads_to_the_page_that_it_names():
    for path in [*MARKDOWN, ROOT / "README.md"]:
        for text, target in LINK.findall(prose(path)):
            if "://" in target:
                continue
            file = (path.parent / (target.partition("#")[0] or path.name)).resolve()
            assert file.exists(), f"{path.name}: there is no {target}"
            if re.fullmatch(r"\S+\(\d\)", text):
                assert file_of(text) and file.samefile(file_of(text)), f"{path.name}: {text} leads to {target}"


def test_each_reference_to_a_page_of_dlock_is_a_link():
    for path in MARKDOWN:
        text = LINK.sub("", prose(path).partition("\n")[2]).replace("*", "")
        plain = re.findall(r"[\w.@-]*dlock[\w.@-]*\(\d\)", text)
        assert not plain, f"{path.name}: write {plain} as links, see tests/guides.py"


def test_examples_have_no_wildcards_and_hide_no_failures():
    """tests/guides.py says what may differ in an output, and how an example fails on purpose."""
    for path in MARKDOWN:
        for block in re.findall(r"^```\w*\n(.*?)^```$", path.read_text(encoding="utf-8"), re.M | re.S):
            assert not re.search(r"\.\.\.|\|\| *(true|:|echo)(\s|$)", block), f"{path.name}:\n{block}"


def test_the_readme_lists_each_page():
    listed = {target.removeprefix("packaging/man/") for _, target in LINK.findall(prose(ROOT / "README.md"))}
    pages = {path.name for path in MAN.glob("*.[1-8]*") if not path.read_text(encoding="utf-8").startswith(".so ")}
    assert pages <= listed, pages - listed


def test_the_index_is_not_installed():
    commands = make("--dry-run", "install", "DESTDIR=/nonexistent")
    assert "man/dlock-locks.7" in commands and "man/README" not in commands, commands


def test_each_function_unit_and_ini_file_leads_to_a_page_in_the_same_package():
    names = re.findall(r"^[a-z].*[ *](dlock_\w+)\(", (ROOT / "include/dlock.h").read_text(encoding="utf-8"), re.M)
    names += [path.name for path in ROOT.glob("systemd/*") if "[Unit]" in path.read_text(encoding="utf-8")]
    names += [path.name for path in ROOT.glob("etc/*.ini")] + ["dlock-leader", "dlock-follower", "dlock-follower@"]
    with tempfile.TemporaryDirectory() as scratch:
        root = pathlib.Path(scratch).resolve()
        make("install", f"DESTDIR={root}", "prefix=/usr")
        packages = {path: file.stem for file in ROOT.glob("packaging/debian/*.install")
                    for line in file.read_text(encoding="utf-8").split() if "/man/" in line
                    for pattern in (line, f"{line}/*") for path in root.glob(pattern)}
        for name in names:
            pages = list(root.glob(f"usr/share/man/*/{name}.[1-8]"))
            assert len(pages) == 1 and packages[pages[0]] == packages[pages[0].resolve(strict=True)], (name, pages)


def test_each_kind_of_problem_has_its_entry():
    kinds = re.findall(r'^ +\[PROBLEM_\w+\] = \{ "([\w-]+)"', (ROOT / "src/report/problems_list.c").read_text(encoding="utf-8"), re.M)
    page = (MAN / "dlock-troubleshooting.7.md").read_text(encoding="utf-8").partition("\n## LOCKS\n")[2]
    assert len(kinds) > 20 and not [kind for kind in kinds if f"`{kind}`" not in page], kinds


def test_each_section_that_a_page_or_a_message_names_exists():
    reference = re.compile(r'(?:"([^"\n]+?)\\?"|\b([A-Z][A-Z ,]+[A-Z]))\s(?:in|of)\s\[?(dlock-\w+\([78]\))')
    found = 0
    for path in [*MARKDOWN, *ROOT.glob("src/**/*.c"), *ROOT.glob("systemd/*.catalog")]:
        for quoted, capitals, page in reference.findall(path.read_text(encoding="utf-8")):
            headings = re.findall(r"^#+ (.*)", file_of(page).read_text(encoding="utf-8"), re.M)
            assert (quoted or capitals) in headings, f"{path.name}: {page} has no section {quoted or capitals}"
            found += 1
    assert found > 10, found
