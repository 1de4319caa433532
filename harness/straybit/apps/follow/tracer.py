"""Follow a value: repeat a test with one flipped bit each time, hop by hop, and see who notices.

`recording.py` runs the test. The experiment loop then connects `planner.py`, which chooses the
hops, `judge.py`, which asks for flips and weighs them, and `driver.py`, which runs the test.
`recorder.py` writes the results to the journal, from which `files.py` makes the reports.
"""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

from straybit.apps.application.commands import Stores
from straybit.apps.follow.driver import FollowDriver, FollowNetwork
from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.late_work import time_to_wait
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.hops import Hop, Route
from straybit.apps.follow.judge import HopJudge
from straybit.apps.follow.model import HopResult, Step
from straybit.apps.follow.planner import HopPlanner
from straybit.apps.follow.recording import IDLE_S, LATE_S, record_baseline
from straybit.apps.follow.route.choice import value_called, value_like, values_of
from straybit.apps.follow.route.places import HopKey, Place
from straybit.apps.follow.route.value import VaryingValue
from straybit.engine.experiment.loop import ExperimentLimits, run_experiment
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.runner import OutOfTimeError, Runner
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.network.traffic import ComposeTraffic

ENDED_EARLY = "the run ended early"
OUT_OF_TIME = "the time limit was reached"
NOT_REPEATED = "only one hop was repeated"


class HopListener:
    """Callbacks for the progress of `ValueTracer.follow`. By default, they do nothing."""

    def began(self, value: str, baseline: Baseline) -> None:
        """Handle the runs without a flip."""

    def observed(self, evidence: PlaceEvidence) -> None:
        """Handle the runs for one place of the value."""

    def progressed(self, line: str) -> None:
        """Handle a line that says which flip is next."""

    def judged(self, hop_id: str, result: HopResult) -> None:
        """Handle the final result of a hop."""

    def route_changed(self, route: Route) -> None:
        """Handle an updated route, which should be reported if the run ends now."""


class ValueTracer:
    """Repeats a test with flips in the traffic of an application. Call `record` first.

    `services` are the application's containers, if it has any.
    `stores` resets and prints its data. By default, `services` does.
    If `control` is true, all steps run as usual, but no bit is changed.
    For `idle_s` and `late_s`, see the constants that are their defaults.
    """

    baseline: Baseline

    def __init__(
        self,
        runner: Runner,
        traffic: ComposeTraffic,
        services: ComposeServices | None = None,
        *,
        stores: Stores | None = None,
        control: bool = False,
        idle_s: float = IDLE_S,
        late_s: float = LATE_S,
    ) -> None:
        network = FollowNetwork(traffic, control=control)
        self._driver = FollowDriver(runner, network, services, stores or services)
        self._idle_s = idle_s
        self._late_s = late_s
        self.bypasses: Sequence[ComposeLink] = ()
        """Links without a proxy."""

    def record(self) -> None:
        """Run the test without a flip. Raises TraceError."""
        self.baseline = record_baseline(self._driver, self._idle_s, self._late_s)

    def values(self, chosen: str | None = None) -> list[str]:
        """Return the values that can be followed, the best one first, or only `chosen`.

        Secrets are left out, because reports show the value.
        """
        runs = self.baseline.runs
        values = [value_called(chosen, runs)] if chosen else values_of(runs)
        if self.baseline.aims_at_paths or chosen:
            return values
        return [value for value in values if not isinstance(value, VaryingValue)]

    def value_like(self, route: Route) -> str | None:
        """Return the value of an earlier route, or the one that has taken its place."""
        return value_like(route, self.baseline.runs)

    def follow(
        self,
        value: str,
        listener: HopListener | None = None,
        *,
        seed: int = 0,
        time_s: float | None = None,
        only: str | None = None,
    ) -> list[Hop]:
        """Return the hops of a value in chronological order. Raises TraceError.

        No flip begins after `time_s`. `only` is the id of the single hop to report a verdict on.
        """
        listener = listener or HopListener()
        self.baseline = replace(self.baseline, unproxied=tuple(self.bypasses))
        planner = HopPlanner(value, self.baseline, only=only)
        listener.began(value, self.baseline)
        if not self.baseline.hosts_application:
            wait_s = time_to_wait(value, self.baseline.runs, self.baseline.idle)
            self._driver.rerun.linger_s = max(wait_s, self.baseline.state_delay_s)

        results: list[HopResult] = []
        flips: Counter[HopKey] = Counter()

        def show_progress(place: Place) -> None:
            flips[place.hop] += 1
            number, count = planner.position_of(place.hop, results)
            ends = f"{place.sender} -> {place.receiver}"
            listener.progressed(f"hop {number} of {count}, {ends}: flip {flips[place.hop]}")

        judge = HopJudge(
            self.baseline,
            value,
            seed=seed,
            on_place=listener.observed,
            on_flip=show_progress,
        )

        def publish(why_untried: str = ENDED_EARLY, *, is_final: bool = False) -> list[Hop]:
            route = planner.route(results, why_untried, is_final=is_final)
            listener.route_changed(route)
            return list(route.hops)

        def plan(so_far: Sequence[HopResult]) -> Iterator[Probe[Step]]:
            for probe in planner(so_far):
                publish()  # the planner may just have found this hop
                yield probe

        def accept(result: HopResult) -> None:
            hop_id = planner.id_of(result.key)
            if only is None or planner.is_repeated(result.key):
                results.append(result)
                listener.judged(hop_id, result)
                publish()
            if result.breakdown:
                raise TraceError(result.breakdown)

        # The loop checks the time between hops, and the driver between the flips of a hop.
        limits = ExperimentLimits(time_s=time_s)
        self._driver.deadline = math.inf if time_s is None else time.monotonic() + time_s
        with suppress(OutOfTimeError):
            run_experiment(self._driver, plan, judge, limits=limits, on_result=accept)
        return publish(NOT_REPEATED if only and results else OUT_OF_TIME, is_final=True)
