"""Run the steps of `straybit follow` through the rerun driver."""

from __future__ import annotations

import math
import time

import msgspec

from straybit.apps.application.commands import Stores
from straybit.apps.follow.model import Action, RunObservation, Step
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.places import Place
from straybit.engine.capture.message_names import is_page_asset
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.rerun import RerunDriver
from straybit.engine.experiment.runner import OutOfTimeError, Runner
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.traffic import TEST, ComposeTraffic, ends_of
from straybit_faults.receipt import Receipt

MAX_RESTARTS = 4
"""Number of restarts after which an application must have recovered."""


class FollowNetwork:
    """An application's links as a `ProxiedNetwork`. If `control` is true, no bit is changed."""

    def __init__(self, traffic: ComposeTraffic, *, control: bool = False) -> None:
        self._traffic = traffic
        self._control = control
        self.asset_links: set[str] = set()
        """The links on which scripts, style sheets or fonts were left out."""
        self._latest: dict[MessageKind, tuple[CapturedMessage, ...]] = {}
        """For each kind of message, the messages of the latest run that had it."""

    def arm(self, step: Step) -> None:
        """See ProxiedNetwork."""
        place = step.place
        attributes = place.aim.attributes(self._latest[place.kind], step.bit)
        self._traffic.arm(place.sent, {**attributes, "control": self._control})

    def exchange(self, since: float = 0.0) -> Capture:
        """Return all traffic since the last call. The driver drains the links before each run."""
        capture = self._traffic.exchange()
        # A browser loads megabytes of these in each run, and they have every word and number.
        messages = tuple(message for message in capture.messages if not is_page_asset(message))
        self.asset_links.update(message.link for message in filter(is_page_asset, capture.messages))
        capture = msgspec.structs.replace(capture, messages=messages)
        self._latest |= dict.fromkeys(map(kind_of, capture.messages), capture.messages)
        return capture

    def receipt(self) -> Receipt | None:
        """See ProxiedNetwork."""
        return self._traffic.receipt

    def cut(self) -> None:
        """Leave the connections open: complaints about a cut would look like a detection."""


class FollowDriver:
    """Runs the test, and collects the messages, logs and states of each run."""

    def __init__(
        self,
        runner: Runner,
        network: FollowNetwork,
        services: ComposeServices | None,
        stores: Stores | None,
    ) -> None:
        self.network = network
        self.services = services
        self.stores = stores
        self.rerun = RerunDriver(runner, network, services, drains=True)
        self.deadline = math.inf
        """The monotonic time after which no flip begins."""

    def run(self, probe: Probe[Step]) -> RunObservation:
        """Carry out one step. Raises OutOfTimeError."""
        step = probe.fault
        match step.action:
            case Action.FLIP | Action.WITNESS:
                if time.monotonic() >= self.deadline:
                    raise OutOfTimeError
                return self.observe(step)
            case Action.RUN:
                return self.observe()
            case Action.RESTORE:
                return self._restore(step.place)

    def observe(self, flip: Step | None = None) -> RunObservation:
        """Run the test once."""
        if self.services is None and self.stores is not None:
            self.stores.reset()  # containers are reset by the rerun driver, once they all run
        run = self.rerun.run(TEST, fault=flip)
        if self.services is not None and flip is not None:
            # Without them, a rejection would look like a silent loss.
            involved = {end for message in run.capture.messages for end in ends_of(message)}
            self.services.require_logs(involved, "`straybit follow`")
        gaps = () if self.services is None else sorted(self.services.proxies.gaps())
        return RunObservation(
            failure=run.failure,
            hung=run.hung,
            capture=run.capture,
            receipt=run.receipt,
            complaints=run.complaints,
            states=self.read_states(),
            gaps=tuple(gaps),
        )

    def read_states(self) -> dict[str, str]:
        """Return the output of each `state` command."""
        return {} if self.stores is None else self.stores.print_state()

    def _restore(self, place: Place) -> RunObservation:
        """Restart the sender and the receiver of a message in turn, until the test passes."""
        suspects = [name for name in ends_of(place.sent) if name != TEST]
        run = self.observe()
        for attempt in range(MAX_RESTARTS):
            if run.failure is None:
                break
            turn = attempt % 2
            if self.services is not None:
                self.services.revive(suspects[turn : turn + 1])
            run = self.observe()
        return run
