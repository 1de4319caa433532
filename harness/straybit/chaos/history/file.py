"""Stored histories: one line of JSON for each trial and each `expect_recovery`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from straybit.chaos.history.records import SCHEMA, TrialHistory
from straybit.journal.file import encode_json

HISTORIES = "histories.ndjson"
"""The name of the file, beside the report of a pytest run."""


class _Version(msgspec.Struct):
    schema: int


_VERSION = msgspec.json.Decoder(_Version)
_HISTORY = msgspec.json.Decoder(TrialHistory)


def append_histories(path: Path, histories: Iterable[TrialHistory]) -> None:
    """Add histories to a file. Raises OSError."""
    with path.open("ab") as file:
        file.writelines(encode_json(history) + b"\n" for history in histories)


def read_histories(path: str | Path) -> Iterator[TrialHistory]:
    """Yield the histories in a file. Raises OSError, and ValueError for any other content."""
    with Path(path).open("rb") as file:
        for number, line in enumerate(file, 1):
            try:
                schema = _VERSION.decode(line).schema
                if schema != SCHEMA:
                    raise ValueError(f"{path} has histories of format {schema}; upgrade straybit")
                yield _HISTORY.decode(line)
            except msgspec.DecodeError as error:
                raise ValueError(f"line {number} of {path} is not a history: {error}") from None
