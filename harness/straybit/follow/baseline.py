"""The baseline runs of the test, which show the values and the messages that carry them."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from straybit.capture.messages import Capture, CapturedMessage
from straybit.experiment.runner import BASELINE_RUNS
from straybit.follow.choice import values_of
from straybit.follow.driver import FollowDriver
from straybit.follow.errors import TraceError
from straybit.follow.route import Contents, common_contents, contents_of
from straybit.follow.spelling import find_value
from straybit.follow.value import kinds_with
from straybit.quoting import gate
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.traffic import TEST, ends_of

IDLE_S = 1.0
"""How long the application is watched before the test runs, and after its first run."""


@dataclass(frozen=True, kw_only=True)
class Baseline:
    """The recorded behaviour of the test without a flip.

    `idle` has the messages that services send while no test runs. They are not flipped.
    `contents` is what the messages of all runs but the first have in common.
    `states` has the output of each service's `state` command.
    """

    runs: tuple[Capture, ...]
    idle: tuple[CapturedMessage, ...]
    contents: Contents
    states: Mapping[str, str]

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """The messages of the last run."""
        return self.runs[-1].messages

    def state_shows(self, service: str, value: str) -> bool:
        """Return whether the `state` command of a service prints the value."""
        return any(find_value(value, self.states.get(service, "").encode()))


def record_baseline(driver: FollowDriver, idle_s: float = IDLE_S) -> Baseline:
    """Record the baseline runs. Raises FailingTestError, and TraceError if there is no traffic."""
    services = driver.services
    driver.network.exchange()  # discards the traffic of the application's start
    idle = _listen(driver, idle_s)
    _refuse_other_clients(idle)
    if services is not None:
        services.forget_finished()

    runs: list[Capture] = []
    printed_states = []
    for _ in range(BASELINE_RUNS):
        run = driver.run_without_flip()
        if run.failure is not None:
            raise FailingTestError(run.failure)
        if not runs:
            after_test = _listen(driver, idle_s)
            if _has_late_work(run.messages, after_test, idle):
                driver.rerun.linger_s = idle_s
        runs.append(run.capture)
        if services is not None:
            printed_states.append(services.print_state())
    if not any(capture.messages for capture in runs):
        raise TraceError("No message passed through a proxy. Use a test that calls the services.")

    states = {}
    if services is not None:
        services.learn_state(*printed_states[-2:])
        states = {name: "\n".join(state.lines) for name, state in services.baseline_states.items()}
    # The first run fills caches, so its messages may differ from those of all later runs.
    contents = common_contents([contents_of(capture.messages) for capture in runs[1:]])
    return Baseline(runs=tuple(runs), idle=idle, contents=contents, states=states)


def _listen(driver: FollowDriver, duration_s: float) -> tuple[CapturedMessage, ...]:
    """Return the messages that are sent in the next `duration_s` seconds."""
    time.sleep(duration_s)  # no event signals that the services are idle
    return driver.network.exchange().messages


def _refuse_other_clients(idle: Sequence[CapturedMessage]) -> None:
    """Raise TraceError if another client uses the application: flips could hit its requests."""
    requests = [message.identity for message in idle if TEST in ends_of(message)]
    if requests:
        example = gate.quote(min(requests))
        raise TraceError(f"Another client is using the application ({example}). Stop it first.")


def _has_late_work(
    during: tuple[CapturedMessage, ...],
    after: tuple[CapturedMessage, ...],
    idle: Sequence[CapturedMessage],
) -> bool:
    """Return whether a value of the test was still being sent after the test had ended."""
    if not after:
        return False
    run = Capture(during + after)
    values = values_of([run, run])
    return any(kinds_with(value, after).keys() - kinds_with(value, idle).keys() for value in values)
