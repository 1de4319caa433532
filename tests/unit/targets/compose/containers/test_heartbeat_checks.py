"""Which health checks are repeated until the next heartbeat."""

import pytest

from straybit.targets.compose.containers import heartbeats
from straybit.targets.compose.containers.heartbeats import HealthcheckRunner, Heartbeats


@pytest.fixture
def check(monkeypatch):
    """A function that plays the runs in a text, `+` for a pass, and says if the check passes."""
    monkeypatch.setattr(heartbeats, "POLL_S", 0)
    learnt = Heartbeats()

    def check(results, *, was_healthy=False, is_running=True, patience_s=30):
        runs = [result.strip("+") for result in reversed(results)]
        runner = HealthcheckRunner(
            run=runs.pop, is_running=lambda: is_running, patience_s=patience_s
        )
        reason = learnt.check("worker", runner, was_healthy=was_healthy)
        assert not runs
        return not reason

    return check


@pytest.mark.parametrize("first_runs", ["+++", "+-+++"], ids=["steady", "one hiccup"])
def test_each_failure_of_an_ordinary_check_counts(check, first_runs):
    """That holds even if it alternates later, as behind a balancer with a dead server."""
    assert check(first_runs)
    assert [check(result) for result in "-+-+-+-"] == [False, True] * 3 + [False]


def test_a_check_that_uses_up_a_heartbeat_waits_for_the_next(check):
    """It only waits for a limited time, and not for a container that is down."""
    assert check("+" + "--+" + "+-+" + "---+")
    assert check("--+")
    assert not check("-", patience_s=0)
    assert not check("-", is_running=False)


def test_the_engine_may_have_used_up_the_first_heartbeat(check):
    """So only the first run of a check that the engine has passed waits."""
    assert check("-+++", was_healthy=True)
    assert not check("-", was_healthy=True)
