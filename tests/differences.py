"""Lets a failed `assert left == right` in a test file show where the two values first differ.

Python forgets both values when such an assertion fails. So after install(), each test_*.py is changed while it is imported:

    assert ready and left == right, message
    assert ready and (_differences.is_equal(left, right) or _differences.fail(message)), message

Each expression is still evaluated once, and in the same order.
"""
import ast
import importlib.machinery
import sys
import threading

# How many characters are shown before and after a difference.
CONTEXT = 60

last_comparison = threading.local()


def common_length(left, right):
    return next((index for index, (one, other) in enumerate(zip(left, right)) if one != other), min(len(left), len(right)))


def side_by_side(place, left, right):
    return f"  first difference{' at ' if place else ''}{place.strip()}:\n    left:  {left!r:.400}\n    right: {right!r:.400}"


def first_difference(left, right, place=""):
    """Describes two unequal values. Within a list or dictionary, place is the way to them, such as "['rows'][2]"."""
    def both_are(kind):
        return isinstance(left, kind) and isinstance(right, kind)

    if both_are(str) or both_are(bytes):
        index = common_length(left, right)
        lines_before = left[:index].split("\n" if both_are(str) else b"\n")
        shown = slice(max(index - CONTEXT, 0), index + CONTEXT)
        return side_by_side(f"{place} line {len(lines_before)}, column {len(lines_before[-1]) + 1}", left[shown], right[shown])
    if both_are(list) or both_are(tuple):
        index = common_length(left, right)
        if index < min(len(left), len(right)):
            return first_difference(left[index], right[index], f"{place}[{index}]")
        return side_by_side(f"{place}[{index}:]", left[index:], right[index:])
    if both_are(dict):
        if left.keys() != right.keys():
            return first_difference(set(left), set(right), f"{place}.keys()")
        for key in left:
            if left[key] != right[key]:
                return first_difference(left[key], right[key], f"{place}[{key!r}]")
    if both_are((set, frozenset)):
        return side_by_side(f"{place} the members of only one side", left - right, right - left)
    return side_by_side(place, left, right)


def is_equal(left, right):
    if left == right:
        return True
    last_comparison.difference = first_difference(left, right)
    return False


def fail(*message):
    error = AssertionError(*message)
    error.difference = last_comparison.difference
    raise error


def describe(error):
    """Lines about the comparison that has raised this error. There are none for another error."""
    return getattr(error, "difference", "").splitlines()


def call(function, *arguments):
    return ast.Call(ast.Attribute(ast.Name("_differences", ast.Load()), function.__name__, ast.Load()), list(arguments), [])


def rewrite(condition, message):
    """Changes only the comparisons that must hold, and so none below an "or" or a "not"."""
    match condition:
        case ast.BoolOp(op=ast.And()):
            condition.values = [rewrite(value, message) for value in condition.values]
        case ast.Compare(left=left, ops=[ast.Eq()], comparators=[right]):
            failure = call(fail, message) if message else call(fail)
            return ast.fix_missing_locations(ast.copy_location(ast.BoolOp(ast.Or(), [call(is_equal, left, right), failure]), condition))
    return condition


class Loader(importlib.machinery.SourceFileLoader):
    def source_to_code(self, data, path):
        tree = ast.parse(data, path)
        for node in ast.walk(tree):
            if isinstance(node, ast.Assert):
                node.test = rewrite(node.test, node.msg)
        return compile(tree, path, "exec", dont_inherit=True)

    def exec_module(self, module):
        module._differences = sys.modules[__name__]
        super().exec_module(module)

    # The changed code has its own file in __pycache__, because other programs import some test files without this loader.
    def get_data(self, path):
        return super().get_data(own_cache(path))

    def set_data(self, path, data, **options):
        super().set_data(own_cache(path), data, **options)


def own_cache(path):
    return path.removesuffix(".pyc") + ".differences.pyc" if path.endswith(".pyc") else path


class Finder:
    @staticmethod
    def find_spec(name, path=None, target=None):
        spec = importlib.machinery.PathFinder.find_spec(name, path, target) if name.startswith("test_") else None
        if spec:
            spec.loader = Loader(name, spec.origin)
        return spec


def install():
    if Finder not in sys.meta_path:
        sys.meta_path.insert(0, Finder)
