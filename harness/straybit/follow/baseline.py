"""The baseline runs of the test, which show the values and the messages that carry them."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import msgspec

from straybit.capture.messages import Capture, CapturedMessage
from straybit.capture.unread import Unread, unread_in
from straybit.experiment.runner import BASELINE_RUNS
from straybit.follow.driver import FollowDriver
from straybit.follow.errors import TraceError
from straybit.follow.late_work import is_work_pending, messages_with_data
from straybit.follow.model import RunObservation
from straybit.follow.route import Contents, Kind, common_contents, contents_of, kind_of
from straybit.quoting import gate
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.links import ComposeLink
from straybit.targets.compose.traffic import TEST, ends_of

IDLE_S = 1.0
"""How long the application is watched before the test runs."""
LATE_S = 5.0
"""How long it is watched for more work after the first run, and after each late step."""
PENDING_FACTOR = 3
"""While a queue or its consumer holds the test's data, the wait is this many times as long."""
MAX_LATE_STEPS = 6
CHECKS_PER_WAIT = 10


@dataclass(frozen=True, kw_only=True)
class Baseline:
    """The recorded behaviour of the test without a flip.

    `idle` has the messages that services send while no test runs. They are not flipped.
    `is_reset` says whether the data is reset before each run.
    `hosts_application` means that the application runs inside the test's command.
    `unproxied` has the links without a proxy.
    """

    observations: tuple[RunObservation, ...]
    idle: tuple[CapturedMessage, ...] = ()
    is_reset: bool = False
    hosts_application: bool = False
    unproxied: tuple[ComposeLink, ...] = ()

    @property
    def runs(self) -> tuple[Capture, ...]:
        """The traffic of each run."""
        return tuple(run.capture for run in self.observations)

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """The messages of the last run."""
        return self.observations[-1].messages

    @cached_property
    def kinds(self) -> frozenset[Kind]:
        """The kinds of messages in any run."""
        return frozenset(kind_of(message) for run in self.runs for message in run.messages)

    @cached_property
    def contents(self) -> Contents:
        """What the messages have in common in all runs but the first, which fills caches."""
        return common_contents([contents_of(run.messages) for run in self.runs[1:]])

    @cached_property
    def unread(self) -> tuple[Unread, ...]:
        """The traffic that may carry a value unseen."""
        return tuple(unread_in(self.runs[1:]))


def record_baseline(
    driver: FollowDriver, idle_s: float = IDLE_S, late_s: float = LATE_S
) -> Baseline:
    """Record the baseline runs. Raises FailingTestError, and TraceError if there is no traffic."""
    services = driver.services
    driver.network.exchange()  # discards the traffic of the application's start
    idle = _listen(driver, idle_s)
    _refuse_other_clients(idle)
    if services is not None:
        services.forget_finished()

    observations: list[RunObservation] = []
    for _ in range(BASELINE_RUNS):
        run = driver.observe()
        if run.failure is not None:
            raise FailingTestError(gate.quote(run.failure.what))
        # Without containers, only the command's own links are seen, and they end with it.
        if services is not None and observations:
            run = _await_usual_work(driver, run, observations[0], late_s)
        elif services is not None:
            run = _await_any_work(driver, run, late_s)
        observations.append(run)
    if not any(run.messages for run in observations):
        raise TraceError("No message passed through a proxy. Use a test that calls the services.")
    return Baseline(
        observations=tuple(observations),
        idle=idle,
        is_reset=services is not None and bool(services.hints.reset),
        hosts_application=services is None,
    )


def _await_any_work(driver: FollowDriver, run: RunObservation, late_s: float) -> RunObservation:
    """Watch the application until the test's data has stopped reaching new kinds of messages."""
    quiet_waits = 0
    for _ in range(MAX_LATE_STEPS):
        known = _kinds_with_data(run)
        run = _extend(driver, run, late_s)
        quiet_waits = quiet_waits + 1 if _kinds_with_data(run) <= known else 0
        is_pending = is_work_pending(messages_with_data(run.messages))
        if quiet_waits >= (PENDING_FACTOR if is_pending else 1):
            break
    return run


def _await_usual_work(
    driver: FollowDriver, run: RunObservation, first: RunObservation, late_s: float
) -> RunObservation:
    """Watch the application until the data has taken the same steps as in the first run.

    A step that only the first run takes, such as filling a cache, costs the whole wait.
    """
    steps = [sent for sent in messages_with_data(first.messages) if TEST not in ends_of(sent)]
    if not steps:
        return run
    expected = set(map(kind_of, steps))
    limit_s = steps[-1].at - steps[0].at + late_s
    for _ in range(CHECKS_PER_WAIT):
        if expected <= _kinds_with_data(run):
            break
        run = _extend(driver, run, limit_s / CHECKS_PER_WAIT)
    return run


def _kinds_with_data(run: RunObservation) -> set[Kind]:
    return set(map(kind_of, messages_with_data(run.messages)))


def _extend(driver: FollowDriver, run: RunObservation, duration_s: float) -> RunObservation:
    """Return a run with the messages of the next `duration_s` seconds, and the states then."""
    messages = run.messages + _listen(driver, duration_s)
    capture = msgspec.structs.replace(run.capture, messages=messages)
    return replace(run, capture=capture, states=driver.read_states())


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
