"""dlockctl job export --from. tests/system/job/test_convert.py follows the guide, beside Debian's cron."""
import random
import re
import subprocess

from nodes import DLOCKCTL, PATIENCE


def export(text, *options):
    return subprocess.run([DLOCKCTL, "job", "export", "--from", "-", *options], input=text, capture_output=True, text=True, timeout=PATIENCE, check=False)


def names(lines):
    """The name of each line, or "" if it got none."""
    done = export("\r\n".join(lines))
    pairs = list(zip(lines, done.stdout.splitlines(), strict=True))
    assert done.returncode == 0 and all(new.endswith(old) for old, new in pairs), done
    return [new.removesuffix(old).removesuffix(": ") for old, new in pairs]


def test_a_name_comes_from_the_comment_or_the_command():
    expected = {
        "# m h dom": "", "": "", "PATH=/bin:": "",
        "17 *\t* * *\troot cd / && run-parts --report /etc/cron.hourly": "run-parts.HASH",
        "@daily root test -x /usr/sbin/anacron || { cd / && run-parts /etc/cron.daily; }": "run-parts.HASH",
        " */5 * * * * nice -n 10 php /srv/app/import.php now >/dev/null 2>&1": "import",
        "0 1 * * * MODE=x flock -n /run/x.lock /opt/backup_db.sh": "backup_db", "0 2 * * * $HOME": "job",
        "@daily php artisan queue:prune --hours 5": "artisan-queue-prune", "@daily php artisan view:clear": "artisan-view-clear",
        "2fa: @daily root true": "", "dump: @daily root true": "", "@daily root dump": "dump.HASH",
        "#Ansible: Prüfe die Platten (täglich)": "", "1 1 * * * root df": "Prüfe-die-Platten-täglich", "2 2 * * * root du": "du",
        "#Ansible: disabled": "", "#3 3 * * * root ls": "", "4 4 * * * root id": "id",
        "# Puppet Name: profile::backup": "", "MAILTO=ops": "", "5 5 * * * root tar": "profile-backup",
        "#Ansible: !?": "", "6 6 * * * root sync": "sync",
    }
    assert [re.sub(r"\.[0-9a-f]{5}$", ".HASH", name) for name in names(list(expected))] == list(expected.values())


def test_an_insertion_never_passes_a_name_to_other_work():
    draw = random.Random(1)
    for _ in range(10):
        jobs, work_of = [], {}
        for _ in range(25):
            command = draw.choice(["a", "a b", "a-b", "a b -v", "a c", "cd /x && a b", "$X"])
            comment = draw.choice(["#", "#", "#", "#Ansible: a", "# Puppet Name: a b", "#Ansible: c"])
            jobs.insert(draw.randint(0, len(jobs)), (comment, f"DB={draw.randint(1, 2)}", f"{draw.randint(1, 2)} * * * * root {command}"))
            suggested = names([line for job in jobs for line in job])[2::3]
            assert len(set(suggested)) == len(jobs), suggested
            for name, (_, *work) in zip(suggested, jobs, strict=True):
                assert work_of.setdefault(name, work) == work


def test_the_column_of_users_lets_crontabs_be_joined():
    text = "SECRET=x\nCRON_TZ=UTC\n0 1 * * *\tbackup now\nmine: CRON_TZ=UTC @daily ls\n"
    assert export(text, "--user", "www-data").stdout == text.replace("0 1", "backup: 0 1")
    assert export(text, "--user", "www-data", "--user-column").stdout == (
        "SECRET=x\nCRON_TZ=UTC\nwww-data.backup: 0 1 * * *\twww-data backup now\nmine: CRON_TZ=UTC @daily www-data ls\nunset SECRET\nunset CRON_TZ\n")
    for user in [], ["--user", "a b"]:
        done = export(text, "--user-column", *user)
        assert (done.returncode, done.stdout, done.stderr.count("\n")) == (2, "", 1)


def test_each_difference_from_cron_is_told_once():
    mail, zone, each_host = "mails the output only with MAILTO", "cron ignored CRON_TZ", "lines of /etc/crontab"
    for text, expected in {
        "@daily root a >/dev/null 2>&1\n@daily root b 2>&1 | logger\n# CRON_TZ=UTC\nCRON_TZX=1\n": [],
        'MAILTO=""\n@daily root a\n': [],
        'MAILTO=""\n@daily root a\nMAILTO=ops\n@daily root b\n': [],
        '@daily root a\nMAILTO=ops\n@daily root b\n': [(1, mail)],
        "@daily root a >/dev/null\n": [(1, mail)],
        "@daily root a 2>&1 || b\n": [(1, mail)],
        "CRON_TZ = No/Where\n@daily root cd / && run-parts --report /etc/cron.daily\n": [(2, mail), (1, zone), (2, each_host)],
    }.items():
        for said, (number, words) in zip(export(text * 2).stderr.splitlines(), expected, strict=True):
            assert said.startswith(f"dlockctl: line {number}: ") and words in said, said
