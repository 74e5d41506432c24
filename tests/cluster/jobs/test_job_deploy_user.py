"""The author of a table cannot reach root or other tables (ADD-ONS.md L28, L59)."""
import fcntl
import signal
import string
from pathlib import Path

from days import NIGHTLY, Days
from job_hosts import Host
from job_tables import begin_deploy, deploy, deployed
from kinds import needs_root
from nodes import PATIENCE, wait_until


@needs_root
def test_a_deploy_user_gets_no_name_that_a_shell_would_interpret() -> None:
    refused = sorted(set(string.punctuation + " ") - set("_./:@%+,-"))
    with Days() as days:
        host = Host(days)

        def apply(caller: str, letters: list[str]) -> tuple[int, str]:
            (host.config / "jobs").write_text("".join(f"'a'\\{letter}b: @daily true\n" for letter in letters))
            return host.type(f"SUDO_USER={caller} dlockctl job apply --table shop --user daemon --print - <jobs")

        status, said = apply("daemon", refused)
        assert status == 2 and said.count("through sudo, a name") == len(refused), said
        assert apply("daemon", list("_./:@%+,-é"))[0] == 0
        assert apply("root", refused)[0] == 0


@needs_root
def test_the_comparison_with_a_plain_job_reveals_no_private_directory() -> None:
    with Days() as days:
        host, private = Host(days), days.directory / "private"
        private.mkdir(0o700)
        (private / "here").mkdir()
        host.add("--user", "daemon", command=("/usr/bin/sleep", "1"))
        for name in "here", "lacking":
            detour = f"{private}/{name}{'/..' * len(private.parts)}/usr/bin"
            status, _, error = deploy(host, f"PATH={detour}:/usr/bin\na: {NIGHTLY} sleep 1", "--user", "daemon")
            assert status == 2 and "both would run" in error, (name, error)

        days.directory.chmod(0o755)
        (days.directory / "sleep").symlink_to("/bin/true")
        deployed(host, f"PATH={days.directory}\na: {NIGHTLY} sleep 1", "--user", "daemon")


@needs_root
def test_a_user_who_stalls_the_check_of_its_program_blocks_no_other_deploy() -> None:
    with Days() as days:
        host, program = Host(days), days.directory / "program"
        days.directory.chmod(0o755)
        program.touch()
        program.chmod(0o755)
        with program.open() as file:
            # With a lease, the owner of a file lets each open(2) wait. The usual signal would end this test.
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            export = f"table blog\nblog::a: @daily root true\ntable shop\nshop::a: @daily daemon {program}"
            with begin_deploy(host, export, table="") as process:
                wait_until(lambda: fcntl.fcntl(file, fcntl.F_GETLEASE) != fcntl.F_WRLCK, "the check to open the program")
                locks = list(Path(f"/proc/{process.pid}/root/run").glob("*.lock"))
                fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)
                said = process.communicate(timeout=PATIENCE)[0]
        assert not locks and "shop::a: added" in said, (locks, said)


@needs_root
def test_a_unit_has_no_noncharacter_for_which_systemd_would_refuse_it() -> None:
    codes = [*range(0xFDD0, 0xFDF0), *(plane << 16 | low for plane in range(17) for low in (0xFFFE, 0xFFFF))]
    with Days() as days:
        host = Host(days)
        host.add(command=("echo", "é", *map(chr, codes)))
        assert [letter for letter in host.read("dlock-job-backup,command") if not letter.isascii()] == ["é"]
        assert set(map(chr, codes)) <= set(host.job("export")[1])
