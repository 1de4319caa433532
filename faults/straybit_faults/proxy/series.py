"""Passes over a series of rows, up to the first that a toxic needs.

The rows of a series have the same kind and identity, so each toxic counts all of them or none.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping

from straybit_faults.proxy.bulk import KEPT, Bulk
from straybit_faults.proxy.examiner import seeks_value_in
from straybit_faults.proxy.reader import Reader
from straybit_faults.sampling import ROW_KINDS, rows_to_omit
from straybit_faults.toxics import Content, Matcher
from straybit_faults.wire import Message


class RowSeries:
    """The consecutive rows that are like `first`, which begins at stream offset `start`."""

    def __init__(self, reader: Reader, first: Message, start: int) -> None:
        self.reader = reader
        self._first = first
        self._count = 0
        self._end = start

    def is_continued_by(self, reader: Reader, message: Message, start: int) -> bool:
        """Return whether a message at stream offset `start` is the next row."""
        is_alike = (message.kind, message.identity) == (self._first.kind, self._first.identity)
        return is_alike and reader is self.reader and start == self._end

    def add_row(self) -> None:
        """Count the row that the reader has just found."""
        self._count += 1
        self._end = self.reader.at

    @property
    def is_current(self) -> bool:
        """Whether the latest message of the reader belongs to the series."""
        return self.reader.at == self._end

    def pass_rows(
        self,
        data: memoryview,
        *,
        matchers: Mapping[Matcher, int],
        connection: int,
        omitted: Bulk | None,
        whole: bool,
    ) -> None:
        """Count the rows at the start of `data` that no toxic needs, and move the reader on.

        `matchers` has the toxics, each with the stream offset from which it counts messages.
        Rows that are not in the sample are added to `omitted`.
        The last row may extend beyond `data`, unless only `whole` rows are to be passed.
        """
        counting = self._find_counting(matchers, connection)
        if counting is None:
            return
        spared = min((matcher.count_spared() for matcher in counting), default=sys.maxsize)
        if self._first.kind not in ROW_KINDS.get(self.reader.wire.name, ()):
            omitted = None
        passed = 0
        while passed < spared and len(data):
            to_omit = 0 if omitted is None else rows_to_omit(self._count, self._first.size or 0)
            wanted = spared - passed
            if omitted is not None:
                wanted = min(wanted, to_omit or 1)
            size, count = self.reader.pass_rows(data, max_count=wanted, max_size=KEPT, whole=whole)
            if omitted is not None and to_omit and count:
                omitted.append((self._end, self._end + size, count))
            self._end += size
            self._count += count
            passed += count
            if count < wanted:
                break
            data = data[size:]
        for matcher in counting:
            matcher.add_seen(passed)
        if matchers:
            self.reader.counted += passed

    def _find_counting(
        self, matchers: Mapping[Matcher, int], connection: int
    ) -> list[Matcher] | None:
        """Return the toxics that count the rows, or None if a toxic has to see each of them."""
        wire, row = self.reader.wire.name, self._first
        counting = []
        for matcher, since in matchers.items():
            toxic: Content = matcher.attributes
            if toxic.value_aim is not None:
                if seeks_value_in(matcher, wire, row):
                    return None
            elif (toxic.wire, toxic.message) == (wire, row.kind):
                wants_others = type(toxic).wants is not Content.wants
                is_selective = toxic.min_size or toxic.after is not None
                if wants_others or is_selective or row.unnamed or since > self._end:
                    return None
                if matcher.counts(row, connection - matcher.since):
                    counting.append(matcher)
        may_share_a_count = len(counting) > 1 and any(matcher.fellows for matcher in counting)
        return None if may_share_a_count else counting
