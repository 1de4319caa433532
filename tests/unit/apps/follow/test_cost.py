"""The work before the first flip grows with the test, and no faster."""

import cProfile
import pstats

import pytest

from straybit.apps.follow.evidence.late_work import messages_with

from .fakes import Network, recorded

pytestmark = pytest.mark.usefixtures("no_waits")


def calls_to_plan(orders, price_of):
    """Count the function calls that choose a value and find its hops. Unlike times, they repeat."""

    def play(network):
        for number in range(orders):
            order = b'{"name": "item-%d", "price": %s}' % (number, price_of(number))
            network.request("test:web", order)
            network.write("web:db", b"SET", b"order", order)
            network.reply("test:web", order)

    tracer = recorded(play)
    with cProfile.Profile() as profile:
        hops = tracer.follow(tracer.values()[0], time_s=0)
    assert len(hops) == 3
    return pstats.Stats(profile).total_calls


@pytest.mark.slow
@pytest.mark.parametrize(
    "price_of",
    [lambda _: b"19.99", lambda number: b"%d.99" % (19 + number)],
    ids=["one price", "many prices"],
)
def test_four_times_the_requests_cost_at_most_five_times_as_much(price_of):
    """No message is compared with all others, even if each of them has the value."""
    assert calls_to_plan(240, price_of) < 5 * calls_to_plan(60, price_of)


def test_a_worker_that_waits_for_jobs_is_not_waited_for():
    """A timeout or an index in a request for the next job is no amount, so it is no late work."""
    network = Network(play=None)
    network.write("worker:queue", b"BRPOP", b"orders", b"1")
    network.write("worker:queue", b"LINDEX", b"orders", b"0")
    network.write("worker:queue", b"INCRBY", b"revenue", b"1999")

    work = messages_with(["19.98"], network.exchange().messages)

    assert [message.identity for message in work] == ["INCRBY revenue"]
