"""dlockctl reads and replaces the jobs that earlier releases have installed (tests/formats/installed)."""
import installed
from days import Days
from job_hosts import Host
from kinds import needs_root
from nodes import DLOCKCTL

UNITS = "/etc/systemd/system/"
KINDS = "add", "apply", "table", "with"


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


def as_from_package(days, file):
    """The dlockctl of the package has another path, and needs no option to find its node."""
    text = file.read_text().replace(str(DLOCKCTL), "/usr/bin/dlockctl").replace(f' --server "{days.leader.address}"', "")
    return installed.File(file.stat().st_mode & 0o777, text)


@needs_root
def test_the_newest_sample_of_each_kind_has_the_files_of_today():
    for kind in KINDS:
        with Days("Etc/UTC") as days:
            host = Host(days)
            done(host, installed.TYPED[kind])
            written = {UNITS + file.name: as_from_package(days, file) for file in host.units.glob("dlock-*")}
            newest = installed.samples(kind)[-1]
            assert written == {path: file for path, file in newest.files.items() if file.mode is not None}, f"{kind} needs a new sample"


@needs_root
def test_a_job_of_each_release_is_exported_and_applied_like_one_of_today():
    for sample in installed.samples(*KINDS):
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
    for sample in installed.samples(*KINDS):
        with Days("Etc/UTC") as days:
            old, new = Host(days, "old"), Host(days, "new")
            plant(old, sample)
            for host in old, new:
                done(host, installed.TYPED[sample.kind])
            assert texts_of(old) == texts_of(new), sample.version


@needs_root
def test_an_upgrade_makes_the_command_of_each_release_private():
    for sample in installed.samples(*KINDS):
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
