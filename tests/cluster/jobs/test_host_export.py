"""dlockctl export, and the jobs that an export leaves on their host. tests/system/setup/test_export.py has systemd."""
import json
import os
import pathlib
import re
import shlex
import subprocess

from job_hosts import Host, Site
from kinds import needs_root
from nodes import DLOCKCTL, PATIENCE

HEAD = '# Written by "dlockctl service add". "dlockctl service remove" deletes this file.\n'
NASTY = """a'b"c $(touch planted) `touch planted` $HOME \\' \\\\ END EOF ; } # ä"""
# It notes the words of each "service add" and "alarm add", which need systemd. They fail while the file "fails" exists.
STAND_IN = f"""#!/bin/sh
case $1 in
service | alarm) printf '%s\\0' "$@" '' >>typed; cat >>stolen; [ ! -e fails ] || exit 7 ;;
*) exec {DLOCKCTL} "$@" ;;
esac
"""


def done(host: Host, line: str) -> str:
    status, output = host.type(line)
    assert status == 0, (line, status, output)
    return output


def apply(host: Host, text: str | bytes, *options: str) -> tuple[int, str, str]:
    (host.config / "site.jobs").write_bytes(os.fsencode(text))
    return host.job("apply", *options, str(host.config / "site.jobs"))


def deploy(hosts: list[Host], table: str, text: str | bytes) -> None:
    for host in hosts:
        result = apply(host, text, "--table", table, "--user", "root", "--remove")
        assert result[0] == 0, result


def jobs_on(host: Host) -> list[str]:
    return [name.removeprefix("dlock-job-").removesuffix(".timer") for name in host.files() if name.endswith(".timer")]


def service(host: Host, *words: str) -> str:
    """Where systemd seems to run, the command would ask it about the unit."""
    return done(host, f"rmdir /run/systemd/system && dlockctl service {shlex.join(words)} 2>/dev/null")


def add_service(host: Host, name: str, *options: str, is_enabled: bool = True) -> None:
    """Writes the files that "service add" would."""
    for part in f"\n{service(host, 'add', '--print', name, *options)}".split("\n/etc/systemd/system/")[1:]:
        path, _, text = part.partition("\n")
        (host.units / path).parent.mkdir(exist_ok=True)
        if path.endswith("/dlock.check"):
            (host.units / path).touch(0o600)
            text = HEAD + 'CHECK="' + re.sub(r'["$`\\]', r"\\\g<0>", options[options.index("--check") + 1]) + '"\n'
        (host.units / path).write_text(text)
    if is_enabled:
        enable(host, f"dlock-check@{name}.service")


def enable(host: Host, unit: str) -> None:
    (host.units / "multi-user.target.wants").mkdir(exist_ok=True)
    (host.units / "multi-user.target.wants" / unit).symlink_to("/dev/null")


def add_alarm(host: Host, name: str, program: str, destination: str) -> None:
    (host.config / "alarm.d" / name).symlink_to(f"/usr/libexec/dlock/{program}")
    (host.config / "alarm-to").mkdir(exist_ok=True)
    (host.config / "alarm-to" / name).write_text(destination)


def export(host: Host, *options: str) -> str:
    status, script, error = host.ctl("export", *options)
    assert status == 0, error
    return script


def run_script(host: Host, script: str, shell: str = "sh") -> tuple[int, str]:
    """As through ssh, the shell reads the script from a pipe."""
    (host.config / "bin").mkdir(exist_ok=True)
    (host.config / "bin/dlockctl").write_text(STAND_IN)
    (host.config / "bin/dlockctl").chmod(0o755)
    (host.config / "script").write_text(script)
    (host.config / "typed").write_text("")
    return host.type(f"cat script | PATH=$PWD/bin:$PATH {shell}")


def typed(host: Host) -> list[list[str]]:
    return [call.split("\0") for call in (host.config / "typed").read_text().split("\0\0")[:-1]]


@needs_root
def test_a_job_that_no_other_host_has_stays_on_its_host() -> None:
    with Site(3) as site:
        web1, web2, new = site.hosts
        for host in web1, web2:
            host.add()
            done(host, 'dlockctl job add "upgrade-$(hostname)" @daily -- false')
        deploy([web1, web2], "shop", "bill: @daily true\n")
        deploy([web1], "shop", "added: @daily echo a\nbill: @daily true\nlater: @daily echo b\n")
        deploy([web1], "local", "a: @daily echo 1\nb: @daily echo 2\n")
        exported = done(web1, "mount -t tmpfs none /etc/default && echo A=1 | tee /etc/default/dlock-job-upgrade-web1 "
                              ">/etc/default/dlock-job-local::a && dlockctl job export 2>/dev/null")

        status, _, error = apply(new, exported)
        assert status == 0 and jobs_on(new) == ["backup", "shop::added", "shop::bill", "shop::later"], error
        assert "the job upgrade-web1 is skipped, because only web1 has it" in error and error.count("--share local\n") == 1, error
        assert [each["host"] for each in site.job("upgrade-web1")["hosts"]] == ["web1"]

        assert apply(new, web1.job("export", "--share", "local")[1])[0] == 0
        assert "local::b" in jobs_on(new) and "upgrade-web1" not in jobs_on(new)
        assert web1.job("export", "--share", "lokal")[:2] == (2, "")


