"""Run the steps of `straybit follow` through the rerun driver."""

from __future__ import annotations

import base64
import math
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from straybit.capture.messages import Capture, CapturedMessage, is_setup
from straybit.experiment.model import Probe
from straybit.experiment.rerun import BASELINE_LIMIT_S, Rerun, RerunDriver
from straybit.experiment.runner import OutOfTimeError, Runner
from straybit.experiment.wire_evidence import error_in
from straybit.follow.errors import TraceError
from straybit.follow.model import Action, Signature, Step, StepObservation
from straybit.follow.places import ContentAim, Place
from straybit.follow.route import Kind, kind_of
from straybit.quoting import gate
from straybit.quoting.complaints import Complaint
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.traffic import TEST, ComposeTraffic, ends_of
from straybit_faults.receipt import Receipt

MAX_RECOVERY_RUNS = 5
"""Number of runs without a flip in which an application may recover."""


class FollowNetwork:
    """An application's links as a `ProxiedNetwork`. If `control` is true, no bit is changed."""

    def __init__(self, traffic: ComposeTraffic, *, control: bool = False) -> None:
        self._traffic = traffic
        self._control = control
        self._latest: dict[Kind, tuple[CapturedMessage, ...]] = {}
        """For each kind of message, the messages of the latest run that had it."""

    def arm(self, step: Step) -> None:
        """See ProxiedNetwork."""
        place = step.place
        if isinstance(place.aim, ContentAim):
            content = base64.b64encode(place.aim.data).decode()
            aim = {"find": content, "ordinal": place.aim.ordinal, "bit": step.bit}
        else:
            aim = {**place.aim.attributes(self._latest[place.kind]), "choice": step.bit}
        self._traffic.arm(place.sent, {**aim, "control": self._control})

    def exchange(self, since: float = 0.0) -> Capture:
        """Return all traffic since the last call. The driver drains the links before each run."""
        capture = self._traffic.exchange()
        self._latest |= dict.fromkeys(map(kind_of, capture.messages), capture.messages)
        return capture

    def receipt(self) -> Receipt | None:
        """See ProxiedNetwork."""
        return self._traffic.receipt

    def cut(self) -> None:
        """Leave the connections open: complaints about a cut would look like a detection."""


class FollowDriver:
    """Runs the test, and separates new complaints from those that also occur without a flip."""

    def __init__(
        self, runner: Runner, network: FollowNetwork, services: ComposeServices | None
    ) -> None:
        self.network = network
        self.services = services
        self.rerun = RerunDriver(runner, network, services, drains=True)
        self.deadline = math.inf
        """The monotonic time after which no flip begins."""
        self._history = _History()

    def run(self, probe: Probe[Step]) -> StepObservation:
        """Carry out one step.

        Raises TraceError if the application does not recover, and OutOfTimeError.
        """
        step = probe.fault
        match step.action:
            case Action.FLIP:
                return self._flip(step)
            case Action.RESTORE_AND_FLIP:
                self._restore(step.place)
                return self._flip(step)
            case Action.RUN:
                return self.run_without_flip()
            case Action.RESTORE:
                self._restore(step.place)
                return StepObservation()
            case Action.READ_STATE:
                return StepObservation(wrong_states=self.rerun.wrong_states())

    def run_without_flip(self) -> StepObservation:
        """Run the test once without a flip."""
        run = self.rerun.run(TEST)
        if run.failure is None:
            self._remember(run)
        return self._history.observe(run)

    def _flip(self, step: Step) -> StepObservation:
        if time.monotonic() >= self.deadline:
            raise OutOfTimeError
        observation = self._history.observe(self.rerun.run(TEST, fault=step))
        if self.services is None:
            return observation
        return replace(observation, gaps=tuple(sorted(self.services.proxies.gaps())))

    def _restore(self, place: Place) -> None:
        def accept(run: Rerun) -> str:
            self._remember(run)
            return ""

        trouble = self.rerun.restore(
            TEST,
            BASELINE_LIMIT_S,
            remedies=self._restarts(place),
            find_damage=accept,
            is_observed=True,
        )
        if trouble:
            raise TraceError(
                f"The test has failed ever since a flip from {place.sender} to {place.receiver}: "
                f"{gate.quote(trouble)}"
            )

    def _restarts(self, place: Place) -> Iterator[Callable[[], None]]:
        """Yield remedies that restart the sender and the receiver of a message in turn."""
        suspects = [name for name in ends_of(place.sent) if name != TEST]
        for attempt in range(MAX_RECOVERY_RUNS - 1):
            turn = attempt % 2
            yield partial(self._restart, suspects[turn : turn + 1])

    def _restart(self, names: list[str]) -> None:
        if self.services is not None:
            self.services.revive(names)

    def _remember(self, run: Rerun) -> None:
        self._history.add(run, is_baseline=not self.rerun.has_run_faults)


class _History:
    """Messages and complaints of the runs that passed without a flip."""

    def __init__(self) -> None:
        self._last_messages: tuple[CapturedMessage, ...] = ()
        self._expected: set[Signature] = set()
        """Complaints seen in baseline runs, and error codes seen in any run without a flip."""
        self._doubtful: set[Signature] = set()
        """Complaints seen in any run without a flip. An earlier flip may have caused them."""

    def add(self, run: Rerun, *, is_baseline: bool) -> None:
        self._last_messages = run.capture.messages
        for complaint in _complaints_of(run):
            self._doubtful.add(complaint.kind)
            if is_baseline or complaint.code:
                self._expected.add(complaint.kind)

    def observe(self, run: Rerun) -> StepObservation:
        unexpected = [
            complaint for complaint in _complaints_of(run) if complaint.kind not in self._expected
        ]
        return StepObservation(
            failure=None if run.failure is None else gate.quote(run.failure.what),
            messages=run.capture.messages,
            receipt=run.receipt,
            complaints=tuple(unexpected),
            doubtful=frozenset(self._doubtful),
            earlier=self._last_messages,
        )


def _complaints_of(run: Rerun) -> Iterator[Complaint]:
    """Yield the exits and log lines of the services, then the errors in their replies."""
    yield from run.complaints
    for message in run.capture.messages:
        if is_setup(message):
            continue
        if code := error_in(message):
            sender, _ = ends_of(message)
            shown = f"HTTP {code}" if message.wire == "http1" and code.isdigit() else code
            yield Complaint(sender, f"rejected with {shown}", code=code)
