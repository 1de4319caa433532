"""What a running test is doing, in one line. No I/O."""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace
from rich.progress_bar import ProgressBar
from rich.table import Column, Table
from rich.text import Text

from straybit.chaos.durations import format_duration
from straybit.chaos.storm.coverage import describe_round
from straybit.chaos.trial.trials import Trials
from straybit.journal.storms import RoundVerdict, StormRecord
from straybit.quoting import gate
from straybit.report.suite.wording import name_faults
from straybit.waiting import Wait

BAR_WIDTH = 8


@dataclass(frozen=True)
class Status:
    """A wait during an `activity`, as plain text or for rich. Among others, it has a `test`."""

    activity: str
    wait: Wait
    waited_s: float
    test: str = ""

    @property
    def _text(self) -> str:
        text = f"waiting for {self.wait.what}" if self.wait.what else "running"
        if self.activity:
            text += f" ({self.activity})"
        return gate.quote(f"{self.test}: {text}" if self.test else text)

    @property
    def _time(self) -> str:
        limit_s = self.wait.at_most_s
        if limit_s is None:
            return f"{self.waited_s:.0f} s so far"
        if self.waited_s > limit_s:  # a busy machine gets longer, and a last read has to end
            return f"{self.waited_s:.0f} s; a busy machine gets more than {limit_s:.0f} s"
        return f"{self.waited_s:.0f} s of at most {limit_s:.0f} s"

    def __str__(self) -> str:
        return f"{self._text}: {self._time}"

    def __rich__(self) -> Table:
        rest = Column(no_wrap=True, ratio=1)
        row = Table.grid(Column(), Column(no_wrap=True), rest, padding=(0, 1), expand=True)
        bar = ProgressBar(self.wait.at_most_s, self.waited_s, width=BAR_WIDTH)
        row.add_row(bar, Text(self._time, "cyan"), Text(self._text))
        return row


def describe_activity(trials: Trials) -> str:
    """Name the faults of the running trial that are active, or else those that ended last."""
    trial = trials.running
    if trial is None or not trial.history.periods:
        return ""
    periods = trial.history.periods
    last_start = max(period.began for period in periods)
    active = [period for period in periods if period.ended is None]
    latest = active or [one for one in periods if (one.ended or 0.0) >= last_start]
    return name_faults(replace(trial.history, faults=latest, side_faults=[])).removeprefix("the ")


def describe_start(storm: StormRecord) -> str:
    """Say how long a storm will take."""
    limits = [format_duration(storm.seconds)] if storm.seconds else []
    if storm.max_rounds:
        noun = "round" if storm.max_rounds == 1 else "rounds"
        limits.append(f"{storm.max_rounds} {noun} with faults")
    return f"starting a storm of {' or '.join(limits)}, seed {storm.seed}"


def describe_last_round(storm: StormRecord) -> str:
    """Say how far a storm has come. The reason for a failed round is left to the failure."""
    last = storm.rounds[-1]
    if last.verdict is RoundVerdict.FAILED:
        last = replace(last, reason="", recovery=None)
    of_time = (last.at_s + last.took_s) / storm.seconds if storm.seconds else 0.0
    # The first and the last round have no fault, and come on top of the limit.
    of_rounds = last.number / (storm.max_rounds + 2) if storm.max_rounds else 0.0
    return f"[{min(1.0, max(of_time, of_rounds)):4.0%}] {describe_round(last)}"
