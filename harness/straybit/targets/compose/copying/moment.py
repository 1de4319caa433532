"""Repeat the readings of some files until they all show the same moment.

Each reading tells whether its files have changed since the one before. If all say no, the moment is
when that round began. A round begins with the *quick* readings, which only look at what keeps
changing. The *full* readings follow, and ignore what has been appended since the quick ones. So an
application only has to rest for as long as the quick readings take.

The first quick reading may even find a change, if it has found a moment for its own files. That is
then the moment of the round, so one file may grow without any rest.

Disposable files get a few rounds to be of that moment, too, since a program may keep real data in
/tmp. After that, the readings are no longer strict, and ignore their changes.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial

from straybit.backends.clock import LIVE
from straybit_faults.disk.copy_protocol import Change

STRICT_ROUNDS = 3
MIN_FAILURES = 3
"""How often a reading must see changes, after the strict rounds, before the wait may end.

A large application may need all its time to show what is busy.
"""
QUICK_ATTEMPTS = 10

Reading = Callable[[bool], Change | None]
"""A function that copies what has changed, and returns one such change.

It is told whether to be strict.
"""
Readings = Mapping[str, Reading]


def await_moment(
    full: Readings,
    list_quick: Callable[[], Readings],
    timeout_s: float,
    *,
    at_once: int = 1,
    now: Callable[[], float] = time.monotonic,
) -> dict[str, Change]:
    """Read an application's files repeatedly until none has changed, for a consistent snapshot.

    Return an empty dict on success. If the time is up, return the latest changes, by reader.

    Each reader in `full` rereads a whole set of files, and must have run once before. Up to
    `at_once` of them run at the same time. `list_quick` returns the readers of only those files
    that keep changing.
    """
    deadline = now() + timeout_s
    failures: Counter[str] = Counter()
    changes: dict[str, Change] = {}
    rounds = 0
    while True:
        rounds += 1
        is_strict = rounds <= STRICT_ROUNDS
        suspects = {name: full[name] for name in full if name in changes}
        others = {name: full[name] for name in full if name not in changes}
        changes = (
            _find_moment(list_quick(), is_strict)
            or _read(suspects, is_strict, at_once)
            or _read(others, is_strict, at_once)
        )
        if not is_strict:
            failures.update(changes.keys())
        is_hopeless = all(failures[name] >= MIN_FAILURES for name in changes)
        if not changes or (is_hopeless and now() > deadline):
            return changes


def _find_moment(quick: Readings, is_strict: bool) -> dict[str, Change]:
    """Reread the files that change most while a snapshot is taken, until none has changed.

    They then all show the same moment. If that fails, return the changes that remain. The files
    that changed last are read first.
    """
    order = list(quick)
    changes: dict[str, Change] = {}
    for _ in range(QUICK_ATTEMPTS):
        changes = _find_first_change({name: quick[name] for name in order}, is_strict)
        if not changes or not all(change.is_settled for change in changes.values()):
            break
        order.sort(key=lambda name: name not in changes)
    return changes


def _find_first_change(quick: Readings, is_strict: bool) -> dict[str, Change]:
    for place, (name, read) in enumerate(quick.items()):
        change = read(is_strict)
        if change and not (place == 0 and change.is_settled):
            return {name: change}
    return {}


def _read(readings: Readings, is_strict: bool, at_once: int) -> dict[str, Change]:
    calls = [partial(read, is_strict) for read in readings.values()]
    results = zip(readings, LIVE.together(calls, at_once=at_once), strict=True)
    return {name: change for name, change in results if change}
