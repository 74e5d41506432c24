"""dlockctl reads and replaces the jobs that earlier releases have installed (tests/formats/installed)."""
import installed
from days import Days
from job_hosts import Host
from kinds import needs_root

UNITS = "/etc/systemd/system/"


def plant(host, sample):
    for path, file in sample.files.items():
        if file.mode is not None:
            planted = host.units / path.removeprefix(UNITS)
            planted.write_text(file.text)
            planted.chmod(file.mode)


def done(host, line):
    status, output = host.type(line)
    assert status == 0, (line, status, output)
    return output


def export(host):
    return done(host, "dlockctl job export 2>/dev/null")


def texts_of(host):
    return {name: host.read(name) for name in host.files()}


@needs_root
def test_a_job_of_each_release_is_exported_and_applied_like_one_of_today():
    for sample in installed.samples("add", "apply", "table"):
        with Days("Etc/UTC") as days:
            old, new = Host(days, "old"), Host(days, "new")
            plant(old, sample)
            done(new, installed.TYPED[sample.kind])
            assert ">/var/tmp/" in export(old) and export(old) == export(new), sample.version
            for host in old, new:
                done(host, "dlockctl job export | dlockctl job apply -")
            assert texts_of(old) == texts_of(new), sample.version


@needs_root
def test_the_command_that_installed_a_job_brings_it_up_to_date():
    for sample in installed.samples("add", "apply", "table"):
        with Days("Etc/UTC") as days:
            old, new = Host(days, "old"), Host(days, "new")
            plant(old, sample)
            for host in old, new:
                done(host, installed.TYPED[sample.kind])
            assert texts_of(old) == texts_of(new), sample.version


@needs_root
def test_an_upgrade_makes_the_command_of_each_release_private():
    for sample in installed.samples("add", "apply", "table"):
        with Days("Etc/UTC") as days:
            old, new = Host(days, "old"), Host(days, "new")
            plant(old, sample)
            exported = export(old)
            done(new, installed.TYPED[sample.kind])
            old.systemctl.write_text("#!/bin/sh\necho EnvironmentFiles=/run/dlock-variables/etc/default\n")
            assert done(old, "dlockctl job upgrade") == "" and export(old) == exported, sample.version
            (file,) = (file for file in old.units.iterdir() if ">/var/tmp/" in file.read_text())
            assert file.stat().st_mode & 0o777 == 0o600 and file.read_text() == new.read(file.name), sample.version
            assert f"\nEnvironmentFile={UNITS}{file.name}\n" in next(old.units.glob("*.service")).read_text()
