"""K13: service remove on a holder that is cut off from its cluster."""
from dlock import three_hosts
from lab import wait_until
from services import write_units


def test_a_holder_that_is_cut_off_does_not_take_itself_for_the_last_host(labs):
    lab, (_, b, c) = three_hosts(labs)
    write_units((b, c), app="[Service]\nExecStart=sleep infinity\n")
    c.run("dlockctl service add app --ttl 5min")
    wait_until(lambda: c.is_active("app"), "the service to run")
    lab.cut(c)
    b.run("dlockctl service add app --ttl 5min")

    done = c.run("dlockctl service remove app", bound=240)
    assert "is stopped here" in done.stdout and not c.is_active("app"), done
    assert "cannot tell whether another host has app" in done.stderr, done
