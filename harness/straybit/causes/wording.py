"""The lines that tell a user about causes and their remedies."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from itertools import zip_longest

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Advice, Cause, Defect
from straybit.quoting.excerpts import one_line

NOT_TRIED = "straybit has not tried this advice on your application."
"""It can only try the typed changes of a compose file."""
_WITHOUT_LABEL = frozenset(
    {
        CauseKind.CALLER_STAYS_BROKEN,
        CauseKind.CALLER_LOSES_SUBSCRIPTION,
        CauseKind.CALLER_STARTS_SLOWLY,
        CauseKind.PROXY_MISSES_STORE,
        CauseKind.JOB_REDELIVERED_LATE,
    }
)
"""The kinds whose evidence says by itself how certain it is."""


def describe_advice(advice: Iterable[Advice | Defect]) -> Iterator[str]:
    """Yield the lines of a failure's full message."""
    parts = list(advice)
    for part, following in zip_longest(parts, parts[1:]):
        if isinstance(part, str):
            yield part
        elif isinstance(part, Defect):
            yield part.sentence
            yield from describe_advice(part.advice)
        else:
            yield describe_cause(part)
            yield from part.notes
            if not _shares_remedy(part, following):
                yield from describe_remedy(part)


def _shares_remedy(cause: Cause, other: Advice | Defect | None) -> bool:
    """One change may mend several causes, such as two folders without a volume."""
    if not isinstance(other, Cause) or cause.notes or cause.alternatives:
        return False
    return (cause.kind, cause.remedy) == (other.kind, other.remedy)


def describe_cause(cause: Cause) -> str:
    """Return the line that names a cause."""
    if cause.kind in _WITHOUT_LABEL:
        return one_line(cause.evidence)
    label = "Possible cause" if cause.is_only_possible else "Likely cause"
    if cause.risks:
        label = f"Cause of {quote_risks(cause.risks)}"
    return one_line(f"{label}{in_store(cause.store)}: {cause.evidence}")


def describe_remedy(cause: Cause) -> list[str]:
    """Return the lines of a cause's remedy, and of its alternatives."""
    lines = []
    if remedy := cause.remedy:
        lines += f"To prevent it: {remedy.text}".split("\n")
        if not remedy.changes:
            lines.append(NOT_TRIED)
    return [*lines, *cause.alternatives]


def quote_risks(risks: Iterable[str]) -> str:
    """Return some kinds of harm in the quotes with which a test accepts them."""
    return " and ".join(map(json.dumps, risks))


def in_store(name: str) -> str:
    """Return ` in db`, or an empty string for a store without a name."""
    return f" in {name}" if name else ""
