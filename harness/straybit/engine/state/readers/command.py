"""The rows in the output of a `state` command.

Lines have no keys. So a removed and an added line that differ only in numbers count as one
updated row, whose key consists of the cells that stayed the same.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence

from straybit.engine.state.pairing import pair_rows
from straybit.engine.state.readers.cells import cells_of, frozen, parse_json, shorten
from straybit.engine.state.readers.mirror import without_common
from straybit.engine.state.rows import RowChange, StoredRow

_NUMBER = re.compile(r"(?<![\w.])-?\d+(?:[.T]\d+)?Z?(?!\w)")
"""A number that is no part of a word. T and Z occur in times."""
_BARE_NUMBER = re.compile(r"-?\d+(?:\.\d+)?")
_LABEL = re.compile(r"[^\W\d]+(?:[.:-][^\W\d]+)*")
_JSON_AT_END = re.compile(r"[{\[].*[}\]]$")


class CommandReader:
    """A RowReader for what `run` returns. `run` raises StoreError."""

    def __init__(self, store: str, run: Callable[[], str]) -> None:
        self._store = store
        self._run = run
        self._output = run()

    def changes(self) -> list[RowChange]:
        """See RowReader."""
        previous, self._output = self._output, self._run()
        return changes_in_output(self._store, previous, self._output)

    def close(self) -> None:
        """See RowReader."""


def changes_in_output(store: str, before: str, after: str) -> list[RowChange]:
    """Return the rows in which two outputs differ. The order of lines does not matter."""
    if before == after:
        return []
    old_lines, new_lines = _lines(before), _lines(after)
    old, new = Counter(old_lines), Counter(new_lines)

    # Only their order tells bare numbers apart, such as a count and a sum.
    changes = []
    old_numbers = list(filter(_BARE_NUMBER.fullmatch, old_lines))
    new_numbers = list(filter(_BARE_NUMBER.fullmatch, new_lines))
    if len(old_numbers) == len(new_numbers):
        old.subtract(old_numbers)
        new.subtract(new_numbers)
        for place, (was, now) in enumerate(zip(old_numbers, new_numbers, strict=True), 1):
            if was != now:
                changes.append(RowChange(store, "", f"#{place}", {"1": was}, {"1": now}))

    removed, added = without_common(_rows(old - new), _rows(new - old))
    return [*changes, *_pair_by_shape(store, removed, added)]


def _lines(output: str) -> list[str]:
    if not isinstance(parse_json(output), str):
        return [output]  # one document, perhaps indented
    return list(filter(None, map(str.strip, output.split("\n"))))


def _rows(lines: Counter[str]) -> Iterator[StoredRow]:
    for line in lines.elements():
        document = parse_json(line)
        if isinstance(document, str):
            yield _row_of_line(line)
        else:
            yield from _rows_of_document("", document)


def _row_of_line(line: str) -> StoredRow:
    words = _split(line)
    values = {str(number): word for number, word in enumerate(words, 1)}
    has_label = len(words) > 1 and _LABEL.fullmatch(words[0])
    table = shorten(values.pop("1")) if has_label else ""
    return StoredRow(table, "", cells_of(values))


def _split(line: str) -> list[str]:
    document = _JSON_AT_END.search(line) if line.endswith(("}", "]")) else None
    if document and not isinstance(parse_json(document[0]), str):
        return [*_split(line[: document.start()].rstrip("|\t, ")), document[0]]
    separator = next((character for character in "|\t," if character in line), None)
    return [word.strip() for word in line.split(separator)]


def _rows_of_document(table: str, document: object) -> Iterator[StoredRow]:
    """Yield a row for each item of a collection, and one for the other members of an object."""
    if isinstance(document, list):
        for item in document:
            values = item if isinstance(item, dict) else {"value": item}
            yield StoredRow(table, "", cells_of(values))
    elif isinstance(document, dict):
        rest = {}
        for name, member in document.items():
            if not _LABEL.fullmatch(name) and isinstance(member, dict):  # rows by their ids
                yield StoredRow(table, "", cells_of({"#": name, **member}))
            elif _LABEL.fullmatch(name) and _has_rows(member):
                yield from _rows_of_document(f"{table}.{name}".lstrip("."), member)
            else:
                rest[name] = member
        if rest:
            yield StoredRow(table, "", cells_of(rest))


def _has_rows(member: object) -> bool:
    if isinstance(member, dict):
        return all(isinstance(item, dict | list) for item in member.values())
    return isinstance(member, list)


def _pair_by_shape(
    store: str, removed: Iterable[StoredRow], added: Sequence[StoredRow]
) -> Iterator[RowChange]:
    for old, new in pair_rows(removed, added, _shape):
        if old and new:
            same = [text for column, text in old.cells.items() if new.cells[column] == text]
            key = shorten("|".join(filter(None, [old.table, *same]))) or "#1"
            yield RowChange(store, old.table, key, old.cells, new.cells)
        elif old:
            yield RowChange(store, old.table, "", old.cells, None)
        elif new:
            yield RowChange(store, new.table, "", None, new.cells)


def _shape(row: StoredRow) -> Hashable:
    return row.table, frozen({name: _NUMBER.sub("0", text) for name, text in row.cells.items()})
