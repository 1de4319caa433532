"""The anomalies of transactions in some trials, each kind once for each store. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from straybit.journal.data_checks import DataCheck, IsolationCase, IsolationCheck
from straybit.quoting.phrases import join_phrases


def list_anomalies(checks: Iterable[DataCheck]) -> list[tuple[IsolationCheck, IsolationCase]]:
    """Return the first case of each kind, beginning with those that are not allowed."""
    first: dict[tuple[str, str, str], tuple[IsolationCheck, IsolationCase]] = {}
    for isolation in (one for check in checks for one in check.isolation):
        for case in isolation.cases:
            first.setdefault((isolation.store, isolation.level, case.name), (isolation, case))
    return sorted(first.values(), key=lambda pair: pair[1].is_allowed)


def notes_on_isolation(checks: Iterable[DataCheck]) -> Iterator[str]:
    """Yield a note for the allowed anomalies that the same level would prevent."""
    names = defaultdict(list)
    for isolation, case in list_anomalies(checks):
        if case.is_allowed:
            names[isolation.store, isolation.level, case.prevented_by].append(case.title)
    for (store, level, remedy), titles in names.items():
        yield (
            f"in {store}, the level {level} allows {join_phrases(titles)}, as straybit's own test "
            f"transactions showed. None of your data was involved. If your application must not "
            f"see that, {remedy or 'no level of this store'} prevents it"
        )
