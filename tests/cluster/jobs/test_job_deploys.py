"""Random deploys of two named tables to three hosts, with rollbacks, absent hosts, races, pauses and killed commands.
A third application moves between a plain file and a table, and each seed restores a backup once.

Each job prints the name of its work, and all are due once in an hour. The model knows only the promises of dlock-jobs(7).
"""
import copy
import dataclasses
import pathlib
import random
from collections.abc import Iterable

from job_hosts import Host, Site
from job_tables import begin_deploy, deploy, deployed, jobs_of, kill_deploy, problems_of, restore_site, work_of
from kinds import needs_root, takes_long
from nodes import PATIENCE
from rescues import backup

File = dict[str, str]  # the work of each name


def text_of(file: File) -> str:
    return "".join(f"{name}: @hourly root echo {work}\n" for name, work in file.items())


@dataclasses.dataclass
class Table:
    name: str
    files: list[File] = dataclasses.field(default_factory=list)
    last: File | None = None  # None: a killed command has left it open
    on_hosts: dict[Host, File] = dataclasses.field(default_factory=dict)  # a host is missing after a kill
    pause: tuple[str, str] | None = None  # a name, and its work at that time
    paused_work: str | None = None  # None once an edit has separated that work from its pause


class Deploys:
    def __init__(self, site: Site, seed: int) -> None:
        self.site, self.dice, self.story = site, random.Random(seed), [f"seed {seed}"]
        self.tables = [Table("shop"), Table("blog")]
        self.hour, self.done = 12, list[str]()
        self.wiki_table: str | None = None

    def listed(self, table: Table) -> dict[str, bool]:
        self.site.wait_until_equal()
        return {name.split("::")[1]: paused for name, paused in jobs_of(self.site.hosts[0]).items() if name.startswith(table.name)}

    def choose_file(self, table: Table) -> File:
        if not table.files or self.dice.random() < 0.5:
            count = self.dice.randint(1, 3)
            works = [f"{table.name}-{number}" for number in self.dice.sample(range(4), count)]
            table.files.append(dict(zip(self.dice.sample("abcd", count), works, strict=True)))
            return table.files[-1]
        return self.dice.choice(table.files)

    def note(self, action: str, table: Table, host: Host, file: File) -> None:
        self.story.append(f"{action} {table.name} on {host.units.name}: {file}")
        if table.paused_work not in file.values():
            table.paused_work = None

    def apply(self, table: Table, host: Host, file: File) -> None:
        self.note("apply", table, host, file)
        deployed(host, text_of(file), table=table.name)
        table.last = table.on_hosts[host] = file

    def deploy(self, table: Table) -> None:
        file = self.choose_file(table)
        for host in self.dice.sample(self.site.hosts, self.dice.randint(1, 3)):
            self.apply(table, host, file)

    def kill(self, table: Table) -> None:
        host, file, writes = self.dice.choice(self.site.hosts), self.choose_file(table), self.dice.randrange(8, 32)
        self.note(f"kill after {writes} writes", table, host, file)
        kill_deploy(host, text_of(file), writes, table.name)
        table.last = None
        table.on_hosts.pop(host, None)

    def race(self, table: Table) -> None:
        files = {host: self.choose_file(table) for host in self.dice.sample(self.site.hosts, 2)}
        for host, file in files.items():
            self.note("race", table, host, file)
        for process in [begin_deploy(host, text_of(file), table.name) for host, file in files.items()]:
            said = process.communicate(timeout=PATIENCE)[0]
            assert process.returncode == 0, said
        assert self.listed(table).keys() in [file.keys() for file in files.values()]
        table.on_hosts |= files
        table.last = None

    def withdraw(self, table: Table) -> None:
        host = self.dice.choice(self.site.hosts)
        self.story.append(f"withdraw {table.name} on {host.units.name}")
        deployed(host, "", table=table.name)
        table.on_hosts[host] = {}
        if table.last not in table.on_hosts.values():
            table.last = None

    def pause(self, table: Table) -> None:
        if table.last and not table.pause:
            table.pause = name, table.paused_work = self.dice.choice(list(table.last.items()))
            self.story.append(f"pause {table.name}::{name}")
            assert self.site.hosts[0].job("pause", f"{table.name}::{name}")[0] == 0

    def choose_wiki_file(self) -> str:
        """The releases have different commands, and do the same work."""
        return f"index: @hourly root echo wiki; : release {self.dice.randrange(2)}"

    def move_wiki(self) -> None:
        """The person forgets the old job, follows the refusal, and may leave that job on some hosts."""
        old_table, self.wiki_table = self.wiki_table, None if self.wiki_table else "wiki"
        old, new = ("wiki::index", "index") if old_table else ("index", "wiki::index")
        text, hosts = self.choose_wiki_file(), self.dice.sample(self.site.hosts, 3)
        self.story.append(f"move {old} to {new}, first on {hosts[0].units.name}: {text}")
        status, _, error = deploy(hosts[0], text, table=self.wiki_table)
        if status == 0:
            assert jobs_of(hosts[0])[new], f"both {old} and {new} run"
            assert hosts[0].job("pause", old)[0] == 0
        else:
            assert hosts[0].follow(error, "First")[0] == 0, error
        for host in hosts:
            deployed(host, text, table=self.wiki_table)
        assert hosts[0].job("resume", new)[0] == 0
        for host in hosts[:self.dice.choice([1, 3, 3])]:
            deployed(host, "", table=old_table)

    def restore(self, file: pathlib.Path, saved: list[Table]) -> None:
        """The runs and pauses since the backup are lost. The person then applies each table again."""
        self.fire(self.site.hosts)
        self.story.append("restore")
        restore_site(self.site, file)
        self.done = []
        for table, old in zip(self.tables, saved, strict=True):
            table.pause, table.paused_work = old.pause, old.paused_work
        self.fire(self.site.hosts)
        problems = problems_of(self.site.hosts[0])
        for table, old in zip(self.tables, saved, strict=True):
            listed = self.listed(table)
            for host, has in table.on_hosts.items():
                for name in (name for name, work in (old.last or {}).items() if has.get(name, work) != work and not listed[name]):
                    assert any(f"{table.name}::{name} was changed" in text and host.units.name in text for text in problems), problems
            self.apply_everywhere(table, table.last or self.choose_file(table))

    def apply_everywhere(self, table: Table, file: File) -> None:
        for host in self.dice.sample(self.site.hosts, 3):
            self.apply(table, host, file)
        self.check(table)

    def fire(self, hosts: list[Host]) -> list[str]:
        self.story.append(f"fire {[host.units.name for host in hosts]} at {self.hour}")
        work = work_of(*hosts)
        self.done += work
        assert len(self.done) == len(set(self.done)), f"some work has run twice: {self.done}"
        assert not any(table.paused_work in work for table in self.tables), f"paused work has run: {work}"
        return work

    def check(self, table: Table) -> None:
        """It also checks the table that the last step was not about."""
        listed = self.listed(table)
        assert listed.get(table.pause[0], True) if table.pause else not any(listed.values()), listed
        if table.last:
            assert listed.keys() == table.last.keys()
            problems = problems_of(self.site.hosts[0])
            for host, file in table.on_hosts.items():
                for name in file.keys() - table.last.keys():
                    assert any(f"{table.name}::{name} was deleted" in text and host.units.name in text for text in problems), problems

    def pass_hour(self, present: list[Host]) -> None:
        self.fire(self.site.hosts)
        self.hour, self.done = self.hour + 1, []
        self.site.go_to(f"01-{1 + self.hour // 24:02} {self.hour % 24:02}:01")
        work = self.fire(present)
        assert "wiki" in work, work
        for table in (table for table in self.tables if table.last):
            listed, done = self.listed(table), {each for each in work if each.startswith(table.name)}
            wanted = {each for name, each in table.last.items() if not listed[name]}
            assert done == wanted if any(table.on_hosts.get(host) == table.last for host in present) else done <= wanted, work

    def play(self, hours: int) -> None:
        for table in self.tables:
            self.deploy(table)
        text, hour_of_restore = self.choose_wiki_file(), self.dice.randrange(hours)
        for host in self.site.hosts:
            deployed(host, text, table=None)
        for hour in range(hours):
            self.move_wiki()
            saved = backup(self.site, f"backup-{hour}"), [copy.copy(table) for table in self.tables]
            for action in self.dice.choices([self.deploy, self.kill, self.race, self.withdraw, self.pause], [5, 3, 1, 1, 2], k=4):
                action(self.dice.choice(self.tables))
                for table in self.tables:
                    self.check(table)
            if hour == hour_of_restore:
                self.restore(*saved)
            self.pass_hour(self.dice.sample(self.site.hosts, self.dice.randint(1, 3)))
        for table in self.tables:
            self.apply_everywhere(table, self.choose_file(table))
        for host in self.site.hosts:
            deployed(host, "", table=None if self.wiki_table else "wiki")
        self.pass_hour(self.site.hosts)
        assert problems_of(self.site.hosts[0]) == [] and len({tuple(host.files()) for host in self.site.hosts}) == 1


def play(seeds: Iterable[int], hours: int) -> None:
    for seed in seeds:
        with Site(3) as site:
            deploys = Deploys(site, seed)
            try:
                deploys.play(hours)
            except AssertionError:
                print("\n".join(deploys.story))
                raise


@needs_root
def test_random_deploys_keep_the_promises_of_a_table() -> None:
    play([0], hours=3)


@takes_long
def test_many_seeds_of_deploys_keep_the_promises_of_a_table() -> None:
    play(range(1, 21), hours=6)
