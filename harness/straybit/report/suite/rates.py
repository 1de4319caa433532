"""The runs of one test as rates, such as `lost writes in 3 of 10 runs`. No I/O.

A run is a repetition by pytest-repeat, the test in one of several merged folders,
or an earlier attempt that failed or saw harm.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from straybit.journal import suite
from straybit.journal.attempts import AttemptSummary
from straybit.journal.records import SuiteTest, Trial
from straybit.report.facts import seconds
from straybit.report.suite.cells import NOT_CHECKED, UNKNOWN, summarize_stored

_WORST_FIRST = (
    suite.FAILED,
    suite.ERROR,
    suite.INTERRUPTED,
    suite.NOT_RUN,
    suite.RERUN,
    suite.XFAILED,
    suite.XPASSED,
    suite.PASSED,
    suite.SKIPPED,
)
"""A pass must hide neither an expected failure nor a run that is missing."""
_WITH_VERDICT = (suite.PASSED, suite.XPASSED, suite.XFAILED)
_UNCOUNTED = {suite.SKIPPED: "skipped", suite.NOT_RUN: "not run"}


def rank_run(status: str) -> int:
    """Return a sort key that puts the worst run of a test first."""
    return _WORST_FIRST.index(status) if status in _WORST_FIRST else len(_WORST_FIRST)


@dataclass(frozen=True)
class Tally:
    """All `runs` of the test `id`. Its `status` is the worst of them."""

    id: str
    status: str
    runs: Sequence[AttemptSummary]

    @property
    def has_trials(self) -> bool:
        """Whether any run had a trial or a storm."""
        return any(run.data for run in self.runs)

    @property
    def faults(self) -> list[str]:
        """The kinds of fault in any run."""
        return list(dict.fromkeys(fault for run in self.runs for fault in run.faults))

    @property
    def storm_gap(self) -> str:
        """How little the weakest storm has done; empty if every kind of fault took effect."""
        storms = [run.storm for run in self.runs if run.storm]
        short = [storm for storm in storms if storm.reached < max(storm.kinds, 1)]
        if not short:
            return ""
        weakest = min(short, key=lambda storm: storm.reached)
        if not weakest.reached:
            return "no fault took effect"
        return f"only {weakest.reached} of {weakest.kinds} kinds"

    @property
    def longest_outage_s(self) -> float | None:
        """The longest of any run."""
        outages = [run.longest_outage_s for run in self.runs]
        return max((outage_s for outage_s in outages if outage_s is not None), default=None)

    @property
    def data(self) -> str:
        """What became of the data, and which runs do not count."""
        if len(self.runs) == 1:
            return self.runs[0].data
        return "; ".join(filter(None, [", ".join(self._data_rates), self._uncounted]))

    @property
    def recovery(self) -> str:
        """How often something went wrong with the recovery, and its longest time."""
        if len(self.runs) == 1:
            return self.runs[0].recovery
        parts = self._setback_rates
        if times := [run.recovered_s for run in self._counted if run.recovered_s is not None]:
            parts.append(f"up to {seconds(max(times))}")
        return ", ".join(parts) or UNKNOWN

    @property
    def rates(self) -> str:
        """All rates in one line; empty for a single run."""
        if len(self.runs) == 1:
            return ""
        rates = self._data_rates + self._setback_rates
        return "; ".join(filter(None, [", ".join(rates), self._uncounted]))

    @property
    def _counted(self) -> list[AttemptSummary]:
        return list(filter(_counts, self.runs))

    @property
    def _data_rates(self) -> list[str]:
        runs = self._counted
        labels = [harm for run in runs for harm in run.harms]
        is_harmed = bool(labels)
        if any(run.status == suite.FAILED and not run.saw_harm for run in runs):
            labels += [run.status for run in runs if run.status == suite.FAILED]
        if not self.has_trials:
            return self._as_rates(labels or [run.status for run in runs])
        states = [run.data or NOT_CHECKED for run in runs if not run.harms]
        labels += [state for state in states if not (is_harmed and state == "intact")]
        return self._as_rates(labels)

    @property
    def _setback_rates(self) -> list[str]:
        return self._as_rates(setback for run in self._counted for setback in run.setbacks)

    def _as_rates(self, labels: Iterable[str]) -> list[str]:
        total = len(self._counted)
        runs = "1 run" if total == 1 else f"{total} runs"
        return [f"{label} in {count} of {runs}" for label, count in Counter(labels).items()]

    @property
    def _uncounted(self) -> str:
        others = [run for run in self.runs if not _counts(run)]
        counts = Counter(_UNCOUNTED.get(run.status, "without a verdict") for run in others)
        more = " more" if self._counted else ""
        return ", ".join(f"{count}{more} {words}" for words, count in counts.items())


def _counts(run: AttemptSummary) -> bool:
    """Return whether a run counts towards a rate. Harm always does, and doubt never."""
    if run.saw_harm or run.status == suite.FAILED:
        return True
    return run.has_verdict and run.status in _WITH_VERDICT


def base_id(test: SuiteTest) -> str:
    """Return the id that all runs of a test share."""
    return test.repeat_of or test.id


def tally_tests(tests: Sequence[SuiteTest], trials: Sequence[Trial] = ()) -> list[Tally]:
    """Return a tally for each test, in order. Only older journals need their `trials`."""
    runs: dict[str, list[AttemptSummary]] = defaultdict(list)
    statuses: dict[str, list[str]] = defaultdict(list)
    for test in tests:
        id_ = base_id(test)
        last = summarize_stored(test, trials) or AttemptSummary(status=test.status)
        runs[id_] += [*test.earlier_summaries, last]
        statuses[id_].append(test.status)
        if test.earlier_summaries:
            statuses[id_].append(suite.RERUN)
    return [Tally(id_, min(statuses[id_], key=rank_run), runs[id_]) for id_ in runs]
