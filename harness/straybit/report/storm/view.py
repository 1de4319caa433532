"""Arrange a storm for the page: one picture, a table by kind, and each round. No I/O."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.chaos.storm.coverage import coverage_by_kind, describe_effort
from straybit.journal import suite
from straybit.journal.records import PytestResult, SuiteTest
from straybit.journal.result import RunResult
from straybit.journal.storms import RoundFault, RoundVerdict, StormRecord, StormRound
from straybit.report.page import choose_ticks
from straybit.report.storm.spans import spans_of
from straybit.report.storm.summary import describe_checks, headline_of
from straybit.report.suite.row import SuiteRow
from straybit.report.suite.tones import Tone

COLOURS = 8
"""The number of colours for kinds of fault in storm.css."""
MAX_AXIS_IN_SECONDS = 300
"""The axis of a longer storm is in minutes."""
OTHER_LANE = "network"
"""The lane of faults that name no node."""

_STATUSES = {
    RoundVerdict.PASSED: suite.PASSED,
    RoundVerdict.FAILED: suite.FAILED,
    RoundVerdict.UNPROVEN: suite.ERROR,
}


@dataclass(frozen=True)
class RoundView:
    """A round. `row` presents it as a test, so that the page draws both in the same way."""

    record: StormRound
    row: SuiteRow


class StormView:
    """The storm with this `number` among those of the test in `row`."""

    def __init__(self, storm: StormRecord, row: SuiteRow, *, number: int) -> None:
        self.record = storm
        self._row = row
        self._anchor = f"{row.anchor}-storm-{number}"
        self.headline = headline_of(storm)
        self.effort = describe_effort(storm)
        self.checks = describe_checks(storm)
        self.kinds = coverage_by_kind(storm)
        self.colours = {kind: index % COLOURS for index, kind in enumerate(self.kinds)}
        self.rounds = [self._view_round(round_) for round_ in storm.rounds]
        ends = [round_.at_s + round_.took_s for round_ in storm.rounds]
        self.length_s = max(ends, default=0.0) or 1.0

    def _view_round(self, round_: StormRound) -> RoundView:
        status = _STATUSES[round_.verdict]
        if status == suite.FAILED and self._row.tone is not Tone.BAD:
            status = suite.XFAILED  # the test has expected it
        test = SuiteTest(
            id=round_.trial,
            status=status,
            results=(PytestResult(status=status, message=round_.reason),),
            backend=self._row.test.backend,
            pace=self._row.test.pace,
            spans=tuple(spans_of(round_, self.record.budget_s)),
            data=(round_.data,) if round_.data else (),
            log=round_.log,
        )
        anchor = f"{self._anchor}-round-{round_.number}"
        return RoundView(round_, SuiteRow(test, RunResult(), anchor=anchor))

    @property
    def lanes(self) -> dict[str, list[RoundFault]]:
        """The faults of each node."""
        lanes: dict[str, list[RoundFault]] = {node: [] for node in self.record.nodes}
        for round_ in self.record.rounds:
            for fault in round_.faults:
                for node in fault.nodes or (OTHER_LANE,):
                    lanes.setdefault(node, []).append(fault)
        return lanes

    @property
    def ticks(self) -> list[tuple[float, str]]:
        """The time and the label of each mark on the axis."""
        unit_s, unit = (1, "s") if self.length_s <= MAX_AXIS_IN_SECONDS else (60, "min")
        ticks = choose_ticks(0, self.length_s / unit_s)
        return [(tick * unit_s, f"{tick:g} {unit}") for tick in ticks]

    def percent(self, seconds: float) -> str:
        """Return a time as a share of the picture's width."""
        return f"{100 * seconds / self.length_s:.3f}%"
