"""All runs of one test, which share a row on the page and in the summary."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.journal import suite
from straybit.report.suite.rates import Tally, rank_run
from straybit.report.suite.row import SuiteRow
from straybit.report.suite.tones import Tone, tone_of


class SuiteEntry:
    """A test with its `rows`, one for each repetition or job. The `worst` stands for them all."""

    def __init__(self, tally: Tally, rows: Sequence[SuiteRow]) -> None:
        self.tally = tally
        self.rows = rows
        self.worst = min(rows, key=_rank_row)
        self.status = tally.status
        self.name = tally.id.partition("::")[2] or tally.id
        self.took_s = sum(row.test.took_s for row in rows)

    @property
    def tone(self) -> Tone:
        """Its colour. A test that passed only in some of its attempts or jobs is not green."""
        is_partial = self.status == suite.NOT_RUN and len(self.rows) > 1
        return Tone.DOUBT if is_partial or self.status == suite.RERUN else tone_of(self.status)

    @property
    def needs_attention(self) -> bool:
        """Whether some run failed, or has no verdict."""
        return self.tone in (Tone.BAD, Tone.DOUBT)

    @property
    def is_notable(self) -> bool:
        """Whether it uses straybit, or needs attention."""
        return self.needs_attention or any(row.test.uses_straybit for row in self.rows)

    @property
    def broken_promises(self) -> list[str]:
        """The promises that any run has broken."""
        verdicts = (pair for row in self.rows for pair in row.verdicts.items())
        return list(dict.fromkeys(name for name, verdict in verdicts if verdict == "broken"))

    @property
    def keywords(self) -> str:
        """What the filter searches, apart from the text of the closed row."""
        return " ".join(dict.fromkeys(row.keywords for row in self.rows))


def _rank_row(row: SuiteRow) -> tuple[int, bool]:
    test = row.test
    saw_harm = bool(test.earlier_summaries or (test.summary and test.summary.saw_harm))
    return rank_run(test.status), not saw_harm
