"""The judge of a check: repeat one flip until its effect and what detected it are known."""

from __future__ import annotations

import msgspec

from straybit.apps.scan.driver import CheckDriver
from straybit.apps.scan.judge import FlipResult, result_of
from straybit.apps.scan.moving import weigh
from straybit.apps.scan.observation import SubjectRun
from straybit.apps.scan.refusals import is_ciphertext, without_unrelated_check
from straybit.apps.scan.result import Repetition
from straybit.apps.scan.tails import change_in_tail
from straybit.apps.scan.tracing.explain import (
    TLS,
    Explanation,
    TracedFlip,
    explain,
    explain_from_outside,
    flipped_bytes,
    is_unread,
    may_have_used_damage,
)
from straybit.apps.scan.witness import (
    POSSIBLE_CHECK,
    WITNESSED,
    may_be_dropped,
    reaction_of,
    witness_of,
)
from straybit.engine.capture.candidates import ENCRYPTED, PlannedFlip, value_at
from straybit.engine.capture.change import changed_value
from straybit.engine.capture.long_bodies import unrecorded_bytes
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.experiment.confirm import happens_again, untainted
from straybit.engine.experiment.model import Attempts, Probe
from straybit.report.values import ChangedValue, decoded_change
from straybit_faults.wire import Direction

FINDINGS = frozenset({FlipResult.HUNG, FlipResult.RETURNED, FlipResult.STORED})
"""Results that are reported only if the same flip produces them twice, or shows in them."""

Explained = Attempts[TracedFlip, SubjectRun, tuple[SubjectRun, bool]]
"""Attempts that return a run with complete evidence, and whether its effect happened twice."""


