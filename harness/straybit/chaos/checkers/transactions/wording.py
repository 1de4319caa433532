"""Describe a case of an anomaly in plain sentences.

Its transactions are called T1, T2 and so on.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from straybit.chaos.checkers.transactions.anomalies import Anomaly, Case, Dependency, Link
from straybit.chaos.checkers.transactions.lists import Values, reads_of
from straybit.chaos.history.operations import Operation, Status, TrialStage
from straybit.journal.data_checks import CaseArrow, CaseTransaction, IsolationCase

_ENDINGS = {
    Status.OK: "committed",
    Status.REFUSED: "was rolled back",
    Status.UNKNOWN: "got no answer to its commit",
}
_ARROWS = {
    Link.WRITE_WRITE: ("wrote first", "{1} appended to list {key} after it"),
    Link.WRITE_READ: ("was read by", "{1} read what it appended to list {key}"),
    Link.READ_WRITE: ("did not see", "it did not see what {1} appended to list {key}"),
}
_CONCLUSIONS = {
    Anomaly.LOST_APPEND: "{1} took effect, but its {value} is not in list {key}.",
    Anomaly.INVENTED_VALUE: "Nobody has appended {value} to list {key}.",
    Anomaly.DUPLICATED_APPEND: "{1} appended {value} to list {key} only once.",
    Anomaly.OWN_WRITE_UNSEEN: "List {key} should end with just what {0} had appended by then.",
    Anomaly.ABORTED_READ: "So {0} saw {value}, which was never committed.",
    Anomaly.INTERMEDIATE_READ: "So {0} saw list {key} in the middle of {1}.",
    Anomaly.INCOMPATIBLE_ORDERS: "A list only grows at its end, so one of these was undone.",
    Anomaly.NONREPEATABLE_READ: "List {key} changed between two reads of one transaction.",
    Anomaly.LOST_UPDATE: (
        "No order fits. If {0} had computed a new value from its read, as for a counter, "
        "it would have overwritten that of {1}."
    ),
}
_NO_ORDER = "No order fits, so they did not act as if they had run one after the other."


def explain_case(case: Case, start: float) -> IsolationCase:
    """Describe an example of an isolation anomaly for reports, with times counted from `start`."""
    names = [_name_of(one, number) for number, one in enumerate(case.transactions, 1)]
    conclusion = _CONCLUSIONS.get(case.anomaly, _NO_ORDER)
    conclusion = conclusion.format(*names, key=case.key, value=case.value)
    transactions = []
    for name, one in zip(names, case.transactions, strict=True):
        is_audit = one.stage is TrialStage.RECOVERY
        transactions.append(
            CaseTransaction(
                name=name,
                node=one.node,
                at_s=round(one.began - start, 3),
                steps=tuple(_describe_last_read(one, case.key) if is_audit else _describe(one)),
                ending="" if is_audit else _ENDINGS[one.status],
            )
        )
    pairs = itertools.pairwise([*names, names[0]])
    return IsolationCase(
        name=case.anomaly.usual_name,
        formal_name=case.anomaly.formal_name,
        transactions=tuple(transactions),
        arrows=tuple(map(_describe_dependency, case.cycle, pairs)),
        conclusion=conclusion[0].upper() + conclusion[1:],
    )


def _name_of(transaction: Operation, number: int) -> str:
    return "the last check" if transaction.stage is TrialStage.RECOVERY else f"T{number}"


def _describe_dependency(dependency: Dependency, names: tuple[str, str]) -> CaseArrow:
    label, reason = _ARROWS[dependency.link]
    because = reason.format(*names, key=dependency.key)
    return CaseArrow(label, f"{names[0]} must come before {names[1]}, because {because}.")


def _describe(transaction: Operation) -> Iterator[str]:
    results = iter(transaction.lists)
    for key, value in transaction.steps:
        if value is not None:
            yield f"appended {value} to list {key}"
        elif transaction.lists:
            yield _describe_read(key, next(results))


def _describe_last_read(audit: Operation, key: int) -> list[str]:
    return [_describe_read(key, dict(reads_of(audit))[key])]


def _describe_read(key: int, values: Values) -> str:
    return f"read list {key} as {list(values)}"
