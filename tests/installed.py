"""The jobs and services that released versions have installed, as formats/installed/ keeps them.

A sample is named KIND-VERSION.txt after the first release that wrote its files. Each file begins with one of these lines:

    ==> /etc/systemd/system/dlock-job-backup.timer 644
    ==> /etc/systemd/system/timers.target.wants/dlock-job-backup.timer -> /etc/systemd/system/dlock-job-backup.timer
"""
import pathlib
import re
import typing

DIRECTORY = pathlib.Path(__file__).resolve().parent / "formats/installed"
HEAD = re.compile(r"^==> (\S+) (?:(\d{3})|-> (\S+))\n", re.M)

# What root has typed. The commands have the letters that a shell, systemd and cron each read in their own way.
ADD = ("""dlockctl job add backup '30 2 * * *' --user www-data --until-success --late-after 3h -- """
       """env PASSWORD=secret sh -c 'echo "$PASSWORD" 100% "a\\b" >/var/tmp/backup'""")
PLAIN = """CACHE=/srv/a b
tidy-up/cache: 15 4 * * 1-5 --late-after=2h echo "$CACHE" 100\\% >/var/tmp/tidy-up
"""
TABLE = """QUEUE=/srv/c d
send-mail/now: 45 5 1 * * --until-success echo "$QUEUE" 100\\% >/var/tmp/send-mail
"""
TYPED = {
    "add": ADD,
    "apply": f"dlockctl job apply --user www-data - <<'END'\n{PLAIN}END",
    "table": f"dlockctl job apply --table shop --user www-data - <<'END'\n{TABLE}END",
    "with": "dlockctl job add dump '0 3 * * *' --with app -- /bin/sh -c 'echo dumped >/var/tmp/dump'",
    "service": """dlockctl service add app --address 10.77.0.100 --check 'test ! -e /run/ill -a "100%" = 100%'""",
}


class File(typing.NamedTuple):
    mode: int | None  # None for a link
    text: str  # or the target of a link


class Sample(typing.NamedTuple):
    kind: str
    version: str
    files: dict[str, File]


def parse(text):
    _, *parts = HEAD.split(text)
    return {path: File(None, target) if target else File(int(mode, 8), body)
            for path, mode, target, body in zip(*(parts[start::4] for start in range(4)))}


def samples(*kinds):
    """Those of these kinds, the oldest first."""
    found = [Sample(kind, file.stem.removeprefix(f"{kind}-"), parse(file.read_text()))
             for kind in kinds for file in DIRECTORY.glob(f"{kind}-*.txt")]
    assert {sample.kind for sample in found} == set(kinds), f"{DIRECTORY} lacks one of {kinds}"
    return sorted(found, key=lambda sample: [int(number) for number in sample.version.split(".")])
