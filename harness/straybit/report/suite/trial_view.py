"""One trial of a test: its faults, what caught them, and the nodes that they reached."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from straybit.journal.data_checks import PromiseVerdict
from straybit.journal.records import (
    Local,
    SpanKind,
    Trial,
)
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.facts import seconds
from straybit.report.picture import REACTIONS, ends_of
from straybit.report.suite.judged_test import JudgedTest
from straybit.report.suite.span_view import SpanView
from straybit.report.suite.tones import Tone
from straybit.report.suite.wording import (
    describe_faults,
    name_checks,
)


@dataclass(frozen=True)
class TrialView:
    """The trial at index `number` of the test in `row`, with its own `spans`."""

    trial: Trial
    number: int
    spans: list[SpanView]
    row: JudgedTest

    @cached_property
    def fault(self) -> str:
        """Its faults in words."""
        return describe_faults(self.trial.flips, self.trial.host_faults)

    @cached_property
    def outcome_tone(self) -> Tone:
        """The colour of its outcome."""
        trial = self.trial
        if trial.outcome is Outcome.INVALID:
            return Tone.DOUBT
        is_unexpected = trial.is_surprise or trial.expected not in (None, trial.outcome)
        if is_unexpected and self.row.tone is Tone.BAD:
            return Tone.BAD
        return Tone.GOOD if trial.outcome is Outcome.DETECTED else Tone.PLAIN

    @cached_property
    def _detections(self) -> list[SpanView]:
        kinds = (SpanKind.DETECTION, SpanKind.ALARM)
        return [view for view in self.spans if view.span.kind in kinds]

    @cached_property
    def tone(self) -> Tone:
        """The colour of `catch`."""
        is_missed = any(view.tone is Tone.BAD for view in self._detections)
        return Tone.BAD if is_missed else self.outcome_tone

    @cached_property
    def catch(self) -> str:
        """Which defence caught the fault, or what happened instead."""
        trial = self.trial
        parts = []
        for view in self._detections:
            if view.tone is Tone.BAD:
                verb = "not caught by" if view.span.took_s is None else "too late:"
                parts.append(f"{verb} {view.span.what}")
        if trial.outcome is Outcome.INVALID:
            return "; ".join(parts) or trial.outcome.words
        if checks := name_checks(trial):
            parts.append(f"caught by {checks}")
        for view in self._detections:
            if view.span.kind is SpanKind.ALARM and view.tone is Tone.GOOD:
                parts.append(view.span.what)
        parts = parts or ["not caught"]
        if trial.outcome is not Outcome.DETECTED:
            parts.append(self.outcome)
        return "; ".join(parts)

    @property
    def outcome(self) -> str:
        """Its outcome in words, and whether harm was expected."""
        outcome = self.trial.outcome
        if outcome is Outcome.MASKED and PromiseVerdict.BROKEN in self.row.verdicts.values():
            return "no lasting damage"
        if outcome is Outcome.MASKED and not self.row.is_harmless:
            return "no wrong data"
        words = "silent damage" if outcome is Outcome.SILENT else outcome.words
        is_expected_harm = outcome in DANGEROUS and outcome is self.trial.expected
        return f"{words}, as expected" if is_expected_harm else words

    def nodes(self) -> Iterator[tuple[str, str, Tone]]:
        """Yield each node that the fault reached, what happened there, and its colour."""
        trial = self.trial
        harm = Tone.BAD if self.outcome_tone is Tone.BAD else Tone.PLAIN
        receivers = dict.fromkeys(ends_of(receipt)[1] for receipt in trial.receipts)
        detectors = dict.fromkeys(detection.service for detection in trial.detections)
        for name in filter(None, receivers | detectors):
            if name in detectors:
                yield name, "detected it", Tone.GOOD
            elif name in trial.believed_s:
                continue
            elif len(receivers) == 1 and trial.local in REACTIONS.keys() - {Local.REFUSED}:
                yield name, REACTIONS[trial.local], harm
            else:  # the record does not say which of several receivers was harmed
                yield name, "received the message", Tone.PLAIN
        for name, at_s in sorted(trial.believed_s.items(), key=lambda pair: pair[1]):
            yield name, f"found wrong after {seconds(max(0.0, at_s - (trial.at_s or 0.0)))}", harm
        for name in trial.reached:
            if name not in trial.believed_s:
                _, is_link, server = name.partition(":")
                yield f"a client of {server}" if is_link else name, "got a wrong value", harm