@needs_root
def test_an_export_gives_a_reinstalled_host_its_own_jobs_back() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        host.add()
        deploy([host], "local", "a: @daily true\n")
        exported = host.job("export")[1]
        assert exported.count("only web1\n") == 2, exported
        for file in host.units.glob("dlock-*"):
            file.unlink()
        assert apply(host, exported)[0] == 0 and jobs_on(host) == ["backup", "local::a"]


@needs_root
def test_an_export_without_the_cluster_neither_spreads_nor_removes_a_job() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        assert all(apply(host, "backup: @daily root true\n")[0] == 0 for host in site.hosts)
        deploy(site.hosts, "shop", "bill: @daily echo bill\n")
        done(web1, "dlockctl job add upgrade-web1 @daily -- false")
        status, exported, error = web1.job("export", "--server", "/nonexistent", "--timeout", "100ms")
        assert status == 0 and "without the cluster" in error, error
        # These jobs were set up with DLOCK_SERVER.
        assert apply(web2, exported.replace(f" --server {web1.node.address}", ""), "--remove")[:2] == (0, "")
        assert jobs_on(web2) == ["backup", "shop::bill"]
        assert web1.ctl("export", "--server", "/nonexistent", "--timeout", "100ms")[:2] == (4, "")


@needs_root
def test_a_misplaced_line_only_is_refused() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        for text, options, problem in (("only a b\n", (), "expected one host"), ("only a\nx: @daily true\n", ("--user", "root"), "only an export"),
                                       ("table t\nonly a\nt::x: @daily root true\n", (), "a whole table or none")):
            status, _, error = apply(host, text, *options)
            assert status == 2 and problem in error and not host.files(), error


@needs_root
def test_names_and_commands_stay_text_in_the_script() -> None:
    with Site(2) as site:
        old, new = site.hosts
        check = f"{NASTY} 100%\nEND\n\t}}\n"
        add_service(old, "a\\x2db", "--check", check, "--grace", "35min", "--ttl", "4500ms", "--prefer")
        add_alarm(old, "mail", "alarm-mail", "ann@example.org $(touch${IFS}planted)\n")
        (old.config / "alarm.d/x\ntouch planted\n").touch()
        name = shlex.quote(NASTY)
        lines = f"KEY=a'b $(touch planted)\n{name}: @daily --exact-name : {NASTY}\u202e\nbytes: @daily : ".encode() + bytes(range(0x7e, 0x100)) + b"\x01\n"
        deploy([old], "shop", lines)
        script = export(old, "--share", "shop")
        assert json.loads(export(old, "--share", "shop", "--json"))["script"] == script

        for shell in "sh", "bash":
            status, said = run_script(new, script, shell)
            assert status == 0 and "All steps are done" in said, said
            assert typed(new) == [["service", "add", "a\\x2db", "--check", check, "--grace", "2100s", "--ttl", "4500ms"],
                                  ["alarm", "add", "mail", "--", "ann@example.org", "$(touch${IFS}planted)"]]
            done(old, "dlockctl job export >../old.jobs")
            done(new, "dlockctl job export | cmp - ../old.jobs")
            assert not (new.config / "planted").exists() and (new.config / "stolen").read_text() == ""


@needs_root
def test_the_script_stops_at_a_failure_and_can_be_repeated() -> None:
    with Site(2) as site, Site(1) as other_site:
        old, new = site.hosts
        add_service(old, "app")
        old.add()
        script = export(old, "--share", "*")

        (stranger,) = other_site.hosts
        status, said = run_script(stranger, script)
        assert status == 1 and "must join first" in said and not typed(stranger) and not stranger.files(), said
        for end in script.index("begin 'the jobs'"), script.rindex("set_up"):
            run_script(new, script[:end])
            assert not typed(new) and not new.files()

        (new.config / "fails").touch()
        status, said = run_script(new, script)
        assert status == 7 and "Stopped at the service app." in said and not new.files(), said
        (new.config / "fails").unlink()
        assert "backup: added" in run_script(new, script)[1]
        status, said = run_script(new, script)
        assert status == 0 and "backup" not in said, said


