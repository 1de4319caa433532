"""Which container follows which, and which exits that excuses."""

import pytest

from straybit.backends.containers.containers import NUMBER, ONE_OFF, SERVICE
from straybit.backends.exit_tracker import ExitTracker
from straybit.targets.compose.containers.application import PROJECT
from straybit.targets.compose.containers.succession import Succession, is_stop_signal

WEB = {PROJECT: "shop", SERVICE: "web", NUMBER: "2", ONE_OFF: "False"}


@pytest.mark.parametrize("other", [{NUMBER: "3"}, {PROJECT: "blog"}, {ONE_OFF: "True"}])
def test_only_the_same_replica_takes_a_name(other):
    """A further replica, another project and `docker compose run` replace nothing."""
    succession = Succession({"web#2": WEB, "plain": {}})
    assert succession.name_for(WEB) == "web#2"
    assert succession.name_for(WEB | other) == succession.name_for({}) == ""


@pytest.mark.parametrize(
    ("sent", "own", "stops"),
    [
        ("15", "", True),
        ("9", "SIGQUIT", True),
        ("10", "SIGUSR1", True),
        ("37", "SIGRTMIN+3", True),
        ("10", "", False),
        ("1", "SIGQUIT", False),
    ],
)
def test_a_reload_is_no_stop(sent, own, stops):
    """A crash after one is not excused by a later replacement."""
    assert is_stop_signal(sent, own) == stops


@pytest.mark.parametrize(
    ("status", "was_reported", "count"), [(-15, False, 0), (-15, True, 1), (3, False, 1)]
)
def test_only_an_unreported_stop_is_excused(status, was_reported, count):
    """A crash stays. So does an exit that a trial has counted, or it would miss the next."""
    tracker = ExitTracker()
    tracker.add(["web"])
    tracker.died("web", status, 1.0)
    if was_reported:
        tracker.exits()
    tracker.excuse_stop("web")
    assert len(tracker.exits()) == count
