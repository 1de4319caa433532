"""Report a comparison of backends: lines for a terminal, tables, and the verdict."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.journal.records import Error, Expectation, JournalRecord, Table
from straybit.outcome import WORDS_WIDTH, in_words
from straybit.search.campaign.reference.agreement import Agreement, GroupAgreement
from straybit.search.campaign.verdict import MAX_INVALID_SHARE
from straybit.targets.reference.settings import format_defences

MAX_NAMED_BACKENDS = 6
MAX_NAMED_FLIPS = 5


def describe_agreement(comparison: Agreement) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    overall = comparison.overall
    backends = " and ".join(comparison.backends[:MAX_NAMED_BACKENDS])
    yield f"{backends}: {_format_share(overall)} had the same outcome"
    for row in (*comparison.rows, overall):
        name = in_words(row.name).ljust(WORDS_WIDTH)
        yield f"  {name} {_format_share(row)} ({_format_interval(row)})"
    yield (
        f"  {comparison.undefended} of {overall.flips} without defences, "
        f"{comparison.invalid} without a verdict, not counted"
    )
    for differing in comparison.differing:
        yield f"{differing.flip} with {format_defences(differing.defences)}:"
        for backend, trial in differing.trials.items():
            yield f"  {backend:<9} {trial.outcome.words}: {trial.why}"


def tabulate(comparison: Agreement) -> Iterator[Table]:
    """Yield a table of the agreement by outcome, and a table of any flips that differ."""
    shares = [
        (row.name, _format_share(row), _format_interval(row))
        for row in (*comparison.rows, comparison.overall)
    ]
    yield Table(name="agreement", columns=("outcome", "same", "95% interval"), rows=tuple(shares))

    differences = []
    for differing in comparison.differing:
        for backend, trial in differing.trials.items():
            differences.append((differing.flip, backend, trial.outcome, trial.why, trial.replay))
    if differences:
        columns = ("flip", "backend", "outcome", "what happened", "repeat")
        yield Table(name="differences", columns=columns, rows=tuple(differences))


def conclude(comparison: Agreement, at_least: float) -> Iterator[JournalRecord]:
    """Yield the records that decide the verdict. `at_least` is the share that must agree."""
    overall = comparison.overall
    untried = len(comparison.untried)
    tried = overall.flips + comparison.invalid
    reasons = []
    if untried:
        names = ", ".join(comparison.untried[:MAX_NAMED_FLIPS])
        if untried > MAX_NAMED_FLIPS:
            names += " and others, which agreement.json lists"
        reasons.append(
            f"{untried} of {tried + untried} flips were not tried on every backend: {names}"
        )
    if comparison.invalid > MAX_INVALID_SHARE * tried:
        reasons.append(f"{comparison.invalid} of {tried} flips had no verdict")
    if comparison.lopsided and not untried:
        reasons.append(
            f"{comparison.lopsided}, so agreement proves little; "
            "use another seed or a larger sample"
        )
    for reason in reasons:
        yield Error(what=reason)

    # Count untried flips as agreeing, so that missing trials cannot cause a failure.
    comparable = overall.flips + untried
    has_failed = comparable > 0 and (overall.same + untried) / comparable < at_least
    if has_failed or not reasons:
        yield Expectation(
            text=f"at least {100 * at_least:g}% of the flips have the same outcome",
            met=not has_failed,
            detail=_format_share(overall),
        )


def _format_share(group: GroupAgreement) -> str:
    if not group.flips:
        return "none"
    return f"{group.same} of {group.flips}, {100 * group.same / group.flips:.1f}%"


def _format_interval(group: GroupAgreement) -> str:
    return f"{100 * group.low:.1f} to {100 * group.high:.1f}"
