"""Opens the dashboard in front of an invented cluster."""
import contextlib

from browser import Browser
from nodes import BUILD, wait_until
from stand_in import StandIn, invent

PAGE = BUILD / "obj/web/page.html"
# Markup, quotes, an override that writes in the other direction, a space without width, a letter that joins, emoji, Hebrew, and as long as a name can be.
HOSTILE = ["<img src=x onerror=alert(1)>", "</script><script>alert(2)</script>",
           "a\"b'c&amp;d", "abc\u202etxt.exe", "d\u200bb", "family \U0001f468\u200d\U0001f469\u200d\U0001f467",
           "\u05d2\u05d9\u05d1\u05d5\u05d9/1", "x" * 255, "50%2F", "--now", "#?/../"]
# The texts that are wider than their cell or card.
OVERPRINTS = """[...document.querySelectorAll('th, td, section')]
    .filter((each) => each.scrollWidth > each.clientWidth + 1).map((each) => each.innerText)"""


@contextlib.contextmanager
def opened(change=lambda web: None, **browser):
    """The page before an invented cluster that the test may change, once it has the first answers."""
    with StandIn(PAGE) as web:
        invent(web)
        change(web)
        with Browser(**browser) as page:
            page.open(web.url)
            page.wait_without("h1", "Asking")
            wait_until(lambda: web.streams, "the page listens")
            yield web, page
