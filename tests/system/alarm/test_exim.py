"""The mail of an alarm with exim4."""
import layer
from dlock import one_host
from lab import wait_until


@layer.needs("mail")
def test_the_alarm_names_the_step_without_which_exim_delivers_only_on_its_host(labs):
    host = one_host(labs)
    step = "dpkg-reconfigure exim4-config"
    refused = host.run("dlockctl alarm add mail ops@example.org", check=False)
    assert refused.returncode == 1 and "was not sent" in refused.stdout and step in refused.stdout, refused

    said = host.out("dlockctl alarm add mail alice ops@example.org")
    assert f"not to ops@example.org, until you run: {step}" in said, said
    wait_until(lambda: host.ok("grep 'Test of the alarm' /var/mail/alice"), "the mail for the local user")
    assert step not in host.out("dlockctl alarm add mail alice")

    host.run("echo 'bob: ops@example.org' >>/etc/aliases")
    assert step in host.out("dlockctl alarm add mail bob", check=False)

    # dpkg-reconfigure takes its default answers from this file.
    host.run("""sed -i "s/configtype='local'/configtype='smarthost'/; s/smarthost=''/smarthost='127.0.0.2'/" /etc/exim4/update-exim4.conf.conf""")
    host.run(step)
    said = host.out("dlockctl alarm add mail ops@example.org")
    assert "sent a test message" in said and step not in said, said
