"""L80 to L82: which hosts mail root by default. tests/system/alarm/test_default_mail.py has systemd and exim4."""
import shutil

from alarm_hosts import SEND, Alarms, finish
from commands import tool
from kinds import needs_root
from nodes import DLOCKCTL, STEADY, Cluster
from runs import run


class Site(Alarms):
    """Hosts without programs. The shipped alarm-mail is a stand-in."""

    def __init__(self, cluster, count):
        super().__init__(cluster, *[SEND] * count)
        self.program, mailer = cluster.directory / "bin/dlockctl", cluster.directory / "libexec/dlock/alarm-mail"
        for directory in self.program.parent, mailer.parent.parent, mailer.parent:
            directory.mkdir()
            directory.chmod(0o755)
        shutil.copy(DLOCKCTL, self.program)
        for host in self.hosts:
            (host / "alarm.d/mail").rename(mailer)

    def install_sendmail(self, host):
        (self.hosts[host] / "sendmail").touch(0o700)

    def sent_by(self, *hosts):
        """These hosts look, one after the other. Returns the subjects, up to the name of a host."""
        for host in hosts:
            status, error = finish(self.start(host, dlockctl=self.program))
            assert status == 0, error
        return [subject.partition(" on ")[0] for subject, _ in self.take()]

    def run_job(self, name, command):
        run(self.cluster, "--every", "1d", name, command)

    def retire(self, name):
        assert tool(self.cluster, "job", "remove", name)[0] == 0


@needs_root
def test_by_default_one_host_with_sendmail_tells_each_problem():
    with Cluster(followers=0, settings=STEADY) as cluster:
        site = Site(cluster, 3)
        site.run_job("backup", "false")
        assert site.sent_by(0, 1, 2) == []
        site.install_sendmail(0)
        (site.hosts[0] / "no-default-alarm").touch()
        assert site.sent_by(0, 1, 2) == []
        site.install_sendmail(1)
        site.install_sendmail(2)
        assert site.sent_by(0, 1, 2, 1, 2) == ["backup failed"]
        site.retire("backup")
        assert site.sent_by(2, 1) == ["backup is no longer monitored"]


@needs_root
def test_the_default_tells_only_what_the_program_of_another_host_does_not():
    with Cluster(followers=0, settings=STEADY) as cluster:
        site, own, default = Site(cluster, 2), 0, 1
        site.write(own, "mail", SEND)
        site.install_sendmail(own)
        site.install_sendmail(default)
        for name in "backup", "import":
            site.run_job(name, "false")
            if name == "import":
                assert site.sent_by(default, default) == []
            assert site.sent_by(own) == [f"{name} failed"]
            assert site.sent_by(*[default] * 4) == []
            site.retire(name)
            assert site.sent_by(default, own, default) == [f"{name} is no longer monitored"]

        # The host with the program is dead. When it is back, its own readers learn of the problem too.
        site.run_job("report", "false")
        assert site.sent_by(default, default) == []
        assert site.sent_by(default) == site.sent_by(own, default) == ["report failed"]
        site.retire("report")
        assert site.sent_by(own) == site.sent_by(default) == ["report is no longer monitored"]
