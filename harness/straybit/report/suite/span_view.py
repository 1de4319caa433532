"""One bar of a test's timeline, with its colour and its words."""

from __future__ import annotations

import math
from dataclasses import dataclass

from straybit.journal.records import (
    SpanKind,
    TimelineSpan,
)
from straybit.report.facts import seconds
from straybit.report.suite.judged_test import JudgedTest
from straybit.report.suite.tones import Tone
from straybit.report.suite.wording import (
    describe_budget,
)


@dataclass(frozen=True)
class SpanView:
    """A span of the test in `row`."""

    span: TimelineSpan
    row: JudgedTest

    @property
    def tone(self) -> Tone:
        """The colour of its bar."""
        span = self.span
        if span.budget_s is None or self.row.tone is Tone.DOUBT:
            return Tone.PLAIN
        if not span.is_over_budget:
            return Tone.GOOD
        return Tone.BAD if span.asserted and self.row.tone is Tone.BAD else Tone.PLAIN

    @property
    def share(self) -> float:
        """The part of its budget that it took: above 1 if it was late."""
        if self.span.took_s is None:
            return math.inf
        if not self.span.budget_s:
            return math.inf if self.span.is_over_budget else 0.0
        return self.span.took_s / self.span.budget_s

    @property
    def label(self) -> str:
        """What follows its kind in the timeline."""
        what = self.span.what
        match self.span.kind:
            case SpanKind.DETECTION:
                return f"by {what}"
            case SpanKind.REPAIR:
                return "by the test"
            case SpanKind.RECOVERY:
                return "until the cluster worked again"
        return what

    @property
    def took(self) -> str:
        """Its duration in words."""
        if self.span.took_s is not None:
            return seconds(self.span.took_s) if self.span.took_s else "at once"
        if self.span.kind is SpanKind.FAULT:
            return "to the end"
        if self.span.kind is SpanKind.RECOVERY and self.row.has_lost_data:
            return "lost data"
        return "unfinished" if self.span.kind is SpanKind.REPAIR else "never"

    @property
    def budget(self) -> str:
        """Its budget in words; empty if it has none."""
        if self.span.budget_s is None:
            return ""
        budget = f"budget {describe_budget(self.span.budget_s, self.row.test.pace)}"
        is_excused = self.span.is_over_budget and not self.span.asserted
        return f"{budget}, not asserted" if is_excused else budget
