"""A file that dlock has written is not empty or absent just because it cannot be read (L29, L30).

tests/system/job/test_variables.py has the real systemd.
"""
import contextlib
import pathlib
import shutil
from collections.abc import Iterator

from days import Days
from job_hosts import ENTER, Host, Site
from job_tables import deploy, deployed, jobs_of
from kinds import needs_root
from nodes import Cluster

TIDY = 'CACHE=/srv/cache\ntidy: @hourly root printenv CACHE || echo none\n'


@contextlib.contextmanager
def unreadable(file: pathlib.Path, target: str = "/proc/self/mem") -> Iterator[None]:
    """By default, the file opens, and its first read gives EIO. A link to the file itself does not even open."""
    kept = file.rename(file.with_name("kept"))
    file.symlink_to(target)
    yield
    kept.replace(file)


@needs_root
def test_no_export_or_removal_overlooks_an_unreadable_job() -> None:
    with Days() as days:
        host = Host(days)
        for table in None, "shop":
            deployed(host, TIDY, table=table)
            for name in (host.path(name).name for name in host.files() if not name.endswith(".timer")):
                for target in "/proc/self/mem", name:
                    with unreadable(host.units / name, target):
                        removal = [deploy(host, "", table=table)] if name.endswith(".service") else []
                        for status, out, error in host.job("export"), *removal:
                            what = "the command of" if ",command" in name else f"/etc/systemd/system/{name}"
                            assert (status, out) == (2, "") and f"cannot read {what}" in error, error
            (job,) = jobs_of(host)
            with unreadable(host.units / f"dlock-job-{job}.service"):
                assert host.ctl("jobs", job)[0] == 0 and host.job("remove", job)[0] == 0 and not host.files()
            (host.units / f"dlock-job-{job}.service").unlink()


@needs_root
def test_an_export_does_not_drop_variables_whose_file_is_gone() -> None:
    with Days() as days:
        host = Host(days)
        for table in None, "shop":
            deployed(host, TIDY, table=table)
            next(host.units.glob("*.env*")).unlink()
            status, out, error = host.job("export")
            assert (status, out) == (2, "") and "apply its file again" in error, error
            deployed(host, TIDY, table=table)
            assert "/srv/cache" in host.job("export")[1]
            deployed(host, "", table=table)


@needs_root
def test_a_damaged_file_blocks_neither_its_repair_nor_another_table() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, TIDY)
        next(host.units.glob("*.env*")).write_bytes(bytes(60))
        with unreadable(host.units / "dlock-job-shop::tidy.service"):
            deployed(host, "post: @daily root true", table="blog")
        assert "shop::tidy: changed" in deployed(host, TIDY) and "/srv/cache" in host.job("export")[1]
        next(host.units.glob("*.env*")).write_bytes(bytes(60))
        assert "shop::tidy: removed" in deployed(host, "")


def start(host: Host, job: str, variables: str = "", prepare: str = "true") -> tuple[int, str]:
    """As systemd does it."""
    return host.type(f"{prepare} && exec env DLOCK_JOB_UNIT=1 SYSTEMD_EXEC_PID=$$ {variables} {host.start_line(job)}")


@needs_root
def test_a_start_without_its_variables_leaves_the_due_time_open() -> None:
    with Days() as days:
        host = Host(days)
        passed, credential = f"CREDENTIALS_DIRECTORY={host.config}", host.config / "dlock-variables"
        deployed(host, TIDY)
        deployed(host, "KEY=value\nplain: @hourly root true", table=None)
        days.go_to("01-01 13:00")

        def assert_refused(job: str, variables: str = "") -> None:
            status, said = start(host, job, variables)
            assert status == 243 and "does not run without its variables" in said and not days.job(job)["runs"], said

        assert_refused("shop::tidy")
        (host.config / "dlock-overrides").write_text("none")
        assert_refused("shop::tidy", passed)
        shutil.copy(next(host.units.glob("*.env-*")), credential)
        for file in credential, host.config / "dlock-overrides":
            with unreadable(file):
                assert_refused("shop::tidy", passed)
        with unreadable(host.units / "dlock-job-plain.env", "dlock-job-plain.env"):
            assert_refused("plain")
        assert start(host, "shop::tidy", passed) == (0, "/srv/cache\n")


