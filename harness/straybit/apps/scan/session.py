"""A complete check: baseline runs, flips and their results. Tests and commands share it.

Theory of operation.
A *subject* is anything that can run repeatedly and reports whether it passed: a test, or a command.
`driver` runs each subject three times without a flip, and finds the messages that all runs sent.
If stored data is compared, the subject runs a fourth time, after all other subjects.
The session then plans flips in the values of these messages, and hands them to the experiment loop.
`flip_judge` decides what each flip did, and `values` derives a verdict for each value.

A new kind of subject needs only a `Runner`:

    with closing(ProxyProcess()) as proxy:
        session = CheckSession(ProxyLinks(proxy.address), runner, seed=7)
        session.record(["npm test"])
        session.run(flips=500)
        result = session.result()
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import count

from straybit.apps.scan.driver import CheckDriver
from straybit.apps.scan.flip_judge import FlipJudge
from straybit.apps.scan.observation import ProcessTracer
from straybit.apps.scan.planner import draw
from straybit.apps.scan.result import CheckResult, Repetition, Skipped
from straybit.apps.scan.tracing.explain import TracedFlip
from straybit.apps.scan.values import is_settled
from straybit.engine.capture.candidates import Candidate, PlannedFlip, ValueKey
from straybit.engine.capture.proxy_links import ProxyLinks
from straybit.engine.capture.recording import Recording
from straybit.engine.capture.unread import Unread
from straybit.engine.experiment.loop import ExperimentLimits, run_experiment, settle
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.runner import Runner
from straybit.engine.state.facts import BaselineFacts


class CheckSession:
    """Records subjects and repeats them with flipped bits.

    `inside` traces the subjects' process.
    Without a tracer, a check is recognised by its error message or by a `witness`.
    `only` names the links to flip on. If it is empty, all links are used.
    If `control` is true, the check runs as usual but changes no bits.
    `driver` replaces the usual driver for these links and this runner.
    """

    def __init__(
        self,
        links: ProxyLinks,
        runner: Runner,
        *,
        inside: ProcessTracer | None = None,
        seed: int = 0,
        only: Collection[str] = (),
        control: bool = False,
        driver: CheckDriver | None = None,
    ) -> None:
        self.links = links
        self.runner = runner
        self.seed = seed
        self.only = only
        self.control = control
        self.driver = driver or CheckDriver(links, runner, inside)
        self.judge = FlipJudge(self.driver)
        self.repetitions: list[Repetition] = []
        self.on_repetition: Callable[[Repetition], None] = lambda _: None
        """Called with each result that is added to `repetitions`."""
        self._flipped_recordings: dict[str, Recording] = {}
        """The recordings when flips began. The driver forgets those of subjects that it skips."""
        self._began = time.monotonic()
        self._by_value: dict[ValueKey, list[Repetition]] = defaultdict(list)

    @property
    def recordings(self) -> dict[str, Recording]:
        """The baseline runs of each subject that can be flipped."""
        return self.driver.recordings

    @property
    def states(self) -> dict[str, BaselineFacts | None]:
        """What each subject leaves behind in baseline runs; None if that is not known."""
        return self.driver.states

    @property
    def skipped(self) -> list[Skipped]:
        """The subjects that were skipped, before or during the flips."""
        return self.driver.skipped

    def record(self, subjects: Iterable[str]) -> None:
        """Run each subject without a flip, and skip those that do not always pass in time."""
        self.driver.record(subjects)

    def targets(self) -> tuple[Candidate, ...]:
        """Return all messages that can be flipped."""
        return self._targets_in(self.recordings.values())

    def _targets_in(self, recordings: Iterable[Recording]) -> tuple[Candidate, ...]:
        targets: list[Candidate] = []
        for recording in recordings:
            targets += recording.targets
        if self.only:
            targets = [target for target in targets if target.sent.link in self.only]
        return tuple(targets)

    def run(
        self,
        flips: int,
        time_s: float | None = None,
        *,
        among: Sequence[Candidate] | None = None,
        only: Callable[[ValueKey], bool] = lambda _: True,
        is_settled: Callable[[Sequence[Repetition]], bool] = is_settled,
    ) -> None:
        """Repeat subjects with up to `flips` flipped bits, for `time_s` at most.

        `among` has the messages to flip, by default all, and `only` chooses values in them.
        A value gets no more flips once `is_settled` returns true for its results.
        """
        self._flipped_recordings.update(self.recordings)
        targets = self.targets() if among is None else among

        def is_done(value: ValueKey) -> bool:
            return not only(value) or is_settled(self._by_value[value])

        def plan(_: Sequence[Repetition]) -> Iterator[Probe[TracedFlip]]:
            drawn = self._draw_controls() if self.control else self._draw_untried(targets, is_done)
            for flip in drawn:
                if flip.test in self.recordings:  # it may have been skipped since
                    yield _probe(flip)

        limits = ExperimentLimits(probes=flips, time_s=time_s)
        run_experiment(self.driver, plan, self.judge, limits=limits, on_result=self.add)

    def repeat(self, flip: PlannedFlip) -> Repetition:
        """Return the result of one flip, without adding it to `repetitions`."""
        self._flipped_recordings.update(self.recordings)
        return settle(self.driver, self.judge, _probe(flip))

    def add(self, repetition: Repetition) -> None:
        """Add the result of a flip to `repetitions`."""
        self.repetitions.append(repetition)
        self._by_value[repetition.planned.value_key].append(repetition)
        self.on_repetition(repetition)

    def _draw_untried(
        self, targets: Sequence[Candidate], is_done: Callable[[ValueKey], bool]
    ) -> Iterator[PlannedFlip]:
        """Yield flips that no earlier call of `run` has tried."""
        tried = {(earlier.planned.test, earlier.planned.flip) for earlier in self.repetitions}
        # Tracing a flip inside a test needs the recorded bytes around it.
        reaches_tails = self.driver.inside is None
        for flip in draw(targets, self.seed, is_settled=is_done, reaches_tails=reaches_tails):
            if (flip.test, flip.flip) not in tried:
                yield flip

    def _draw_controls(self) -> Iterator[PlannedFlip]:
        """Yield control flips indefinitely. They change nothing, so any effect means flakiness."""
        for seed in count(self.seed):
            flips = draw(self.targets(), seed, control=True)
            first = next(flips, None)
            if first is None:
                return
            yield first
            yield from flips

    def result(self) -> CheckResult:
        """Return the result so far."""
        not_reached: set[str] = set()
        for recording in self.recordings.values():
            not_reached.update(recording.not_reached)
        states = {subject: state for subject, state in self.states.items() if state is not None}
        ignored: list[str] = []
        for state in states.values():
            ignored += state.ignored
        recordings = self._flipped_recordings | self.recordings
        unread: list[Unread] = []
        for recording in recordings.values():
            unread += [part for part in recording.unread if not self.only or part.link in self.only]
        return CheckResult(
            seed=self.seed,
            began=self._began,
            targets=self._targets_in(recordings.values()),
            repetitions=tuple(self.repetitions),
            skipped=tuple(self.skipped),
            not_reached=tuple(sorted(not_reached)),
            unread=tuple(dict.fromkeys(unread)),
            has_state=bool(states),
            ignored=tuple(dict.fromkeys(ignored)),
            left_nothing=tuple(name for name, state in states.items() if not state.has_content),
        )


def _probe(flip: PlannedFlip) -> Probe[TracedFlip]:
    return Probe(flip.test, TracedFlip(flip))
