"""Only root can read the command of a job (L38). tests/system/job/test_private_command.py has the real systemd."""
import re

from days import Days
from job_hosts import Host
from job_tables import deployed
from kinds import needs_root
from nodes import DLOCKCTL

AS_NOBODY = "setpriv --reuid=65534 --regid=65534 --clear-groups"


def find_public_secrets(host: Host) -> list[str]:
    return [file.name for file in host.units.glob("dlock-*") if file.stat().st_mode & 0o044 and b"TOPSECRET" in file.read_bytes()]


def as_in_1_10(host: Host, job: str, words: str) -> str:
    """Puts the command back into the service, and returns its former text."""
    service = host.units / f"dlock-job-{job}.service"
    text = service.read_text()
    host.path(f"dlock-job-{job},command").unlink()
    old = re.sub("EnvironmentFile=.*,command-.*\nExecStart=-", "ExecStart=-:", text)
    service.write_text(old.replace("$$", "$").replace("$DLOCK_COMMAND", words))
    return text


@needs_root
def test_only_root_reads_a_command() -> None:
    with Days() as days:
        days.directory.chmod(0o755)
        host = Host(days)
        host.add(command=("echo", "TOPSECRET"))
        assert host.type(r"""dlockctl job add latin @daily -- echo "$(printf 'TOPSECRET\366')" >/dev/null 2>&1""")[0] == 0
        deployed(host, "plain: @daily root echo TOPSECRET 1", table=None)
        deployed(host, "tidy: @daily daemon echo TOPSECRET 2")
        assert not find_public_secrets(host)

        (host.config / "dlockctl").write_bytes(DLOCKCTL.read_bytes())
        (host.config / "dlockctl").chmod(0o755)
        for job in "backup", "plain", "shop::tidy":
            for options in "", "--json":
                assert "TOPSECRET" in host.type(f"dlockctl {options} jobs {job}")[1]
                status, said = host.type(f"{AS_NOBODY} ./dlockctl {options} jobs {job}")
                assert status == 0 and job in said and "TOPSECRET" not in said and "DLOCK_COMMAND" not in said, said
        assert host.type("dlockctl job export | grep -ac TOPSECRET") == (0, "4\n")


@needs_root
def test_a_lost_command_is_a_change_and_a_former_one_is_deleted() -> None:
    with Days() as days:
        host = Host(days)
        host.add()
        deployed(host, "tidy: @daily root echo old")
        deployed(host, "tidy: @daily root echo new")
        assert host.files().count("dlock-job-shop::tidy,command") == 1 and "new" in host.start_line("shop::tidy")
        for job in "backup", "shop::tidy":
            host.path(f"dlock-job-{job},command").unlink()
        assert "repeat its job add" in host.job("export")[2]
        assert "was changed" in host.add()[1] and "shop::tidy: changed" in deployed(host, "tidy: @daily root echo new")
        assert host.job("export")[0] == 0


@needs_root
def test_an_upgrade_writes_what_job_add_would_and_names_a_service_that_it_leaves() -> None:
    with Days() as days:
        host = Host(days)
        host.add("--server", f"{days.leader.address},/run/a$b", command=("/bin/echo", "TOPSECRET $1 50% \u00e4"))
        new = as_in_1_10(host, "backup", r'"/bin/echo" "TOPSECRET $1 50%% \xc3\xa4"')
        host.job("add", "edited", "@daily", "true")
        as_in_1_10(host, "edited", '"/bin/echo" "%H"')
        edited = host.read("dlock-job-edited.service")
        host.systemctl.write_text("#!/bin/sh\necho EnvironmentFiles=/run/dlock-variables/etc/default\n")

        for _ in range(2):
            status, _, error = host.job("upgrade")
            assert status == 1 and re.findall("read the command of (.*?),", error) == ["edited"], error
            assert host.read("dlock-job-backup.service") == new and host.read("dlock-job-edited.service") == edited
        assert not find_public_secrets(host) and "TOPSECRET $1 50% \u00e4" in host.ctl("jobs", "backup")[1]
