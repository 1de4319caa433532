"""How one test of a pytest run has ended. The colours of all its parts depend on that."""

from __future__ import annotations

from functools import cached_property

from straybit.journal import suite
from straybit.journal.data_checks import PromiseVerdict
from straybit.journal.records import (
    PytestResult,
    SuiteTest,
)
from straybit.journal.result import RunResult
from straybit.report.storm.summary import judge_promises
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.promises import list_promises
from straybit.report.suite.tones import Tone, tone_of
from straybit.report.suite.wording import (
    describe_defences,
)


class JudgedTest:
    """One test. `anchor` is its id on the page."""

    def __init__(self, test: SuiteTest, result: RunResult, *, anchor: str) -> None:
        self.test = test
        self.anchor = anchor
        self.tone = tone_of(test.status)
        file, _, name = test.id.partition("::")
        self.file = file if name else ""
        self.name = name or file
        self.defences = "" if test.defended == result.defended else describe_defences(test.defended)
        """Its defences, if other tests had different ones."""
        self.promises = list_promises(test.data)

    @property
    def has_lost_data(self) -> bool:
        """Whether a write was lost, or a hot key harmed."""
        counts = DataAmounts.of(self.test.data)
        return bool(counts.lost or counts.harmed_keys)

    @cached_property
    def verdicts(self) -> dict[str, PromiseVerdict]:
        """The worst verdict on each promise in any of its trials and storms."""
        worst: dict[str, PromiseVerdict] = {}
        verdicts = [(promise.name, promise.verdict) for _, promise in self.promises]
        for storm in self.test.storms:
            verdicts += judge_promises(storm)
        for name, verdict in verdicts:
            has_held = worst.get(name) in (None, PromiseVerdict.HELD)
            if has_held or verdict is PromiseVerdict.BROKEN:
                worst[name] = verdict
        return worst

    @property
    def needs_attention(self) -> bool:
        """Whether the test failed, or has no verdict."""
        return self.tone in (Tone.BAD, Tone.DOUBT)

    @property
    def is_harmless(self) -> bool:
        """Whether it has passed, and some write succeeded during each of its faults."""
        return not self.needs_attention and not any(check.was_outage for check in self.test.data)

    @property
    def problems(self) -> list[PytestResult]:
        """Its failures and errors."""
        statuses = (suite.FAILED, suite.ERROR)
        return [result for result in self.test.results if result.status in statuses]

    @property
    def attempts(self) -> list[str]:
        """How each earlier attempt ended, whether straybit or pytest-rerunfailures repeated it."""
        reruns = [result for result in self.test.results if result.status == suite.RERUN]
        lines = ["rerun: " + result.message.partition("\n")[0] for result in reruns]
        return lines + [f"no verdict: {why}" for why in self.test.earlier_attempts]

    @property
    def reason(self) -> str:
        """Why the test has its status; empty if it passed."""
        if self.test.status == suite.INTERRUPTED:
            return "it was running when the run ended"
        return self.test.reason
