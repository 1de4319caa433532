"""One violation of the mixed workload, as the page draws it."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.journal.data_checks import KeyViolation
from straybit.report.suite.judged_test import JudgedTest
from straybit.report.suite.key_chart import KeyChart, chart_of
from straybit.report.suite.tones import Tone


@dataclass(frozen=True)
class ViolationView:
    """A violation in the trial that began at `trial_at_s` on the timeline of `row`."""

    violation: KeyViolation
    prefix: str
    trial_at_s: float
    row: JudgedTest

    @property
    def title(self) -> str:
        """What happened to its key."""
        parts = [self.violation.harm]
        if self.violation.promises:
            parts.append(f"broke {' and '.join(self.violation.promises)}")
        return ", and ".join(filter(None, parts))

    @property
    def tone(self) -> Tone:
        """Red if the test has failed with it."""
        is_quoted = any(self.violation.sentence in result.message for result in self.row.problems)
        return self.row.tone if is_quoted else Tone.PLAIN

    @property
    def chart(self) -> KeyChart:
        """The places of its faults and operations."""
        return chart_of(self.violation)