class FlipJudge:
    """Judges flips by the baseline runs of `driver`. `confirms` enables repeating findings."""

    def __init__(self, driver: CheckDriver, *, confirms: bool = True) -> None:
        self._driver = driver
        self._confirms = confirms
        self._explanations: dict[tuple[object, ...], Explanation] = {}
        """Cached explanations of earlier flips, keyed by test, value and test result."""
        self._witnessed: dict[PlannedFlip, SubjectRun] = {}
        """The run with each witness."""

    def __call__(self, probe: Probe[TracedFlip]) -> Attempts[TracedFlip, SubjectRun, Repetition]:
        """See Judge."""
        flip = probe.fault.flip
        baseline = self._driver.locate_in_baselines(flip)[-1].message
        run = yield probe
        if not (flip.control or run.shows_flip) and probe.subject in self._driver.recordings:
            run = yield from untainted(probe, run, lambda run: run.evidence.has_effect)
        is_certain = True
        change = changed_value(run.sent, *run.flipped_bit(flip))
        if flip.by_path is not None and run.receipt is not None and run.receipt.was:
            receipt = run.receipt
            about = flip.kind if run.sent is None else run.sent.identity
            change = decoded_change(about, receipt.was, receipt.became, receipt.refused_by)
        elif run.receipt and run.sent and flip.bit // 8 in unrecorded_bytes(run.sent, flip.field):
            change = change_in_tail(run.receipt)
        if not flip.control and run.evidence.delivered:
            run, is_certain = yield from self._explain(probe, run)
            run = weigh(flip, _with_refusal_by_format(run, change))
        result = result_of(run.evidence)
        return Repetition(
            planned=_with_value_hit(flip, run.sent, baseline),
            ending=result,
            evidence=run.evidence,
            receipt=run.receipt,
            change=change,
            differences=run.differences,
            confirmed=is_certain or result not in FINDINGS,
        )

    def _explain(self, probe: Probe[TracedFlip], run: SubjectRun) -> Explained:
        """Find out what detected the flip, and add that to the evidence."""
        flip = probe.fault.flip
        if flip.is_encrypted:
            # A record without any effect was never read, such as the one that ends a connection.
            is_read = run.evidence.has_effect
            return run.with_evidence(check=TLS if is_read else "", is_unread=not is_read), True
        if not run.was_watched:
            return (yield from self._explain_unwatched(probe, run))
        if is_unread(run, flipped_bytes(run.sent, *run.flipped_bit(flip))):
            return run.with_evidence(is_unread=True), True
        return (yield from self._explain_watched(probe, run))

    def _explain_unwatched(self, probe: Probe[TracedFlip], run: SubjectRun) -> Explained:
        """Explain a run of a command, or of a test whose process died."""
        flip = probe.fault.flip
        completed = self._complete_from_outside(flip, run)
        if result_of(completed.evidence) is FlipResult.NOTICED and not completed.evidence.by_check:
            return (yield from self._explain_refusal(probe, completed)), True
        if may_be_dropped(flip, completed, changed_value(run.sent, *run.flipped_bit(flip))):
            witnessed = yield from self._flip_witness(probe, run)
            if witnessed is not None and witnessed.evidence.failure is not None:
                return completed.with_evidence(possible_check=POSSIBLE_CHECK, is_wrong=False), True
        if result_of(completed.evidence) not in FINDINGS or run.shows_flip or not self._confirms:
            return completed, True

        def effect_of(attempt: SubjectRun) -> FlipResult:
            return result_of(self._complete_from_outside(flip, attempt).evidence)

        is_certain, _ = yield from happens_again(probe, run, effect_of)
        return completed, is_certain

    def _explain_refusal(
        self, probe: Probe[TracedFlip], run: SubjectRun
    ) -> Attempts[TracedFlip, SubjectRun, SubjectRun]:
        """Look for a check behind a refusal that does not name one."""
        flip = probe.fault.flip
        if run.sent is None or probe.subject not in self._driver.recordings:
            return run
        baseline = self._driver.locate_in_baselines(flip)[-1].message
        is_compared = self._is_compared(probe.subject)
        if baseline is None or may_have_used_damage(run.evidence, is_compared=is_compared):
            return run
        if flip.value == ENCRYPTED:
            return run.with_evidence(is_ciphertext=is_ciphertext(baseline.data, run.sent.data))

        # A test may compare a checksum itself, so only its server's refusal counts.
        is_refused_by_server = flip.direction is Direction.UP and bool(run.refusals)
        is_credible = run.evidence.is_impartial or is_refused_by_server
        if not is_credible:
            return run
        witnessed = yield from self._flip_witness(probe, run)
        if witnessed is None or reaction_of(witnessed) != reaction_of(run):
            return run
        return run.with_evidence(check=WITNESSED)

    def _flip_witness(
        self, probe: Probe[TracedFlip], run: SubjectRun
    ) -> Attempts[TracedFlip, SubjectRun, SubjectRun | None]:
        """Return a run with the flip's witness; None if it has none, or it was not delivered."""
        flip = probe.fault.flip
        if run.sent is None or probe.subject not in self._driver.recordings:
            return None
        baseline = self._driver.locate_in_baselines(flip)[-1].message
        witness = None if baseline is None else witness_of(flip, baseline)
        if witness is None or witness != witness_of(flip, run.sent):
            return None
        if witness not in self._witnessed:
            self._witnessed[witness] = yield Probe(probe.subject, TracedFlip(witness))
        witnessed = self._witnessed[witness]
        return witnessed if witnessed.evidence.delivered else None

    def _complete_from_outside(self, flip: PlannedFlip, run: SubjectRun) -> SubjectRun:
        recording = self._driver.recordings.get(flip.test)
        baseline = Capture() if recording is None else recording.captures[-1]
        evidence = explain_from_outside(
            without_unrelated_check(flip, run, baseline),
            changed_value(run.sent, *run.flipped_bit(flip)),
            is_impartial=self._driver.runner.is_impartial,
            is_compared=self._is_compared(flip.test),
        )
        return msgspec.structs.replace(run, evidence=evidence)

    def _is_compared(self, subject: str) -> bool:
        """Return whether everything that a subject leaves behind is compared."""
        state = self._driver.states.get(subject)
        return state is not None and state.has_content and not state.has_gaps

    def _explain_watched(self, probe: Probe[TracedFlip], run: SubjectRun) -> Explained:
        """Explain a run of a test by tracing its checksums and exceptions."""
        flip = probe.fault.flip
        baseline_listed = self._driver.listed[probe.subject]
        saw_damage = bool(run.seen.digests.of_damage)
        if not (run.evidence.has_effect or saw_damage or run.seen.listed > baseline_listed):
            return run, True
        key = (probe.subject, flip.value_key, run.end, saw_damage, run.seen.listed)
        explanation = self._explanations.get(key)
        if explanation is None or not (flip.value and explanation.is_certain):
            explanation = yield from explain(
                probe,
                run,
                listed=baseline_listed,
                baseline_exceptions=lambda: self._driver.baseline_exceptions(probe.subject),
            )
            self._explanations[key] = explanation
        completed = run.with_evidence(
            check=explanation.check, raised=explanation.raised, is_wrong=explanation.is_wrong
        )
        return completed, explanation.is_certain


def _with_refusal_by_format(run: SubjectRun, change: ChangedValue | None) -> SubjectRun:
    """Credit the checksum of a format, such as gzip, if the receiver refused the flip.

    If the flip had no effect at all, nobody has unpacked the value.
    """
    evidence = run.evidence
    if change is None or not change.refused_by or evidence.check:
        return run
    if evidence.noticed_by:
        return run.with_evidence(check=change.refused_by)
    return run.with_evidence(is_unread=not evidence.has_effect)


def _with_value_hit(
    flip: PlannedFlip, message: CapturedMessage | None, baseline: CapturedMessage | None
) -> PlannedFlip:
    """Return the flip with the name of the value that it really hit: values may have moved."""
    if flip.by_path is not None:
        return flip
    if message is None or baseline is None or message.data == baseline.data:
        return flip
    value = value_at(message, flip.field, flip.bit)
    if value == value_at(baseline, flip.field, flip.bit):
        return flip
    return msgspec.structs.replace(flip, value=value)
