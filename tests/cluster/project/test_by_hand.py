"""A reader without systemd follows dlockctl's advice to dlockd(8), and types its examples into bash.

The examples use the default paths and ports. So each test has its own network, processes, /etc, /run and /var/lib.
"""
import re
import subprocess

from kinds import needs_root
from nodes import BUILD, PATIENCE, ROOT

NOBODY = 65534
NEW_HOST = """
ip link set lo up
mount -t tmpfs -o mode=755 run /run
mount -t tmpfs -o mode=755 state /var/lib
mkdir /run/etc /run/bin /run/home
cp -a /etc/passwd /etc/group /etc/nsswitch.conf /etc/ld.so.cache /run/etc
mount --bind /run/etc /etc
cp dlockd dlockctl /run/bin
chown "$1:$1" /run/home
cd /run/home
exec setpriv --reuid "$1" --regid "$1" --clear-groups env HOME=/run/home PATH="/run/bin:$PATH" bash -ec "$2"
"""
AFTERWARDS = """
until [ "$(dlockctl members | grep -cE ' (leader|voter) +connected ')" = 3 ]; do sleep 0.1; done
{stop_leader}
wait %1
until dlockctl --json status | grep -q '"leader":"follower-[12]"'; do sleep 0.1; done
dlockctl run --wait demo -- echo still working
"""


def type_on_a_new_host(user, commands):
    """The shell is process 1, so its end also ends the nodes."""
    done = subprocess.run(["unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc",
                           "sh", "-ec", NEW_HOST, "sh", str(user), commands],
                          cwd=BUILD, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=2 * PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def follow_the_advice(user, example):
    said = type_on_a_new_host(user, "! dlockctl --timeout 100ms status 2>&1")
    advice = re.search(r'no server could be reached: .* see "(.*)" in dlockd\(8\)$', said)
    assert advice, said
    page = (ROOT / "packaging/man/dlockd.8").read_text(encoding="utf-8")
    text = page.partition(f"\n.Ss {advice[1]}\n")[2].partition("\n.Ss ")[0]
    examples = re.findall(r"^\.Bd [^\n]*\n(.*?)^\.Ed$", text, re.M | re.S)
    (stop_leader,) = re.findall(r'^\.Ql "(kill .*)"', text, re.M)
    assert len(examples) == 2, examples
    said = type_on_a_new_host(user, examples[example] + AFTERWARDS.format(stop_leader=stop_leader))
    assert said == "working\nstill working\n", said


@needs_root
def test_root_starts_three_nodes_without_settings():
    follow_the_advice(0, example=0)


@needs_root
def test_an_ordinary_user_starts_three_nodes_in_a_directory():
    follow_the_advice(NOBODY, example=1)
