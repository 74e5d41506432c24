"""The dashboard and dlockctl tell the truth about nodes. The clusters have the default timeouts."""
import json

from commands import tool
from headline import headline
from kinds import needs_browser
from nodes import Cluster, go_on, pause, wait_until
from seen import seen_at, seen_at_follower

# Notes each state of the page in which the tab is green although the table has a node that is not connected.
WATCH = """window.lies = [];
new MutationObserver(() => {
    if (document.title.startsWith('\\u2713') && document.querySelector('#nodes .bad'))
        lies.push(document.querySelector('#nodes').innerText);
}).observe(document, { subtree: true, childList: true, characterData: true, attributes: true })"""
HIDE = "Object.defineProperty(document, 'hidden', { value: true }); document.dispatchEvent(new Event('visibilitychange'))"


def said_by_members(cluster, node):
    lines = tool(cluster, "members", server=node.address)[1].splitlines()
    start, end = lines[0].index("STATE"), lines[0].index("BEHIND")
    return {line.split()[0]: line[start:end].strip() for line in lines[1:] if not line.startswith("(")}


def expect(page, **conditions):
    """The page, the commands and the JSON all say so. A node that is not named is connected."""
    wanted = {node.name: conditions.get(node.name.replace("-", ""), "connected") for node in page.cluster.nodes}

    def said():
        return [{name: cells[1] for name, cells in page.rows("#nodes").items()}, said_by_members(page.cluster, page.node),
                {each["name"]: each["condition"] for each in page.json("members")},
                {each["name"]: each["condition"] for each in page.web.get("/v1/nodes")["nodes"]}]

    wait_until(lambda: said() == [wanted] * 4, lambda: f"{wanted}, not {said()}")
    assert page.json("status")[0]["missing"] == [name for name, word in wanted.items() if word != "connected"]


def roles(cluster):
    """(the node that leads, the others)"""
    def find():
        leading = [node for node in cluster.nodes if (node.status() or {}).get("role") == "leader"]
        return leading and (leading[0], [node for node in cluster.nodes if node is not leading[0]])

    return wait_until(find, "a node leads")


@needs_browser
def test_a_frozen_follower_is_silent_through_each_node_and_is_no_alarm():
    with seen_at_follower(settings="") as page:
        cluster, frozen = page.cluster, page.cluster.followers[0]
        page.go()
        page.wait_for("h1", "The cluster is healthy")
        page.run(WATCH)
        pause([frozen])
        expect(page, follower1="silent")
        page.wait_for("#verdict[data-level=warning]", "is silent")
        for node in cluster.leader, page.node:
            wait_until(lambda node=node: said_by_members(cluster, node)[frozen.name] == "silent", f"{node.name} says so")
            status, top = (tool(cluster, *words, server=node.address)[1] for words in (["status"], ["top", "--once"]))
            assert "is silent" in status and "3 of 3" not in status and "silent" in top, (status, top)
        assert page.json("members")[1]["state"] == "connected"
        wait_until(lambda: json.loads(tool(cluster, "--json", "--problems")[1])["count"] == 0, "the list of problems is empty")
        go_on([frozen])
        expect(page)
        page.wait_for("#verdict[data-level=good]", "The cluster is healthy")
        assert page.run("lies") == []


@needs_browser
def test_a_frozen_leader_is_silent_also_if_no_other_can_be_elected():
    with Cluster() as cluster:
        leader, (other, asked) = roles(cluster)
        with seen_at(cluster, asked) as page:
            page.go()
            for frozen in [leader], [leader, other]:
                expect(page)
                pause(frozen)
                expect(page, **{node.name.replace("-", ""): "silent" for node in frozen})
                assert headline(page)["level"] != "good"
                go_on(frozen)


@needs_browser
def test_the_page_is_never_green_while_a_voter_is_missing():
    with seen_at_follower(settings="") as page:
        first, second = page.cluster.nodes[:2]
        page.go()
        page.wait_for("h1", "The cluster is healthy")
        page.run(WATCH)
        first.kill()
        expect(page, leader="not connected")
        page.wait_for("#verdict[data-level=warning]", "is not connected")
        assert headline(page)["tab"].startswith("! ")
        second.kill()
        expect(page, leader="not connected", follower1="not connected")
        page.wait_for("#verdict[data-level=bad]", "No majority")
        page.wait_for("#age", "may be old")
        first.start()
        second.start()
        page.wait_for("h1", "The cluster is healthy")
        assert page.run("lies") == []
        page.run(HIDE)
        second.stop()
        wait_until(lambda: headline(page)["tab"].startswith("! "), "the tab of a hidden page tells it")
        page.go()
        expect(page, follower1="stopped")


@needs_browser
def test_the_notice_of_old_data_stays_in_view():
    with seen_at_follower(width=390, height=600) as page:
        with page.node.client("many") as client:
            for number in range(30):
                client.preempt(f"lock-{number:02}")
        page.go()
        page.wait_for("#locks", "lock-24")
        page.wait_for("#nodes .good", "connected")
        page.run("scrollTo(0, 1500)")
        page.ask("Network.enable")
        page.ask("Network.emulateNetworkConditions", offline=True, latency=0, downloadThroughput=-1, uploadThroughput=-1)
        page.wait_for("#age", "What you see is from")
        assert page.run("scrollY") > 1000 and page.is_in_view("#age") and page.text("#nodes .good") == ""
        page.click("#locks a", "lock-20")
        page.wait_for("#lock-age", "What you see is from")
        assert page.is_in_view("#lock-age")
        page.ask("Network.emulateNetworkConditions", offline=False, latency=0, downloadThroughput=-1, uploadThroughput=-1)
        page.wait_for("dialog", "many")
        wait_until(lambda: page.text("#age") == page.text("#lock-age") == "", "both notices end")
