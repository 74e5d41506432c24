"""An administrator's variables reach the job for which they were written, or that job does not run (L29, L39, L60).

tests/system/job/test_variables.py has the real systemd.
"""
import ctypes
import itertools
import pathlib
import re

from alarm_hosts import Alarms, finish
from days import NIGHTLY, Days
from job_hosts import Host, Site
from job_runs import make_late
from job_tables import deploy, deployed, jobs_of
from kinds import needs_root
from nodes import STEADY, Cluster

COPIES = "/run/dlock-variables"
OWN, OF_HOST = "/etc/default/dlock-job-backup", "/etc/environment"
CLEAN = "A=1\nCACHE='/srv/my cache'\n"
LIKE_CLEAN = [
    b"\xef\xbb\xbfA=1\r\nCACHE='/srv/my cache'\r\n",
    b"A=1\rCACHE='/srv/my cache'",
    b"export A=1 # one\n\texport\tCACHE='/srv/my cache'\n",
    b"#!/bin/sh\n# K\xf6ln \\\nset -a\nA = 1\n; it's off\n\nCACHE='/srv/my cache' # it's big\nexport A CACHE\n",
]
# systemd gets these as they are.
KEPT = ["A=a#b", "A='pa$word ~ \\ `;'", 'A="one\nexport B=two # three"', "A=it's", "A=one \\\n  two", "A=", 'A="it\'s \\$1"', "A=K\u00f6ln",
        "A=Zm9v==", "A=-Xmx1g -Da=b", "A=https://host/~ann?a=1&b=2", 'A="~/a\\b"', "A='it'\"'\"'s'"]
TWO_READINGS = [
    ("$(cat secret)", "no shell"), ("$HOME/secret", "no shell"), ('"${HOME}/secret"', "no shell"), ('"`secret`"', "no shell"),
    ("'a'\"$secret\"", "no shell"), ("~/secret", "no shell"), ("/bin:~/secret", "no shell"), ("secret\\word", "backslash"),
    ("'secret'\\''s'", "backslash"), ('--name="my secret"', "only a part"), ('"my" secret', "only a part"), ("'my' 'secret'", "only a part"),
    ("secret B=2", "another statement"), ("secret;", "another statement"),
]
FAULTS = [
    (b"CITY=K\xf6ln", "not UTF-8"), ("A=\ufffe".encode(), "not UTF-8"), ("A=1".encode("utf-16"), "UTF-16"),
    (b"A='secret\nB=2", "not closed"), (b'A="secret\nB="2"', "not closed"),
    (b"A=secret\\\nB=2", "another statement"), (b"A=secret; export A", "another statement"),
    (b"A=/secret # why", "comment"), (b". /etc/secret", "NAME=VALUE"),
    (b"secret==", "base64"), (b"Xsecret=", "base64"),
    (b"A: secret", "NAME=VALUE"), (b"my-name=secret", "NAME=VALUE"), (b"DLOCK_COMMAND=secret", "for itself"),
]
# Debian 12 and 13 read these alike.
FOR_LOGINS = [
    "export CLASSPATH=.:$JAVA_HOME/lib", "A=$(cat key)\nB=~/x\nC=`id`", 'A=pass\\word\nB="a\\"b"\nC="\\$"', "A=1 # one\nB=a#b\nC='a#b'\nD=\"a\" # b",
    "A='open\nB=\"mixed'\nC=x\"\nD=\"\nE=''\nF=\"a\" \"b\"", "A=1; export A\nexport B=1 C=2", "A=one \\\ntwo\nB=a\\ \nb\nC=a\\#\nD=1", "A=1\nB=2\\",
    "A=1  \nB= 2\nC =3\n\tD=4\nE='x' ", "export  A=1\nexport\tB=1\n export C=1", "A=1\nA\nB=1\nexport B\nC=1\nC=2",
    "alias ll='ls -l'\nmy.name=1\n=2\n# A=1\nB=",
]


