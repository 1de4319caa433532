"""The experiment loop, and the rules for repeating a flip."""

from types import SimpleNamespace

import pytest

from straybit.engine.experiment.confirm import happens_again, untainted, until_valid
from straybit.engine.experiment.loop import ExperimentLimits, run_attempts, run_experiment
from straybit.engine.experiment.model import Probe

PROBE = Probe("test", "flip")


class Scripted:
    """A driver that returns these observations in turn, and raises those that are exceptions."""

    def __init__(self, *observations):
        self.left = list(observations)

    def run(self, probe):
        observation = self.left.pop(0)
        if isinstance(observation, BaseException):
            raise observation
        return observation


def once(probe):
    """A judge that accepts the first observation."""
    return (yield probe)


def endless(_):
    while True:
        yield PROBE


def test_the_planner_sees_each_result_before_it_plans_the_next_probe():
    """It can stop as soon as it knows enough."""

    def until_harm(so_far):
        while "harm" not in so_far:
            yield PROBE

    assert run_experiment(Scripted("fine", "harm", "fine"), until_harm, once) == ["fine", "harm"]


@pytest.mark.parametrize(
    ("limits", "results"), [(ExperimentLimits(probes=2), [1, 2]), (ExperimentLimits(time_s=0), [])]
)
def test_limits_end_an_endless_plan(limits, results):
    """No probe starts after a limit is reached."""
    assert run_experiment(Scripted(1, 2, 3), endless, once, limits=limits) == results


def test_finished_results_are_recorded_if_the_run_breaks_off():
    """Each result is passed on before the next probe starts."""
    recorded = []
    with pytest.raises(KeyboardInterrupt):
        run_experiment(Scripted(1, KeyboardInterrupt()), endless, once, on_result=recorded.append)
    assert recorded == [1]


@pytest.mark.parametrize(("observations", "result"), [((7, 8), 7), ((0, 8), 8), ((0, 0, 9), 0)])
def test_an_invalid_run_is_repeated_up_to_a_limit(observations, result):
    """The last observation stands if none is valid."""
    assert run_attempts(Scripted(*observations), until_valid(PROBE, bool, attempts=2)) == result


@pytest.mark.parametrize(
    ("began_clean", "effect", "is_repeated"),
    [(True, True, False), (False, False, False), (False, True, True)],
)
def test_an_effect_that_an_earlier_flip_may_have_caused_is_repeated(
    began_clean, effect, is_repeated
):
    """Only an effect on a subject that was not clean needs another run."""
    first = SimpleNamespace(began_clean=began_clean, effect=effect)
    result = run_attempts(Scripted("second"), untainted(PROBE, first, lambda run: run.effect))
    assert result == ("second" if is_repeated else first)


@pytest.mark.parametrize(
    ("second", "is_certain"), [("Hang", True), ("pass", False), ("HANG", False)]
)
def test_a_finding_is_certain_if_a_valid_run_has_the_same_effect(second, is_certain):
    """Another effect does not confirm it, and neither does an invalid run."""
    attempts = happens_again(PROBE, "hang", str.lower, is_valid=lambda run: not run.isupper())
    assert run_attempts(Scripted(second), attempts) == (is_certain, second)
