"""Run the subjects of a check through the rerun driver, and compare them with baseline runs."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Sequence
from functools import partial

import msgspec

from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.moving import find_stored
from straybit.apps.scan.observation import CallTrace, ProcessTracer, SubjectRun
from straybit.apps.scan.result import MORE_TIME, Skipped
from straybit.apps.scan.tracing.digests import NextFlip
from straybit.apps.scan.tracing.explain import ChecksumOverride, TracedFlip, flipped_bytes
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.recording import Recording, record
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.rerun import BASELINE_LIMIT_S, ProxiedNetwork, Rerun, RerunDriver
from straybit.engine.experiment.runner import BASELINE_RUNS, OutOfTimeError, Runner
from straybit.engine.experiment.wire_evidence import LocatedMessage, locate, wire_evidence
from straybit.engine.state.facts import BaselineFacts, differences, expect, first_differences

HANG_FACTOR = 10
"""A run with a flip hangs if it takes this many times as long as the slowest baseline run."""
MIN_HANG_S = 2.0

NOT_RUN = SubjectRun(evidence=FlipEvidence(delivered=False))


class CheckDriver:
    """Records subjects, and runs them with flips. `inside`, if given, traces their process.

    `recordings` has the subjects that can be flipped, and `skipped` the others.
    """

    def __init__(
        self, network: ProxiedNetwork[PlannedFlip], runner: Runner, inside: ProcessTracer | None
    ) -> None:
        self.inside = inside
        self.recordings: dict[str, Recording] = {}
        self.states: dict[str, BaselineFacts | None] = {}
        self.skipped: list[Skipped] = []
        self.listed: dict[str, int] = {}
        """The number of exceptions of `straybit_integrity_errors` in baseline runs."""
        self._rerun = RerunDriver(runner, network)
        self._exceptions: dict[str, Collection[str]] = {}

    @property
    def runner(self) -> Runner:
        """The runner that executes the subjects."""
        return self._rerun.runner

    # -- baseline runs -------------------------------------------------------------------------

    def record(self, subjects: Iterable[str]) -> None:
        """Run each subject without a flip, and skip those that do not always pass in time."""
        with_state: dict[str, Sequence[SubjectRun]] = {}
        for subject in subjects:
            try:
                runs = self._run_baselines(subject, BASELINE_RUNS)
            except OutOfTimeError:
                self._skip(subject, f"did not end in time when it was repeated; {MORE_TIME}")
                continue
            if not runs:
                continue
            checksums: set[bytes] = set()
            for run in runs:
                checksums |= run.seen.digests.made
            traffic = [(run.exchange, run.took_s) for run in runs]
            self.recordings[subject] = record(subject, traffic, checksums)
            self.listed[subject] = max(run.seen.listed for run in runs)
            self.states[subject] = None
            if all(run.state is not None for run in runs[1:]):
                with_state[subject] = runs[1:]
        for subject, compared in with_state.items():
            self._learn_state(subject, compared)

    def _learn_state(self, subject: str, runs: Sequence[SubjectRun]) -> None:
        """Learn the expected state from `runs` and one extra baseline run.

        The extra run starts in a later second, and after all other subjects. Otherwise a timestamp,
        or data stored by another subject, would look like the effect of a flip.
        """
        now = time.time()
        if int(now) == int(runs[0].ended):
            time.sleep(1 - now % 1)
        if late := self._run_baselines(subject, 1):
            self.states[subject] = expect([run.state for run in (*runs, *late)])

    def _run_baselines(self, subject: str, times: int) -> list[SubjectRun]:
        """Return `times` baseline runs. If one fails, skip the subject and return an empty list."""
        runs = []
        for _ in range(times):
            run = self._rerun.run(subject, BASELINE_LIMIT_S, on_prepared=self._watch_baseline)
            if run.trouble:
                self._skip(subject, f"does not pass every time: {run.trouble}")
                return []
            runs.append(self._observe(run))
        return runs

    def baseline_exceptions(self, subject: str) -> Collection[str]:
        """Return the exceptions that a subject raises and catches without a flip."""
        if subject not in self._exceptions and subject in self.recordings:
            watch = partial(self._watch_baseline, traces_calls=True)
            run = self._rerun.run(subject, self._limit_s(subject), on_prepared=watch)
            self._exceptions[subject] = frozenset(self._observe(run).seen.raised)
        return self._exceptions.get(subject, ())

    def locate_in_baselines(self, flip: PlannedFlip) -> list[LocatedMessage]:
        """Return the message that a flip is aimed at, in each baseline run."""
        return [locate(flip, capture) for capture in self.recordings[flip.test].captures]

    # -- runs with a flip ----------------------------------------------------------------------

    def run(self, probe: Probe[TracedFlip]) -> SubjectRun:
        """Run a subject with a flip, and restore the subject if the flip had an effect.

        A subject that was skipped in the meantime does not run, so its flip is not delivered.
        """
        if probe.subject not in self.recordings:
            return NOT_RUN
        run = self._restore_after(probe.subject, self._run_with_flip(probe))
        return msgspec.structs.replace(run, state=None, wrong_facts=())  # they may be large

    def _restore_after(self, subject: str, run: SubjectRun) -> SubjectRun:
        """Restore the subject if the run makes that necessary, and return what is known now."""
        if run.evidence.has_effect:
            self.restore(subject)
        return run

    def _run_with_flip(self, probe: Probe[TracedFlip]) -> SubjectRun:
        subject, flip = probe.subject, probe.fault.flip
        baselines = self.locate_in_baselines(flip)
        watch = partial(self._watch_flip, probe.fault, baselines[-1])
        rerun = self._rerun.run(subject, self._limit_s(subject), flip, on_prepared=watch)
        flipped = locate(flip, rerun.capture)
        wrong_facts = first_differences(self.states[subject], rerun.state)
        wrong = tuple(map(str, wrong_facts))
        if not wrong and flip.by_path is not None and flip.by_path.varies:
            wrong = find_stored(rerun.receipt, self.states[subject], rerun.state)
        run = self._observe(rerun).with_evidence(
            wire=wire_evidence(flip, flipped, baselines), state_differs=bool(wrong)
        )
        return msgspec.structs.replace(
            run, sent=flipped.message, differences=wrong, wrong_facts=wrong_facts
        )

    def restore(self, subject: str) -> None:
        """Check that the subject passes again without a flip, restarting its process if needed.

        Skip the subject if it also fails in a new process.
        """

        def find_damage(run: Rerun) -> str:
            return next(iter(differences(self.states[subject], run.state)), "")

        self._watch_baseline()  # or a checksum that was overridden for the flip would stay wrong
        # The first run in a new process fills caches, so a no-op remedy allows a second run.
        remedies = (self.runner.renew, lambda: None)
        limit_s = self._limit_s(subject)
        trouble = self._rerun.restore(subject, limit_s, remedies=remedies, find_damage=find_damage)
        if trouble:
            reason = "no longer passes without a flip, even in a new process"
            self._skip(subject, f"{reason}; a flip may have left lasting damage: {trouble}")

    def _watch_baseline(self, *, traces_calls: bool = False) -> None:
        if self.inside is not None:
            self.inside.watch(None, ignores_flip=False, traces_calls=traces_calls)

    def _watch_flip(self, traced: TracedFlip, baseline: LocatedMessage) -> None:
        if self.inside is None:
            return
        is_overridden = traced.override is not ChecksumOverride.NOBODY
        if traced.flip.by_path is not None:
            self.inside.watch(
                NextFlip(), ignores_flip=is_overridden, traces_calls=traced.traces_calls
            )
            return
        damage = flipped_bytes(baseline.message, traced.flip.field, traced.flip.bit)
        if damage is not None and traced.override is ChecksumOverride.SENDER:
            damage = damage.reverse()
        self.inside.watch(damage, ignores_flip=is_overridden, traces_calls=traced.traces_calls)

    def _observe(self, run: Rerun) -> SubjectRun:
        """Return the run combined with the trace from inside its process."""
        trace = self.inside.seen() if self.inside is not None and run.was_called else None
        delivered = run.receipt is not None
        return SubjectRun(
            evidence=FlipEvidence(delivered=delivered, hung=run.hung, failure=run.failure),
            took_s=run.took_s,
            ended=time.time(),
            exchange=run.capture,
            state=run.state,
            seen=trace or CallTrace(),
            was_watched=trace is not None,
            receipt=run.receipt,
            began_clean=run.began_clean,
        )

    def _limit_s(self, subject: str) -> float:
        return max(MIN_HANG_S, HANG_FACTOR * self.recordings[subject].took_s)

    def _skip(self, subject: str, reason: str) -> None:
        self.recordings.pop(subject, None)
        self.skipped.append(Skipped(subject, reason))
