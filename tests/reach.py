"""Part of purity.sh: the guardian, the hold and the alarm cannot reach tool_exit(), which tool_die() calls.

They hold a lock or must stop processes, and tool_exit() cleans nothing up.
This follows the calls of each of their functions through the machine code of dlockctl's objects.
A function also reaches each function whose address it takes.
"""
import os
import pathlib
import re
import subprocess
import sys

SOURCE = pathlib.Path("src/dlockctl")
OBJECTS = pathlib.Path(os.environ.get("BUILD", "build")) / "obj/dlockctl"
# All code of the guardian is reached from this file, which has its main function.
GUARDIAN = "run/guardian.c"
# alarm/command.c only sets an alarm up.
MUST_RETURN = re.compile(re.escape(GUARDIAN) + r"|hold/.*|alarm/(?!command\.c).*")


def read_functions(file):
    """Returns the names that each function of a source file refers to, and the names of its static functions."""
    output = subprocess.check_output(["objdump", "--syms", "--disassemble", "--reloc", "--wide", (OBJECTS / file).with_suffix(".o")], text=True)
    uses = {}
    # The compiler splits a function into parts such as "name.cold", so a name ends at its first dot.
    for name, code in re.findall(r"^\w+ <(\w+)\S*>:\n((?:.+\n)*)", output, re.M):
        for line in code.splitlines():
            # An instruction that has a relocation shows a meaningless target.
            uses.setdefault(name, set()).update(re.findall(r"R_\w+\s+(\w+)" if re.search(r"\bR_\w+\s", line) else r"<(\w+)[^>+]*>", line))
    return uses, set(re.findall(r"^\w+ l +F .*\s(\w+)\S*$", output, re.M)) - set(re.findall(r"^\w+ g +F .*\s(\w+)$", output, re.M))


def main():
    calls, roots = {}, []
    for file in sorted(str(path.relative_to(SOURCE)) for path in SOURCE.rglob("*.c")):
        uses, statics = read_functions(file)
        names = {name: f"{file}:{name}" for name in statics}
        for name, used in uses.items():
            calls[names.get(name, name)] = {names.get(each, each) for each in used}
            if MUST_RETURN.fullmatch(file):
                roots.append(names.get(name, name))
    # Without this, an objdump that prints another format would let everything pass.
    if not roots or "tool_exit" not in calls.get("tool_require", ()):
        sys.exit("purity: tests/reach.py finds no calls in the output of objdump")
    if "guardian_main" not in roots:
        sys.exit(f"purity: tests/reach.py does not find guardian_main() in {GUARDIAN}")
    paths = {root: [root] for root in roots}
    for function in roots:
        for called in sorted(calls.get(function, set()) - paths.keys()):
            paths[called] = [*paths[function], called]
            roots.append(called)
    if "tool_exit" in paths:
        sys.exit(f"purity: this code must return a status, but can end the command: {' -> '.join(paths['tool_exit'])}")


if __name__ == "__main__":
    main()
