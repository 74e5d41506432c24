"""L33, L34: two users have the same name for their work."""
import json
import shutil

from days import NIGHTLY
from job_hosts import Host, Site
from kinds import needs_root
from nodes import BUILD, DLOCKCTL

AT, EVERY = f"--at '{NIGHTLY}'", "--every 1d"


def type_as(host: Host, uid: int, words: str) -> tuple[int, str]:
    """The user may be unable to read the build directory, so it gets copies."""
    if not (host.config / "dlockctl").exists():
        shutil.copy(DLOCKCTL, host.config)
        shutil.copy(BUILD / "tests/wall_clock.so", host.config)
    return host.type(f"LD_PRELOAD={host.config}/wall_clock.so setpriv --reuid={uid} --regid={uid} --clear-groups "
                     f"{host.config}/dlockctl {words}")


def run_as(host: Host, uid: int, option: str, name: str = "backup") -> tuple[int, str]:
    result = type_as(host, uid, f"run {option} {name} -- echo ran")
    host.days.wait_until_equal()
    return result


def give_users(site: Site, *tables: dict[str, int]) -> None:
    """Each host's node gets a passwd of its own, from its next start on."""
    for host, users in zip(site.hosts, tables, strict=True):
        file = host.config / "passwd"
        file.write_text("".join(f"{name}:x:{uid}:{uid}::/:/bin/sh\n" for name, uid in ({"root": 0} | users).items()))
        host.node.prefix += ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', str(file)]


def sentences(site: Site) -> list[str]:
    listed = json.loads(site.ctl("--json", "status", "--problems")[1])["problems"]
    return [each["text"].partition(":")[0] for each in listed if each["kind"] == "job-other-user"]


@needs_root
def test_no_other_user_takes_the_turn_of_a_job_of_root() -> None:
    lines = {"at": AT, "every": EVERY, "once-for": "--once-for v1", "until": f"{EVERY} --until-success"}
    with Site(1) as site:
        (host,) = site.hosts
        host.add()
        for name, option in lines.items():
            assert run_as(host, 0, option, name) == (0, "ran\n")
        lines |= {"backup": AT}

        for when in ("01-01 12:05", "01-02 12:00"):
            site.go_to(when)
            for name in lines:
                for option in (*lines.values(), "--once-for v2", "--once-per 1s"):
                    status, said = run_as(host, 33, option, name)
                    assert status == 125 and "belongs to another user" in said and "ran\n" not in said, (name, option, said)
                status, said = type_as(host, 33, f"--client www lock --once-per 1s {name}")
                assert status != 0 and "belongs to another user" in said, said
        for name, option in (lines | {"once-for": "--once-for v2"}).items():
            assert run_as(host, 0, option, name) == (0, "ran\n"), name
        assert type_as(host, 33, "run backup -- echo ran") == (0, "ran\n"), "the lock itself stays open to all"


@needs_root
def test_a_period_of_another_user_does_not_stop_the_first_run_of_root_in_silence() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        for name, option in (("every", EVERY), ("until", f"{EVERY} --until-success"), ("at", AT)):
            assert type_as(host, 33, f"--client www lock --once-per 1d {name}")[0] == 0
            assert type_as(host, 33, f"--client www unlock {name}")[0] == 0
            status, said = run_as(host, 0, option, name)
            assert status == 125 and "another user has used up this turn" in said, (name, status, said)
            assert host.follow(said, "root's")[0] == 0
            assert run_as(host, 0, option, name) == (0, "ran\n"), name


@needs_root
def test_a_name_passes_to_another_user_after_its_removal() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        for name, option in (("at", AT), ("every", EVERY)):
            assert run_as(host, 33, option, name) == (0, "ran\n")
            status, said = run_as(host, 0, option, name)
            assert status == 125 and "another user has used up this turn" in said, said
            assert host.follow(said, "root's")[0] == 0
            assert run_as(host, 0, option, name)[0] == 0

        assert host.job("remove", "at")[0] == host.job("remove", "every")[0] == 0
        for when in ("01-02 02:30", "01-03 02:30"):
            site.go_to(when)
            assert run_as(host, 33, AT, "at") == run_as(host, 33, EVERY, "every") == (0, "ran\n")
            assert site.problems() == []


@needs_root
def test_no_advice_about_the_user_lets_a_finished_migration_run_again() -> None:
    once = "--once-for 'v 1'"
    with Site(1) as site:
        (host,) = site.hosts
        assert run_as(host, 0, once, "migrate") == (0, "ran\n")
        status, said = run_as(host, 33, once, "migrate")
        assert status == 125 and "is done for 'v 1'" in said, said
        advice = said.partition("let root type: ")[2]
        assert host.type(f"export PATH={host.config}:$PATH:/usr/sbin LD_PRELOAD={host.config}/wall_clock.so; {advice}")[0] == 0, said
        status, said = run_as(host, 33, once, "migrate")
        assert status == 0 and "ran\n" not in said, said
        assert run_as(host, 33, "--once-for v2", "migrate") == (0, "ran\n")

        status, said = run_as(host, 0, "--once-for v2", "migrate")
        assert status == 125 and "has done the job for v2" in said and "remove" not in said, said
        assert host.follow(host.job("remove", "migrate")[1], "the job's user")[0] == 0
        status, said = run_as(host, 0, "--once-for v2", "migrate")
        assert status == 0 and "ran\n" not in said, said


@needs_root
def test_users_of_two_hosts_are_told_apart_by_their_names() -> None:
    with Site(2) as site:
        web1, web2 = site.hosts
        give_users(site, {"shop": 1500, "eve": 1600}, {"shop": 1600, "eve": 1500})
        for day, (host, uid, found) in enumerate([
            (web1, 1500, []),
            (web2, 1600, []),
            (web2, 1500, ["backup is a job of shop, but eve ran it on web2"]),
            (web2, 1600, []),
            (web1, 1700, ["backup is a job of shop, but uid"]),
        ], 2):
            site.go_to(f"01-{day:02} 02:30")
            assert run_as(host, uid, AT) == (0, "ran\n")
            assert sentences(site) == found, (day, sentences(site))
            message = site.message()
            assert message.startswith(found[0]) if found else ("Over: " in message) == (day == 5), (day, message)


@needs_root
def test_a_stranger_is_found_before_the_first_run_of_an_added_job() -> None:
    with Site(1) as site:
        (host,) = site.hosts
        host.add("--user=www-data")
        site.go_to("01-02 02:30")
        assert run_as(host, 65534, AT) == (0, "ran\n")
        assert sentences(site) == ["backup is a job of www-data, but nobody ran it on web1"]
        site.go_to("01-03 02:30")
        assert run_as(host, 33, AT) == (0, "ran\n") and site.problems() == []
