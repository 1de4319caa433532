"""When the engine checks the health of a copy."""

import pytest

from straybit.targets.compose.copying.health_checks import HealthChecks

WAITER = {"depends_on": {"db": {"condition": "service_healthy"}}}


def times_of(check, *, image=None, others=None, has_start_interval=True, may_slow_down=True):
    services = {"db": {"healthcheck": check}, **(others or {})}
    checks = HealthChecks(
        services=services, has_start_interval=has_start_interval, may_slow_down=may_slow_down
    )
    return checks.of_copy("db", {"Healthcheck": image})


def check(**times):
    return {"test": ["CMD", "true"], **times}


def test_a_rare_check_runs_at_once_and_fails_no_sooner():
    """The first failure that counts is after five minutes, as in the original."""
    assert times_of(check(interval="5m0s")) == {
        "interval": "300000ms",
        "retries": 3,
        "start_period": "300000ms",
        "start_interval": "1000ms",
    }


@pytest.mark.parametrize(("interval", "first"), [("10s", "10000ms"), ("1h0m0s", "30000ms")])
def test_a_service_that_another_waits_for_is_not_checked_sooner_than_needed(interval, first):
    """Its check may pass during a set-up that the original's interval has always outlasted."""
    times = times_of(check(interval=interval), others={"web": WAITER})
    assert times["start_interval"] == first


def test_a_frequent_check_calms_down_and_keeps_its_patience():
    """A start still has 61 s."""
    assert times_of(check(interval="1s", retries=60)) == {
        "interval": "5000ms",
        "retries": 6,
        "start_period": "31000ms",
        "start_interval": "1000ms",
    }


@pytest.mark.parametrize(("retries", "may_slow_down"), [(5, True), (60, False)])
def test_a_frequent_check_stays_if_its_pace_matters(retries, may_slow_down):
    """It has little patience, or a proxy routes by its results."""
    times = times_of(check(interval="500ms", retries=retries), may_slow_down=may_slow_down)
    assert (times["interval"], times["retries"]) == ("500ms", retries)


def test_the_check_of_an_image_counts_unless_it_is_turned_off():
    """The compose file overrides single keys of it."""
    image = {"Test": ["CMD", "true"], "Interval": 120 * 10**9, "Retries": 7}
    times = times_of({"retries": 2}, image=image)
    assert (times["interval"], times["retries"]) == ("120000ms", 2)
    assert times_of({"disable": True}, image=image) == {}
    assert times_of({"test": ["NONE"]}, image=image) == {}
    assert times_of({}) == {}


def test_an_old_engine_gets_a_shorter_interval_with_more_retries():
    """It would refuse `start_interval`."""
    times = times_of(check(interval="5m0s"), has_start_interval=False)
    assert times == {"interval": "30000ms", "retries": 30}
