"""How July 2008 gets its flips delivered."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from straybit.search.scenarios.july_2008.plan import owner_of
from straybit.search.scenarios.july_2008.play import July
from straybit_nodes.topology import Topology


@pytest.fixture
def july():
    """July on a fake cluster, whose members raise AttributeError
    if they are asked for an exchange.
    """
    clock = SimpleNamespace(often=lambda look, every_s: nullcontext(look()))
    run = SimpleNamespace(
        topology=Topology(),
        seed=1,
        slowed=float,
        regions=tuple,
        cluster=SimpleNamespace(clock=clock, control=lambda _: SimpleNamespace()),
    )
    return July(run)


@pytest.mark.parametrize(("answers", "times"), [(9, 4), (2, 3)])
def test_an_owner_is_asked_for_news_as_long_as_it_answers(july, answers, times):
    """The sender contacts the receiver every time,
    because other members may have passed on the owner's state.
    """
    asked, flip, waits = [], july.flips[0], iter([False] * 4 + [True])

    def exchange(peer):
        asked.append(peer)
        return SimpleNamespace(ok=asked.count(peer) <= answers)

    july.run.cluster.control = lambda _: SimpleNamespace(exchange=exchange)
    july.run.wait_until = lambda *_, **__: next(waits)
    assert july.trigger_exchanges(flip, ())
    assert (asked.count(owner_of(flip)), asked.count(flip.link.callee)) == (times, 4)


def test_nobody_is_asked_any_more_once_the_time_is_over(july):
    """Otherwise a flip whose message never comes would keep the run from ending."""
    july.run.wait_until = lambda is_over, *_, **__: is_over()
    july.run.together = lambda *calls: [call() for call in calls]
    flips = july.flips
    trial = SimpleNamespace(
        flips=flips, unsent=lambda: flips[1:], look=list, wait_delivered=lambda _: True
    )
    assert not july.deliver_flips(trial)


@pytest.mark.parametrize("arrived", [True, False])
def test_flips_that_nobody_acknowledges_are_not_brought_about(july, arrived):
    """All flips were sent, but that does not mean that they were delivered.

    July looks for damage meanwhile.
    """
    looks = []
    july.run.wait_until = lambda is_over, *_, **__: is_over()
    july.run.together = lambda *calls: [call() for call in calls]
    trial = SimpleNamespace(
        flips=july.flips,
        unsent=tuple,
        look=lambda: looks.append(1),
        wait_delivered=lambda _: arrived,
    )
    assert july.deliver_flips(trial) is arrived
    assert looks
