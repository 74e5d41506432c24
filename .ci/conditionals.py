"""Finds nested conditional operators in C and JavaScript. lint.py uses it.

An operator is nested if it stands anywhere in an operand of another one. Two arguments of a call may each have one.
"""
import dataclasses
import re

TOKEN = re.compile(r"""
    /\*.*?\*/ | //[^\n]*                                          # a comment
  | "(?:[^"\\]|\\.)*" | '(?:[^'\\]|\\.)*'                         # a string
  | (?:(?<=[(!]) | (?<=[=,&|?:]\ ) | (?<=return\ ))
    /(?:\[(?:[^\]\\]|\\.)*\]|[^/\\\n\[]|\\.)+/                    # a regular expression
  | \?\? | \?\. | \w+ | \S
""", re.DOTALL | re.VERBOSE)
# The text of a template literal, up to its end or its next expression.
TEMPLATE_TEXT = re.compile(r"(?:[^\\]|\\.)*?(`|\$\{|\Z)", re.DOTALL)
KEYWORDS = {"if", "for", "while", "switch"}


@dataclasses.dataclass
class Bracket:
    """An open bracket. "direct" and "inner" count the operators of the current expression in it."""
    is_operand: bool = False
    is_template: bool = False
    has_operator: bool = False
    direct: int = 0
    inner: int = 0


def nested_lines(source: str) -> list[int]:
    lines = set()
    stack = [Bracket()]
    position, previous = 0, ""
    while match := TOKEN.search(source, position):
        token, position, top = match[0], match.end(), stack[-1]
        in_template = token == "`"
        if token in ("(", "["):
            stack.append(Bracket(is_operand=previous not in KEYWORDS))
        elif token == "{":
            stack.append(Bracket(is_operand=top.direct > 0))
        elif token in (")", "]", "}") and len(stack) > 1:
            closed, top = stack.pop(), stack[-1]
            in_template = closed.is_template
            top.has_operator |= closed.has_operator
            top.inner += closed.has_operator and closed.is_operand
        elif token in (",", ";", "#"):
            top.direct = top.inner = 0
        elif token == "?":
            top.has_operator = True
            top.direct += 1
        if top.direct and top.direct + top.inner > 1:
            lines.add(source.count("\n", 0, position) + 1)
            top.direct, top.inner = 1, 0
        if in_template and (text := TEMPLATE_TEXT.match(source, position)):
            position = text.end()
            if text[1] == "${":
                stack.append(Bracket(is_operand=True, is_template=True))
        previous = token
    return sorted(lines)
