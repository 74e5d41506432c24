"""The card of the rules on the dashboard. tests/cluster/access/test_allow.py has /v1/rules and the refusals."""
from dashboard import HOSTILE, opened
from kinds import needs_browser
from nodes import wait_until


@needs_browser
def test_the_card_lists_the_rules_and_is_hidden_without_any():
    with opened(width=360) as (web, page):
        wait_until(lambda: any("rules" in path for path in web.asked), "the page asks")
        assert page.run("document.querySelector('#rules').hidden")
        web.rules = [{"locks": locks, "who": who, "set_by": "root@db1", "set_wall_ms": 1}
                     for locks, who in (("deploy/", ["deploy", "@web*"]), (HOSTILE[0], ["bob"]),
                                        ("x" * 255, ["y" * 64] * 7))]
        page.run("document.dispatchEvent(new Event('visibilitychange'))")
        page.wait_for("#rules", "deploy/\tdeploy, @web*\troot@db1")
        page.wait_for("#rules", HOSTILE[0])
        assert page.run("document.documentElement.scrollWidth") <= 360
        page.wait_for("#rules", "Everybody may acquire the other locks.")
        web.rules = [{"locks": "*", "who": ["carol"], "set_by": "root@db1", "set_wall_ms": 1}]
        page.run("document.dispatchEvent(new Event('visibilitychange'))")
        page.wait_for("#rules", "carol")
        assert "Everybody" not in page.run("document.querySelector('#rules').innerText")
