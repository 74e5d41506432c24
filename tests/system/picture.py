"""Takes the README's picture of the dashboard from three booted hosts."""
import os
import sys

import enclosure
import layer
import runner
from dlock import ROOT, debs
from services import NGINX, WITH_WEB, add
from test_guides import create
from watcher import network_of

sys.path += [str(ROOT / "tests"), str(ROOT / "tests/cluster"), str(ROOT / "tests/web")]
from browser import Browser


@layer.needs("nginx")
def take_picture(labs):
    lab = labs.boot("web1", "web2", "web3")
    web1, web2, web3 = lab.hosts
    lab.each(lambda host: host.install_debs(debs(names=WITH_WEB)))
    join = create(web1)
    for host in (web2, web3):
        host.run(join)
    web1.run("systemctl start dlock-web.socket")
    add(lab.hosts, NGINX)
    for host in lab.hosts:
        host.run("dlockctl job add backup '30 2 * * *' -- sleep 2")
        host.run("dlockctl job add report @weekly -- sleep 1")
    for host in 2 * lab.hosts:
        host.run("dlockctl job run backup")
    web2.run("dlockctl job run report")
    web3.run("dlockctl lock --note 'until Friday' staging", user="alice")
    web1.run("dlockctl lock --note 'new index' db/orders")
    with network_of(web1), Browser(height=846) as page:
        page.open("http://127.0.0.1:7480/")
        web2.start("dlockctl run --note 'release 4.2' deploy -- sleep 100", user="alice")
        page.wait_for("body", "release 4.2")
        web3.start("dlockctl run --wait deploy -- true")
        for text in ("wanted by root@web3", "backup", "running", "The cluster is healthy"):
            page.wait_for("body", text)
        page.picture(ROOT / os.environ.get("PICTURE", "packaging/dashboard.png"))


if __name__ == "__main__":
    if enclosure.INSIDE not in os.environ:
        _locks = layer.get_all({take_picture.layer})
    sys.exit(runner.run("picture", [("the dashboard", take_picture)], *enclosure.enter()))
