"""Whose locks over HTTP are: client ids belong to users."""
import os

from commands import tool
from exchanges import NOBODY, info, kind
from kinds import needs_root
from nodes import Cluster, ms
from serving import Web
from users import acting_as


@needs_root
def test_nobody_can_take_the_names_of_another_user():
    """Although dlockctl can use any client id that is still free."""
    service = 65533
    with Cluster(followers=0) as cluster:
        web = Web(cluster, prefix=["setpriv", f"--reuid={service}", "--clear-groups"])
        os.chown(cluster.directory / "web-state", service, service)
        cluster.directory.chmod(0o777)
        with web:
            mine = web.acquire("mine", ttl_ms=ms(600)).json()["owner"]
            for holder, fields in (("", {}), ("-job", {"holder": "job"}), ("-" + "x" * 40, {"holder": "x" * 40})):
                taken = f"{mine}{holder}".replace("-0", "-1")
                assert tool(cluster, f"--client={taken}", "preempt", f"taken{holder}", user=NOBODY)[0] == 0
                with acting_as(1):
                    held = web.acquire(f"free{holder}", ttl_ms=ms(600), **fields)
                    assert held.status == 201, held
                    token = held.json()["token"]
                    row, = web.get(f"/v1/locks/free{holder}")["holders"]
                    assert (row["by"]["name"], row["holder"], row["of_service"]) == (f"uid:{service}", fields.get("holder"), False)
                    assert web.get(f"/v1/user?id={row['for']['id']}") == {"name": "daemon"}
                    assert not fields or web.acquire(f"free{holder}", ttl_ms=ms(600), **fields).json()["token"] == token
                    assert kind(web.acquire(f"taken{holder}", **fields)) == (409, "held")
                    assert web.ask("POST", f"/v1/locks/free{holder}", {"token": token}).status == 200
                with acting_as(NOBODY):
                    assert kind(web.release(f"free{holder}", token)) == (403, "not-yours")
                with acting_as(1):
                    assert web.release(f"free{holder}", token).status == 204
            assert tool(cluster, f"--client={mine.replace('-0', '-1')}-terraform", "preempt", "terraform/taken", user=NOBODY)[0] == 0
            with acting_as(1):
                assert web.ask("LOCK", "/terraform/shop", info()).status == 200
                assert web.ask("LOCK", "/terraform/shop", info()).status == 200
                assert web.ask("LOCK", "/terraform/taken", info()).status == 423
                assert web.ask("UNLOCK", "/terraform/shop", info()).status == 200
            assert [row["lock"] for row in web.get("/v1/locks")["locks"]] == ["mine", "taken", "taken-job", f"taken-{'x' * 40}", "terraform/taken"]