def give_files(host: Host) -> pathlib.Path:
    """Returns the directory that the host has as /etc/default. Its file "environment" is also /etc/environment."""
    files, place = host.config / "default", host.place
    files.mkdir()
    (files / "environment").touch()
    bind = ["sh", "-c", 'mount --bind "$0" /etc/default && mount --bind "$0/environment" /etc/environment && exec "$@"', files]
    host.place = lambda: (found := place()) | {"prefix": [*found["prefix"], *bind]}
    return files


def copy(host: Host, original: str = "/etc/default") -> tuple[str, str]:
    """Returns the fault, and what systemd gets."""
    status, said = host.type(f"dlockctl job copy-variables dlock-job-backup.service && {{ cat {COPIES}/faults/*; echo; "
                             f"cat {COPIES}{original}/*; true; }} 2>/dev/null")
    assert status == 0, said
    fault, _, text = said.partition("\n")
    return fault, text.replace("\n\n", "\n")


@needs_root
def test_a_file_as_people_save_it_gives_the_variables_of_the_clean_one() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        for text in LIKE_CLEAN:
            (files / "dlock-job-backup").write_bytes(text)
            fault, copied = copy(host)
            assert (fault, re.sub(" +$", "", copied, flags=re.MULTILINE)) == ("", CLEAN), text
        for line in KEPT:
            for prefix in "", "export ":
                (files / "dlock-job-backup").write_text(f"{prefix}{line}\n")
                assert copy(host) == ("", f"{line}\n"), (prefix, line)
        (files / "environment").write_bytes(LIKE_CLEAN[0])
        (files / "locale").write_text("export LANG=C.UTF-8\n")
        assert copy(host, OF_HOST) == ("", 'A="1"\nCACHE="/srv/my cache"\nLANG="C.UTF-8"\n')


def ask_pam_env(file: pathlib.Path) -> set[str]:
    """Returns each NAME=VALUE that a login gets from this file."""
    (file.parent / "login").write_text(f"session required pam_env.so conffile=/dev/null envfile={file}\n")
    pam, handle, no_conversation = ctypes.CDLL("libpam.so.0"), ctypes.c_void_p(), (ctypes.c_void_p * 2)()
    pam.pam_getenvlist.restype = ctypes.POINTER(ctypes.c_char_p)
    assert pam.pam_start_confdir(b"login", b"root", no_conversation, bytes(file.parent), ctypes.byref(handle)) == 0
    assert pam.pam_open_session(handle, 0) == 0
    found = {each.decode() for each in itertools.takewhile(bool, pam.pam_getenvlist(handle))}
    pam.pam_end(handle, 0)
    return found


@needs_root
def test_a_job_gets_from_the_file_of_the_host_what_a_login_gets() -> None:
    with Days() as days:
        host = Host(days)
        file = give_files(host) / "environment"
        for text in FOR_LOGINS:
            file.write_text(f"{text}\n")
            fault, copied = copy(host, OF_HOST)
            found = {re.sub(r'\\(.)|"', r"\1", line) for line in copied.splitlines()}
            assert found and (fault, found) == ("", ask_pam_env(file)), (text, fault, found)


@needs_root
def test_the_alarm_gets_from_the_file_of_the_host_what_a_login_gets() -> None:
    with Cluster(followers=0, settings=STEADY) as cluster:
        alarms = Alarms(cluster, 'printf "%s\\n" "$PROXY" "$OF_UNIT" >"$D/sent"')
        file = cluster.directory / "environment"
        file.write_bytes(b"CITY=K\xf6ln\nexport PROXY=http://corp\\ann:pa$s@proxy\nOF_UNIT=host\n")
        make_late(cluster, "backup")
        prefix = ["unshare", "--mount", "sh", "-c", f'mount --bind "$0" {OF_HOST} && exec "$@"', file]
        status, error = finish(alarms.start(0, prefix, OF_UNIT="unit"))
        assert (status, alarms.sent.read_text()) == (0, "http://corp\\ann:pa$s@proxy\nunit\n"), error