@needs_root
def test_a_dangling_link_in_etc_default_keeps_a_job_from_running() -> None:
    with Days() as days:
        host = Host(days)
        deployed(host, "plain: @hourly root echo ran", table=None)
        days.go_to("01-01 13:00")
        link = "mount -t tmpfs none /etc/default && ln -s secrets /etc/default/dlock-job-plain"
        status, said = start(host, "plain", prepare=link)
        assert status == 243 and "/etc/default/dlock-job-plain is a link to a file that does not exist" in said, said
        assert start(host, "plain", prepare=f"{link} && touch /etc/default/secrets && dlockctl job copy-variables dlock-job-plain.service") == (0, "ran\n")


@needs_root
def test_an_alarm_without_its_addresses_does_not_count_as_sent() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        site.write_alarm("say", 'echo "to $(cat)"')
        file = host.config / "alarm-to/say"
        file.parent.mkdir()
        file.write_text("ann\n")
        host.ctl("run", "--every=1d", "backup", "false")
        with unreadable(file, file.name):
            status, out, error = host.ctl("jobs", "--alarm")
            assert (status, out) == (1, "") and "cannot read" in error and "alarm-failed" in site.problems(), error
        with unreadable(file):
            status, out, _ = host.ctl("alarm", "test")
            assert status == 1 and "Input/output error" in out, out
        assert site.message() == "to ann\n"


@needs_root
def test_an_alarm_takes_its_files_as_an_editor_of_windows_saves_them() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        site.write_alarm("say", "od -An -c | tr -d ' '")
        file = host.config / "alarm-to/say"
        file.parent.mkdir()
        host.ctl("run", "--every=1d", "backup", "false")
        file.write_text("ann\r\n", encoding="utf-16")
        status, out, error = host.ctl("jobs", "--alarm")
        assert (status, out) == (1, "") and f"{file}: a zero byte, as in a file saved as UTF-16" in error, error
        file.write_text("ann\r\n", encoding="utf-8-sig")
        assert site.message() == "ann\\n\n"

        url = host.config / "url"
        url.write_text(" http://127.0.0.1:1/key \r\n", encoding="utf-16")
        status, said = host.type("dlockctl alarm add webhook <url")
        assert status == 2 and "UTF-16" in said, said
        url.write_text(" http://127.0.0.1:1/key \r\n", encoding="utf-8-sig")
        assert host.type("dlockctl alarm add --print webhook <url")[0] == 0


@needs_root
def test_a_node_takes_no_other_key_if_its_credential_does_not_arrive() -> None:
    with Cluster(followers=1) as cluster:
        other, node = cluster.nodes
        node.stop()
        identity, key = (node.data / "node.id").read_text(), node.data / "node.key"
        key.rename(cluster.directory / "dlock.key")
        drop_in = cluster.directory / "units/dlock-follower@.service.d/key.conf"
        drop_in.parent.mkdir(parents=True)
        drop_in.write_text("[Service]\nLoadCredentialEncrypted=dlock.key\n")
        node.prefix = ["unshare", "--mount", "sh", "-c", ENTER, drop_in.parents[1]]
        node.environment["INVOCATION_ID"] = "1"

        assert "has not passed the credential dlock.key" in node.refusal() and not key.exists()
        shutil.copy(other.data / "node.key", key)
        assert "has not passed the credential dlock.key" in node.refusal()
        node.environment["CREDENTIALS_DIRECTORY"] = str(cluster.directory)
        assert (node.bring_up().data / "node.id").read_text() == identity
