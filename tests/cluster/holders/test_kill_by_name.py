"""A person kills all processes that match a name. The work must end with its lock, also without a cgroup, as under cron."""
import subprocess

from kinds import needs_root
from nodes import BUILD, PATIENCE, Cluster
from runs import environment_of

# The file "work" is locked for as long as the script or its child lives.
BACKUP = """#!/bin/sh
exec 9>work
flock 9
eval "$PREPARE"
sleep 600 &
echo >begun
wait
"""


def play_in_container(cluster, script, **variables):
    """The commands that kill see only the processes of the script. It fails with its first command that fails."""
    (cluster.directory / "backup.sh").write_text(BACKUP)
    environment = environment_of(cluster, **variables)
    environment["PATH"] = f"{BUILD}:{environment['PATH']}"
    subprocess.run(["unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-e"], cwd=cluster.directory, env=environment, timeout=PATIENCE,
                   input=f"mount -t tmpfs none /sys/fs/cgroup; rm -f begun; mkfifo begun\n{script}", text=True, check=True)


@needs_root
def test_the_guardian_survives_a_kill_by_name_and_ends_the_work():
    with Cluster(followers=0) as cluster:
        for kill in "pkill -9 -f backup.sh", "pkill -9 -f nightly", "pkill -9 dlockctl", "pkill -9 -f dlockctl", "killall -9 dlockctl":
            play_in_container(cluster, f"""
                dlockctl run --ttl 1h nightly sh backup.sh &
                read line <begun
                dlockctl --json show nightly | grep -q '"pid": *'$!,
                {kill}
                dlockctl run --wait nightly flock -n work true
            """)


@needs_root
def test_a_script_is_stopped_if_its_keeper_is_killed_by_name():
    with Cluster(followers=0) as cluster:
        for number, kill in enumerate(("pkill -9 dlockctl", "pkill -9 -f hold-for")):
            play_in_container(cluster, f"""
                sh backup.sh 2>said &
                read line <begun
                until pgrep -f dlock-watcher >/dev/null; do sleep 0.01; done
                {kill}
                flock work grep -q 'the process that renewed the lease was killed' said
            """, PREPARE=f"dlockctl lock --ttl 1h --hold-for $$ job{number} >/dev/null")