@needs_root
def test_a_line_that_would_lose_a_variable_is_named_and_stops_the_start() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        host.add(at="@hourly")
        for text, cause in FAULTS:
            (files / "dlock-job-backup").write_bytes(b"# one\nKEY='two\nthree'\n" + text)
            fault = copy(host)[0]
            assert fault.startswith(f"{OWN}, line 4: ") and cause in fault and "secret" not in fault, (text, fault)
        assert f"warning: {OWN}, line 4: " in host.add(at="@hourly")[1]

        days.go_to("01-01 13:00")
        start = f"dlockctl job copy-variables dlock-job-backup.service && exec env DLOCK_JOB_UNIT=1 SYSTEMD_EXEC_PID=$$ {host.start_line()}"
        (files / "environment").write_bytes(b"\nCITY=K\xf6ln\n")
        status, said = host.type(start)
        assert status == 243 and f"{OF_HOST}, line 2: " in said and not days.job()["runs"], said
        (files / "environment").write_text("")
        (files / "dlock-job-backup").write_text(CLEAN)
        assert host.type(start) == (0, "ran\n")


@needs_root
def test_a_value_with_two_readings_is_refused_with_and_without_export() -> None:
    with Days() as days:
        host = Host(days)
        file = give_files(host) / "dlock-job-backup"
        for (value, cause), prefix in itertools.product(TWO_READINGS, ("", "export ")):
            file.write_text(f"{prefix}A={value}\n")
            fault = copy(host)[0]
            assert fault.startswith(f"{OWN}, line 1: ") and cause in fault and "single quotes" in fault and "secret" not in fault, (value, fault)


@needs_root
def test_an_upgrade_names_each_line_that_is_refused_or_may_surprise() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        host.add()
        (files / "dlock-job-backup").write_text("A=$(cat secret)\nB='$secret'\nC=~/secret\n# D=$secret\nE=secret\\word\n")
        (files / "environment").write_text("export A=$secret\nB=secret#1\nC = secret\nD='secret' \nexport A\n")
        status, _, error = host.job("upgrade")
        assert status == 1 and "secret" not in error, error
        assert re.findall(rf"backup does not run on this host until you correct this: {OWN}, line (\d)", error) == list("135"), error
        assert re.findall(rf"warning: {OF_HOST}, line (\d)", error) == list("2345"), error
        (files / "dlock-job-backup").write_text(CLEAN)
        assert host.job("upgrade")[0] == 0


@needs_root
def test_a_job_does_not_run_if_its_file_is_written_after_the_copy() -> None:
    with Days() as days:
        host = Host(days)
        give_files(host)
        host.add(at="@hourly")
        days.go_to("01-01 13:00")

        def start(before: str) -> tuple[int, str]:
            return host.type(f"dlockctl job copy-variables dlock-job-backup.service && {before} && "
                             f"exec env DLOCK_JOB_UNIT=1 SYSTEMD_EXEC_PID=$$ {host.start_line()}")

        for writing in f"echo A=1 >{OWN}", f"echo A=2 >{OWN}", f"echo A=3 >{OWN}.new && touch -r {OWN} {OWN}.new && mv {OWN}.new {OWN}":
            status, said = start(writing)
            assert status == 243 and f"{OWN} has changed" in said and not days.job()["runs"], said
        assert start(f"chmod 600 {OWN}") == (0, "ran\n")


def follow_refusal(host: Host, result: tuple[int, str, str]) -> None:
    status, _, error = result
    assert status == 2 and "would run without its variables" in error and "nothing was changed" in error, result
    assert host.type(re.search("first type as root: (.*)", error)[1]) == (0, "")


@needs_root
def test_a_job_enters_and_leaves_a_table_only_with_its_variables_on_each_host() -> None:
    with Site(2) as site:
        line = f"backup: {NIGHTLY} root echo ran"
        files = [give_files(host) for host in site.hosts]
        for host, directory in zip(site.hosts, files):
            host.add()
            (directory / "dlock-job-backup").write_text(CLEAN)
        site.hosts[0].job("pause", "backup")
        # On the second host, the plain job is gone before the table comes.
        site.hosts[1].job("remove", "backup")
        for host, directory in zip(site.hosts, files):
            assert deploy(host, line, "--print")[0] == 2
            refusal = deploy(host, line)
            assert not any("shop" in name for name in host.files())
            follow_refusal(host, refusal)
            assert "shop::backup: added" in deployed(host, line) and (directory / "dlock-job-shop::backup").read_text() == CLEAN

        site.hosts[0].job("remove", "backup")
        site.hosts[0].job("pause", "shop::backup")
        deployed(site.hosts[1], "")
        for host, directory in zip(site.hosts, files):
            (directory / "dlock-job-backup").unlink()
            follow_refusal(host, host.job("add", "backup", NIGHTLY, "echo", "ran"))
            host.add()
            assert (directory / "dlock-job-backup").read_text() == CLEAN


