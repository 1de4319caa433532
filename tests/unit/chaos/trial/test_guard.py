"""A mistake in a user's system becomes one line that names the method."""

import threading

import pytest

from straybit import Flip, Trial
from straybit.chaos.errors import TargetError
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.guard import Guard
from straybit.chaos.trial.subject import Subject
from straybit.chaos.trial.target_view import TargetView
from straybit.target import Answer, System


class Shop(System):
    """A system whose methods a test replaces."""


@pytest.mark.parametrize(
    ("method", "mistake", "says"),
    [
        ("steady", lambda: {}["till"], "raised KeyError: 'till'"),
        ("steady", lambda: "closed", "returned 'closed'; return a list of str"),
        ("steady", lambda: None, "returned None; return a list of str"),
        (
            "reread",
            lambda: [Answer(request="GET /k"), "ok"],
            r"returned \[.*, 'ok'\]; return a list of Answer",
        ),
        ("state", lambda: ["till"], r"returned \['till'\]; return {service: {fact: value}}"),
        ("state", lambda: {"stock": {}, "till": 5}, "returned .*; return {service: {fact: value}}"),
    ],
)
def test_a_method_that_fails_or_returns_the_wrong_type(cluster, method, mistake, says):
    """While no service has ended, the error is the system's, both before and during a trial."""
    shop = Shop()
    shop.backend = cluster
    setattr(shop, method, mistake)
    guard = Guard(shop)
    with pytest.raises(TargetError, match=f"^Shop.{method} {says}$"):
        getattr(guard, method)()
    with guard.turn(), pytest.raises(TargetError, match=f"^Shop.{method} {says}$"):
        getattr(guard, method)()


def test_a_method_that_does_not_return(cluster):
    """The error gives the time limit and says what to do."""
    release, shop = threading.Event(), Shop()
    shop.backend, shop.call_within_s, shop.came = cluster, 0.001, lambda _: release.wait(5)
    try:
        with pytest.raises(
            TargetError, match="^Shop.came did not return within 0.001 s; put a timeout on"
        ):
            Guard(shop).came("client:shop")
    finally:
        release.set()


@pytest.mark.parametrize(("limits", "waited_s"), [({}, 5), ({"sent_within_s": 1.0}, 1)])
def test_a_trial_waits_for_its_message_as_long_as_the_system_says(cluster, limits, waited_s):
    """If no message comes, the trial stops waiting after the system's `sent_within_s`,
    by default five seconds.
    """
    shop = Shop()
    vars(shop).update(limits, backend=cluster, steady=list, drive=lambda _: ())
    trial = Trial(shop, Flip.parse("1/gossip-1:gossip-2/up/state/0/magic/0"))
    trial.begin()
    began = cluster.clock.now()
    with trial.phases():
        trial.settle()
    assert cluster.clock.now() - began == pytest.approx(waited_s, abs=0.1)


def test_a_member_that_the_guard_does_not_forward_is_an_error(cluster, monkeypatch):
    """Its default would take the place of the system's own answer."""
    shop = Shop()
    shop.backend = cluster
    monkeypatch.setattr(InstrumentedSystem, "find_visitors", lambda _: (), raising=False)
    for wrapper in (Guard, TargetView, Subject):
        with pytest.raises(TypeError, match="does not forward find_visitors"):
            wrapper(shop)
