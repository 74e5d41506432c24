"""Debian's cron starts a run, whose command has no cgroup there. A person then kills it by name."""
import json
import shutil

import layer
from dlock import one_host
from lab import wait_until

# Each user has one run, and can kill only that.
KILLS = {"ann": "pkill -9 -f backup.sh", "ben": "pkill -9 dlockctl", "eve": "killall -9 dlockctl", "joe": "pkill -9 -f dlockctl"}
# Its child ignores SIGTERM, and does not match any of these names.
BACKUP = """#!/bin/sh
trap '' TERM
sleep 3000
echo done
"""


@layer.needs("mail")
def test_the_work_of_a_run_that_is_killed_by_name_ends_before_the_next_holder(labs):
    host = one_host(labs)
    host.write("/usr/local/bin/backup.sh", BACKUP, 0o755)
    shutil.copy("/usr/bin/killall", f"/proc/{host.leader}/root/usr/bin")  # this layer lacks psmisc
    for user in KILLS:
        host.run(["useradd", "-m", user])
        host.write(f"/etc/cron.d/{user}", f"* * * * * {user} dlockctl run --ttl 1h --kill-after 1s {user} /usr/local/bin/backup.sh\n")
    host.run("systemctl start cron")
    wait_until(lambda: all(host.ok(f"pgrep -u {user} -x sleep") for user in KILLS), "cron to start the runs", 240)
    host.run("systemctl stop cron")

    for user, kill in KILLS.items():
        assert "run-dlock" not in host.out(f"cat /proc/$(pgrep -u {user} -x sleep)/cgroup")
        holder = json.loads(host.out(f"dlockctl --json show {user}"))["pid"]
        assert host.out(f"ps -o args= {holder}").startswith("dlockctl run ")
        host.run(["setpriv", "--reuid", user, *kill.split()], check=False)
        assert host.out(f"dlockctl run --wait=20s {user} pgrep -c -u {user} -x sleep", check=False) == "0", kill
