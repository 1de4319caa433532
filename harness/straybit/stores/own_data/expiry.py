"""Find the rows that say themselves that they have expired. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime

HORIZON_S = 3_600
"""A row that expires later than this is owed after any trial."""

Expiries = Mapping[int, int]
"""How many rows expire within each number of seconds. Those that have expired are at 0."""

_COLUMN = re.compile(r"(?i)expir|valid_?(until|till|to$)")
_YEAR_2001 = 10**9
"""A smaller number is a duration, or stands for never."""
_MAX_SECONDS = 10**11
"""A larger number counts milliseconds."""


def names_expiry(column: str) -> bool:
    """Return whether a column's name says that it has the end of its row's life."""
    return bool(_COLUMN.search(column))


def select_expiries(table: str, times: Iterable[str], *, now: str, max_rows: int) -> str:
    """Return a query for `Expiries`, with the columns `due` and `amount`.

    `times` and `now` are expressions in SQL for a time since 1970. The first known time counts.
    """
    seconds = ", ".join(
        f"CASE WHEN {time} > {_MAX_SECONDS} THEN {time} / 1000 "
        f"WHEN {time} > {_YEAR_2001} THEN {time} END"
        for time in times
    )
    rows = f"SELECT coalesce({seconds}, NULL) - {now} AS remaining FROM {table} LIMIT {max_rows}"
    return f"""
        SELECT CASE WHEN remaining > 0 THEN round(remaining) ELSE 0 END AS due, count(*) AS amount
        FROM ({rows}) r WHERE remaining < {HORIZON_S} GROUP BY 1
    """


def count_expired(expiries: Expiries, after_s: float) -> int:
    """Return how many rows have expired by some time after their reading."""
    return sum(amount for due, amount in expiries.items() if due <= after_s + 1)


def is_due(time: str, horizon: datetime) -> bool:
    """Return whether a text is a time before the horizon. One without a zone is in UTC."""
    with suppress(ValueError):
        number = float(time)
        seconds = number / 1000 if number > _MAX_SECONDS else number
        return _YEAR_2001 < seconds < horizon.timestamp()
    with suppress(ValueError, OverflowError):
        moment = datetime.fromisoformat(time)
        return moment.replace(tzinfo=moment.tzinfo or UTC) < horizon
    return False
