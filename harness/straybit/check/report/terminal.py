"""The result of a check for a terminal of 80 columns, readable without colour; pure."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence

from straybit.check.report.coverage import MEANING, MessageCoverage, coverage_of, headline, names_of
from straybit.check.report.findings import remedies, sentence, worst
from straybit.check.report.notes import notes
from straybit.check.result import Result

WIDTH = 79
NAME = 36
ROWS = 30
"""Number of kinds of messages in the table, those with the lowest coverage; the report has all."""
NAMES = 8
"""Number of messages whose unprotected values are named."""
COLUMNS = ("flips", "check", "luck", "wrong", "hung", "pass", "cover")


def result_lines(result: Result) -> Iterator[str]:
    """Yield the verdict in a sentence, a table like a coverage report, the worst findings,
    and what was left out.
    """
    coverage = coverage_of(result.repetitions)
    if not coverage.rows:
        return
    yield from _wrap(headline(result, coverage))
    yield ""
    yield f"{'message':<{NAME}}" + "".join(f"{name:>6}" for name in COLUMNS)
    yield "-" * WIDTH
    names = shorten([row.name for row in coverage.rows[:ROWS]])
    yield from map(_line, coverage.rows, names)
    if len(coverage.rows) > ROWS:
        yield (
            f"(the {ROWS} kinds of messages with the lowest coverage; "
            f"the report has all {len(coverage.rows)})"
        )
    yield "-" * WIDTH
    yield _line(coverage.total, coverage.total.name)
    yield ""
    for verdict, meaning in MEANING.items():
        names = list(names_of(coverage, verdict))
        if names:
            more = f"; and {len(names) - NAMES} more" if len(names) > NAMES else ""
            yield from _wrap(
                f"{meaning.capitalize()}: {'; '.join(names[:NAMES])}{more}.", indent="  "
            )
    found = worst(result.repetitions)
    for number, one in enumerate(found, 1):
        yield from _wrap(f"{number}. {sentence(one)}", indent="   ")
    for text in remedies(found):
        yield from _wrap(f"What helps: {text}.")
    for text in notes(result):
        yield from _wrap(f"- {text}", indent="  ")


def shorten(names: Sequence[str]) -> list[str]:
    """Return names that fit into the table and stay distinguishable.

    They are cut where most of them agree.
    """
    for end in range(NAME // 2, NAME - 5):
        short = [
            name if len(name) < NAME else f"{name[: NAME - 4 - end]}...{name[-end:]}"
            for name in names
        ]
        if len(set(short)) == len(set(names)):
            return short
    return [
        name if len(name) < NAME else f"{name[: NAME - 10]}... {number}"
        for number, name in enumerate(names, 1)
    ]


def _line(row: MessageCoverage, name: str) -> str:
    flips, by_check, by_luck, returned, stored, hung, passed = row.counts
    counts = (flips, by_check, by_luck, returned + stored, hung, passed)
    cover = f"{row.percent:>5}%" if row.values else f"{'-':>6}"
    return f"{name:<{NAME}}" + "".join(f"{count:>6}" for count in counts) + cover


def _wrap(text: str, indent: str = "") -> list[str]:
    return textwrap.wrap(text, WIDTH, subsequent_indent=indent, break_on_hyphens=False)