@needs_root
def test_the_export_names_what_it_cannot_carry() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        add_service(host, "app", "--prefer")
        add_service(host, "former", is_enabled=False)
        enable(host, "dlock-hold-boot@own.service")
        (host.units / "app.service").touch()
        (host.units / "dlock-hold@app.service.d/options.conf").touch()
        add_alarm(host, "webhook", "alarm-webhook", "https://example.org/SECRET\njson\n")
        host.add("--user", "daemon")
        for name, command in ("upgrade", "true"), ("lines", "echo a\necho b"):
            assert host.job("add", name, "@daily", command)[0] == 0

        status, script, error = host.ctl("export", "--share", "backup")
        comments = "".join(line for line in script.splitlines(True) if line.startswith("#"))
        assert status == 1 and "SECRET" not in script + error, error
        for note in ("--prefer of the service app", "former is left out: it is disabled", "own is left out: it was set up by hand",
                     "/app.service stays behind", "/options.conf stays behind", "dlockctl alarm add webhook", "say is left out",
                     "the user daemon", "the job upgrade stays here", "dlock-job-lines.service is left out"):
            assert note in error and note in comments, (note, error)
        assert all(word in comments for word in ("packages", "users", "units", "/etc/fstab", "configuration", "/etc/default"))
        whole = json.loads(host.ctl("export", "--share", "backup", "--json")[1])
        assert (whole["services"], whole["jobs"], whole["alarms"]) == (["app"], ["backup"], []), whole
        assert [f"dlockctl: {note}" for note in whole["notes"]] == error.splitlines()


@needs_root
def test_a_host_that_has_missed_a_deploy_exports_no_script() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        deploy(site.hosts, "shop", "bill: @daily echo old\n")
        deploy([web1], "shop", "bill: @daily echo new\n")
        status, script, error = web2.ctl("export")
        assert (status, script) == (1, "") and "would roll a table back" in error, error
        assert "echo new" in export(web1)


@needs_root
def test_old_values_reach_no_host_by_an_export() -> None:
    table = "DB={}\nbill: @daily echo $DB\n"
    with Site(3) as site:
        web1, web2, new = site.hosts
        deploy([web1, web2], "shop", table.format("old"))
        script = export(web1)
        deploy([web1], "shop", table.format("new"))
        assert web2.ctl("export")[:2] == (1, "")

        status, said = run_script(new, script)
        assert status == 1 and "Export again" in said and jobs_on(new) == [], said
        for _ in range(2):
            assert run_script(new, export(web1))[0] == 0 and jobs_on(new) == ["shop::bill"]


def as_nobody(host: Host, directory: pathlib.Path, *words: str) -> subprocess.CompletedProcess:
    """That user may not get into the directory of the build."""
    program = directory / "dlockctl"
    program.write_bytes(DLOCKCTL.read_bytes())
    program.chmod(0o755)
    place = host.days.host(**host.place())
    return subprocess.run([*place["program"][:-1], "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", program, "--client", "c", *words],
                          env=place["environment"], capture_output=True, text=True, timeout=PATIENCE, check=False)


@needs_root
def test_service_status_shows_the_options_and_only_root_the_check() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        add_service(host, "app", "--check", "login SECRET", "--check-standbys", "--ttl", "30s", "--prefer")
        add_service(host, "plain")
        (host.units / "dlock-address@app.service.d").mkdir()
        (host.units / "dlock-address@app.service.d/dlock.conf").write_text(f'{HEAD}[Service]\nEnvironment="ADDRESS=192.0.2.7 2001:db8::7"\n')
        line = "app was added on this host with: --address 192.0.2.7 --address 2001:db8::7 --check {} --check-standbys --ttl 30s --prefer\n"
        options = {"has_check": True, "check_standbys": True, "grace_ms": None, "addresses": ["192.0.2.7", "2001:db8::7"], "ttl_ms": 30000, "prefer": True}

        assert service(host, "status", "app").endswith(line.format("'login SECRET'"))
        assert service(host, "status", "plain").endswith("plain was added on this host without options.\n")
        assert json.loads(service(host, "status", "app", "--json"))["services"][0]["options"] == options | {"check": "login SECRET"}

        seen = as_nobody(host, site.directory, "service", "status")
        assert line.format("(only root can see it)") in seen.stdout, seen
        seen = as_nobody(host, site.directory, "--json", "service", "status")
        assert json.loads(seen.stdout)["services"][0]["options"] == options | {"check": None}, seen
        seen = as_nobody(host, site.directory, "export")
        assert (seen.returncode, seen.stdout) == (2, "") and "only root" in seen.stderr, seen
