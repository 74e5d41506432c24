"""What tests/steps.py shows of a step that failed."""
import sys

from nodes import ROOT

sys.path.append(str(ROOT / "tests"))
from steps import excerpt


def test_a_failed_step_shows_what_stands_before_the_error_of_make():
    reason = "packages: piuparts is missing"
    shown = excerpt(["FAIL early", *["noise"] * 100, reason, "make: *** [packages] Error 1"])
    assert shown[0] == "FAIL early" and reason in shown and len(shown) < 50, shown
