"""An address follows the primary of a database under Debian's patroni, as dlock-services(7) says."""
import layer
from lab import wait_until
from replicated import HEADING, replicated_hosts, sql, switch_over, wait_for_copy
from services import holds_for, problems
from test_guides import here, section, type_in

ADDRESS = here("10.0.0.100")


def has_address(host) -> bool:
    return ADDRESS in host.out("ip -o address")


def write_through_address(host, text: str) -> None:
    """A client repeats its write until the address leads to a primary."""
    wait_until(lambda: sql(host, f"INSERT INTO marker VALUES ('{text}') RETURNING text", ADDRESS) == text, f"a write of {text}", 240)


@layer.needs("patroni")
def test_an_old_primary_that_comes_back_does_not_get_the_address(labs) -> None:
    one, two = replicated_hosts(labs)
    (recipe,) = section("dlock-services", HEADING)
    for host in one, two:
        type_in(host, here(recipe) + "sync", bound=240)
    write_through_address(two, "first")
    assert has_address(one) and not has_address(two) and not problems(two)
    wait_for_copy(two, one)

    one.power_cut()
    write_through_address(two, "second")
    one.boot()
    wait_for_copy(one, two)
    assert has_address(two) and not has_address(one)

    # Without patroni, the old primary would now pass its check, and take the address with its old data.
    two.power_cut()
    write_through_address(one, "third")
    assert sql(one, "SELECT string_agg(text, ' ' ORDER BY text) FROM marker", ADDRESS) == "first second third"
    two.boot()
    wait_for_copy(two, one)

    switch_over(one, two)
    write_through_address(one, "fourth")
    assert has_address(two) and not has_address(one)
    wait_for_copy(one, two)

    # A person promotes the replica behind the back of patroni, so that two servers call themselves the primary.
    sql(one, "SELECT pg_promote(false)")
    holds_for(10, lambda: not one.ok("curl -fs localhost:8008/primary") and has_address(two), "the second primary passes the check")


test_an_old_primary_that_comes_back_does_not_get_the_address.takes_long = True
