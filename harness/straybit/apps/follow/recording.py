"""Run the test without a flip, and wait for the work that follows it."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import msgspec

from straybit.apps.follow.driver import FollowDriver
from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.late_work import is_work_pending, messages_with, watched_values
from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.value import count_in_text
from straybit.backends.containers.containers import service_of
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.unread import Unread, unread_in
from straybit.engine.experiment.runner import BASELINE_RUNS
from straybit.quoting import gate
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.wire import Direction

ASSETS_NOT_SEARCHED = "scripts, style sheets and fonts are not searched"

IDLE_S = 1.0
"""How long the application is watched before the test runs."""
LATE_S = 5.0
"""How long it is watched for more work after the first run, and after each late step."""
PENDING_FACTOR = 3
"""While a queue or its consumer holds the test's data, the wait is this many times as long."""
MAX_LATE_STEPS = 6
CHECKS_PER_WAIT = 10
MIN_DELAY_S = 0.3
"""A message that comes this long after the test is late work, also if its kind came before."""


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
    first = None
    for _ in range(BASELINE_RUNS):
        run = driver.observe()
        if run.failure is not None:
            raise FailingTestError(gate.quote(run.failure.what))
        # Without containers, only the command's own links are seen, and they end with it.
        if services is not None:
            watch = _Watch(run)
            if first is None:
                _await_any_work(driver, watch, late_s)
                first = watch
            else:
                _await_usual_work(driver, watch, first, late_s)
            run = watch.run
        observations.append(run)
    if not any(run.messages for run in observations):
        raise TraceError("No message passed through a proxy. Use a test that calls the services.")

    unread = unread_in(run.capture for run in observations[1:])
    unread += [Unread(link, ASSETS_NOT_SEARCHED) for link in driver.network.asset_links]
    containers = () if services is None else services.names
    return Baseline(
        observations=tuple(observations),
        idle=idle,
        is_reset=driver.stores is not None and bool(driver.stores.description.reset),
        hosts_application=services is None,
        state_delay_s=driver.rerun.linger_s,
        unread=tuple(sorted(unread)),
        services=tuple(map(service_of, containers)),
        aims_at_paths=services is None or services.proxies.aims_at_paths,
    )


def _await_any_work(driver: FollowDriver, watch: _Watch, late_s: float) -> None:
    """Watch the application until the test's data has stopped reaching new kinds of messages."""
    quiet_waits = 0
    for step in range(1, MAX_LATE_STEPS + 1):
        known, in_states = watch.kinds, watch.count_in_states()
        watch.extend(driver, late_s)
        if watch.count_in_states() > in_states and watch.kinds <= known:
            driver.rerun.linger_s = step * late_s  # no message tells when the state changed
        quiet_waits = quiet_waits + 1 if watch.kinds <= known else 0
        if quiet_waits >= (PENDING_FACTOR if is_work_pending(watch.with_data) else 1):
            break


def _await_usual_work(driver: FollowDriver, watch: _Watch, first: _Watch, late_s: float) -> None:
    """Watch the application until the data has taken the same steps as in the first run.

    A step that only the first run takes, such as filling a cache, costs the whole wait.
    """
    steps = [sent for sent in first.with_data if TEST not in ends_of(sent)]
    if not steps:
        return
    requests = Counter(kind_of(sent) for sent in steps if sent.direction is Direction.UP)
    expected = requests | Counter(set(map(kind_of, steps)))
    limit_s = steps[-1].at - steps[0].at + late_s
    for _ in range(CHECKS_PER_WAIT):
        has_all_steps = expected <= Counter(map(kind_of, watch.with_data))
        if has_all_steps and first.background_kinds <= watch.background_kinds:
            break
        watch.extend(driver, limit_s / CHECKS_PER_WAIT)


class _Watch:
    """A baseline run that may still grow. `with_data` has its messages with the test's values."""

    def __init__(self, run: RunObservation) -> None:
        self.run = run
        self._values = watched_values(run.capture)
        self.with_data = messages_with(self._values, run.messages)

    @property
    def kinds(self) -> set[MessageKind]:
        return set(map(kind_of, self.with_data))

    @property
    def background_kinds(self) -> set[MessageKind]:
        """The kinds of messages with data that came after the test's last message."""
        test_times = (sent.at for sent in self.run.messages if TEST in ends_of(sent))
        test_end = max(test_times, default=math.inf)
        return {kind_of(sent) for sent in self.with_data if sent.at > test_end + MIN_DELAY_S}

    def count_in_states(self) -> int:
        """Count the places of the test's values in the states."""
        states = self.run.states.values()
        return sum(count_in_text(value, state) for value in self._values for state in states)

    def extend(self, driver: FollowDriver, duration_s: float) -> None:
        """Add the messages of the next `duration_s` seconds, and read the states again."""
        late = _listen(driver, duration_s)
        self.with_data += messages_with(self._values, late)
        capture = msgspec.structs.replace(self.run.capture, messages=self.run.messages + late)
        self.run = replace(self.run, capture=capture, states=driver.read_states())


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
