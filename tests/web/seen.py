"""The dashboard of a real cluster as a person at a follower sees it, and what dlockctl says there."""
import contextlib
import json
import re

from browser import Browser
from commands import tool
from nodes import STEADY, Cluster, wait_until
from serving import Web

SECONDS = {"d": 86400, "h": 3600, "min": 60, "s": 1}


class Seen(Browser):
    """Its dlock-web and its dlockctl ask only this node."""

    def __init__(self, cluster, web, node, **browser):
        super().__init__(**browser)
        self.cluster, self.web, self.node = cluster, web, node
        self.failed_requests = []

    def hear(self, event):
        super().hear(event)
        if event.get("method") == "Log.entryAdded" and event["params"]["entry"]["source"] == "network":
            self.failed_requests.append(event["params"]["entry"])

    def go(self, address=""):
        self.open(f"http://127.0.0.1:{self.web.port}/{address}")

    def ctl(self, *words, status=0, **more):
        """What dlockctl prints."""
        done = tool(self.cluster, *words, server=self.node.address, **more)
        assert done[0] == status, (words, done)
        return done[1]

    def json(self, *words, **more):
        return [json.loads(line) for line in self.ctl("--json", *words, **more).splitlines()]

    def rows(self, card):
        """{the name in the first cell: the texts of the other cells}"""
        return self.run(f"""Object.fromEntries([...document.querySelectorAll('{card} tbody tr')].map((row) =>
            [row.querySelector('bdi').textContent, [...row.querySelectorAll('td')].map((cell) => cell.innerText)]))""")

    def click(self, selector, text=""):
        """With the mouse, as only that counts as the reader's wish."""
        x, y = self.run(f"""(() => {{
            const found = [...document.querySelectorAll({json.dumps(selector)})].find((each) => each.innerText.includes({json.dumps(text)}));
            found.scrollIntoView({{ block: 'center' }});
            const [box] = found.getClientRects();
            return [box.left + Math.min(10, box.width / 2), box.top + box.height / 2];
        }})()""")
        for kind in ("mousePressed", "mouseReleased"):
            self.ask("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def search(self, text):
        """The names that the table has then."""
        self.run(f"document.querySelector('#search-text').value = {json.dumps(text)}; document.querySelector('#search').requestSubmit()")
        self.go(self.run("location.search"))
        wait_until(lambda: re.search("found|this text", self.text("#found")), lambda: f"a result for {text}: {self.text('#locks')}")
        return list(self.rows("#locks"))

    def is_in_view(self, selector):
        """Nothing covers it, and it is within the window."""
        return self.run(f"""((each) => {{
            const box = each.getBoundingClientRect();
            return box.top >= 0 && box.bottom <= innerHeight && document.elementFromPoint(box.left + 20, box.top + box.height / 2) === each;
        }})(document.querySelector('{selector}'))""")


@contextlib.contextmanager
def seen_at(cluster, node, **browser):
    web = Web(cluster)
    web.environment["DLOCK_SERVER"] = node.address
    with web, Seen(cluster, web, node, **browser) as page:
        yield page


@contextlib.contextmanager
def seen_at_follower(settings=STEADY, **browser):
    with Cluster(settings=settings) as cluster, seen_at(cluster, cluster.followers[-1], **browser) as page:
        yield page


def seconds_after(words, text):
    """Of the duration that follows these words, such as "9 min 58 s"."""
    found = re.search(re.escape(words) + r"((?: ?[\d.]+ (?:d|h|min|s)\b)+)", text)
    assert found, (words, text)
    return sum(float(number) * SECONDS[unit] for number, unit in re.findall(r"([\d.]+) (\w+)", found[1]))