@needs_root
def test_a_renamed_job_takes_its_variables_and_drop_ins_along() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        for table, prefix in ("shop", "dlock-job-shop::"), (None, "dlock-job-"):
            old, new = ("a/b", "tidy") if table else ("c/d", "sweep")
            deployed(host, f"{old}: @daily root echo {new}", table=table)
            (files / f"{prefix}{old.replace('/', 'x2f')}").symlink_to("/srv/secrets")
            drop_ins = host.units / (prefix + old.replace("/", "\\x2f") + ".service.d")
            drop_ins.mkdir()
            (drop_ins / "nice.conf").touch()
            renamed = f"{new}: @hourly root echo {new}"
            follow_refusal(host, deploy(host, renamed, table=table))
            deployed(host, renamed, table=table)
            assert (files / f"{prefix}{new}").is_symlink() and (host.units / f"{prefix}{new}.service.d/nice.conf").exists()
        assert "applies only to the name shop::tidy" in deployed(host, "other: @hourly root echo other")


@needs_root
def test_a_table_is_never_told_to_copy_the_variables_of_another() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        line = f"backup: {NIGHTLY} root echo ran"
        deployed(host, line, table="production")
        (files / "dlock-job-production::backup").write_text(CLEAN)
        assert "staging::backup: added" in deployed(host, line, table="staging")
        # The file outlives its job.
        deployed(host, "", table="production")
        assert "review::backup: added" in deployed(host, line, table="review")


@needs_root
def test_other_work_with_the_same_name_needs_no_copy_and_an_empty_one_will_do() -> None:
    with Days() as days:
        host = Host(days)
        files = give_files(host)
        host.add()
        (files / "dlock-job-backup").write_text(CLEAN)
        deployed(host, "backup: @weekly root echo other", table="blog")
        host.job("pause", "backup")
        assert deploy(host, f"dump: {NIGHTLY} root echo ran")[0] == 2
        (files / "dlock-job-shop::dump").touch()
        deployed(host, f"dump: {NIGHTLY} root echo ran")


@needs_root
def test_two_jobs_never_get_one_file_of_variables() -> None:
    with Days() as days:
        host = Host(days)
        give_files(host)
        setups = {"add": lambda name: host.job("add", name, "@daily", "true"),
                  "apply": lambda name: deploy(host, f"{name}: @daily root true", table=None)}
        for first, second in ("add", "add"), ("add", "apply"), ("apply", "add"):
            for old, new in ("a/b", "ax2fb"), ("ax2fb", "a/b"):
                assert setups[first](old)[0] == 0
                status, _, error = setups[second](new)
                assert status == 2 and "/etc/default/dlock-job-ax2fb" in error and list(jobs_of(host)) == [old], error
                assert host.follow(error, "Choose another name, or first")[0] == 0
                assert setups[second](new)[0] == 0 and host.job("remove", new)[0] == 0
        status, _, error = deploy(host, "a/b: @daily root true\nax2fb: @daily root false")
        assert status == 2 and "/etc/default/dlock-job-shop::ax2fb. Choose another name" in error, error


@needs_root
def test_an_export_gives_a_new_host_no_job_without_its_variables() -> None:
    with Days() as days:
        old, new = Host(days), Host(days, "web2")
        old_files, new_files = give_files(old), give_files(new)
        old.add()
        (old_files / "dlock-job-backup").write_text(CLEAN)
        exported = old.job("export")[1]
        status, _, error = deploy(new, exported, table=None)
        assert status == 2 and f"this host lacks {OWN}" in error and not new.files(), error
        assert "only an export requires" in deploy(new, f"require {OWN}")[2]
        (new_files / "dlock-job-backup").write_text(CLEAN)
        assert "backup: added" in deployed(new, exported, table=None)
