"""Remove secrets and timestamps from rows, and keep them comparable."""

from __future__ import annotations

import hashlib
import re
import secrets
import time
from collections.abc import Callable
from datetime import UTC, datetime

from straybit.engine.state.effects import NOW, as_number
from straybit.engine.state.rows import Cells, RowChange
from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name

MAX_CLOCK_ERROR_S = 120
MAX_ZONE_OFFSET_S = 15 * 3600

PSEUDONYM = re.compile(r"\*{3}([0-9a-f]{8})")

_DATE_AND_TIME = re.compile(r"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d)(?::\d\d(?:\.\d+)?)?")
_UNIX_TIME = re.compile(r"(?<![\w.])(\d{10})(?:\d{3}){0,3}(?:\.\d+)?(?!\w)")
"""In seconds, milliseconds, microseconds or nanoseconds."""
_KEY = re.compile(r"(?<![\w+-])(?=[\w+-]*[A-Za-z])(?=[\w+-]*(?:\d|[a-z][A-Z]{2}))[\w+-]{20,}")
"""Text that may be a key or a hash, whatever its column is called."""


class RowMasker:
    """Replaces each secret by a pseudonym, and each reading of the clock by `NOW`.

    Equal secrets get equal pseudonyms. Their salt is never stored, so they cannot be guessed.
    """

    def __init__(self, clock: Callable[[], float] = time.time) -> None:
        self._salt = secrets.token_bytes(16)
        self._clock = clock
        self._began = clock()

    def digest(self, text: str) -> str:
        """Return a short digest that can only be compared with others of this masker."""
        data = text.encode(errors="backslashreplace")
        return hashlib.blake2s(data, key=self._salt, digest_size=4).hexdigest()

    def text(self, text: str) -> str:
        """Return a text without secrets and timestamps."""
        text = _DATE_AND_TIME.sub(self._mask_date, text)
        text = _UNIX_TIME.sub(self._mask_unix_time, text)
        return self._without_secrets(text)

    def change(self, change: RowChange) -> RowChange:
        """Return a change without secrets and timestamps."""
        before = self._cells(change.before)
        after = self._cells(change.after)
        if change.before and change.after and before and after:
            # A balance may be called `token`. Its movement is compared, and reveals no secret.
            for column in filter(is_secret_name, before.keys() & after.keys()):
                old = as_number(change.before.get(column))
                new = as_number(change.after.get(column))
                if old and new and old != new:
                    before[column], after[column] = "0", str(new - old)
        return RowChange(change.store, gate.mask(change.table), self._key(change), before, after)

    def _key(self, change: RowChange) -> str:
        cells = change.after or change.before or {}
        hidden = (value for column, value in cells.items() if value and is_secret_name(column))
        if any(value in change.key for value in hidden):
            return self._pseudonym(change.key)
        return self._without_secrets(change.key)

    def _cells(self, cells: Cells | None) -> dict[str, str] | None:
        if cells is None:
            return None
        masked = {}
        for column, value in cells.items():
            text = self.text(value)
            is_secret = is_secret_name(column) and text not in ("", NOW)
            masked[self._without_secrets(column)] = self._pseudonym(value) if is_secret else text
        return masked

    def _without_secrets(self, text: str) -> str:
        masked = gate.mask(text)
        if masked != text:  # two different secrets must not look like one constant
            masked = masked.replace("***", self._pseudonym(text))
        return _KEY.sub(lambda key: self._pseudonym(key[0]), masked)

    def _pseudonym(self, secret: str) -> str:
        return f"***{self.digest(secret)}"

    def _mask_unix_time(self, number: re.Match[str]) -> str:
        return NOW if self._is_recent(int(number[1]), MAX_CLOCK_ERROR_S) else number[0]

    def _mask_date(self, date: re.Match[str]) -> str:
        try:
            moment = datetime.fromisoformat(date[1]).replace(tzinfo=UTC)
        except ValueError:
            return date[0]
        return NOW if self._is_recent(moment.timestamp(), MAX_ZONE_OFFSET_S) else date[0]

    def _is_recent(self, unix_time: float, margin_s: float) -> bool:
        return self._began - margin_s <= unix_time <= self._clock() + margin_s
