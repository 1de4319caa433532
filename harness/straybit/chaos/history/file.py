"""Stored histories: one line of JSON for each trial and each `expect_recovery`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from straybit.chaos.history.operations import Operation
from straybit.chaos.history.records import SCHEMA, TrialHistory
from straybit.journal.file import encode_json
from straybit.old_files import histories as format_1
from straybit.old_files.diagnoses import upgrade_diagnoses
from straybit.old_files.history_lines import upgrade_line
from straybit.quoting import gate

HISTORIES = "histories.ndjson"
"""The name of the file, beside the report of a pytest run."""


class _Version(msgspec.Struct):
    schema: int


_VERSION = msgspec.json.Decoder(_Version)
_DECODERS: dict[int, msgspec.json.Decoder[Any]] = {
    1: msgspec.json.Decoder(format_1.TrialHistory),
    2: msgspec.json.Decoder(TrialHistory),
    3: msgspec.json.Decoder(TrialHistory),
    SCHEMA: msgspec.json.Decoder(TrialHistory),
}


def mask_history(history: TrialHistory) -> TrialHistory:
    """Return a copy of a trial's history in which passwords and other secrets are masked.

    The result equals that of `gate.mask_data(history)`.
    This skips the keys that a workload has generated, since they hold no secrets.
    """

    @cache
    def has_secret(*texts: str) -> bool:
        return any(gate.mask(text) != text for text in texts)

    def mask(one: Operation) -> Operation:
        texts = one.node, one.store, one.link, one.bucket, one.error, one.http.code
        is_plain = one.origin.is_workload and not has_secret(*texts, one.result or "")
        return one if is_plain else gate.mask_data(one)

    masked = gate.mask_data(msgspec.structs.replace(history, log=[]))
    return msgspec.structs.replace(masked, log=list(map(mask, history.log)))


def append_histories(path: Path, histories: Iterable[TrialHistory]) -> None:
    """Append the histories of trials to a file, one JSON line each. Raises OSError."""
    with path.open("ab") as file:
        file.writelines(encode_json(history) + b"\n" for history in histories)


def read_histories(path: str | Path) -> Iterator[TrialHistory]:
    """Yield the histories of trials that are stored in a file.

    Raises OSError, and ValueError if the file has any other content.
    """
    with Path(path).open("rb") as file:
        for number, line in enumerate(file, 1):
            try:
                schema = _VERSION.decode(line).schema
                if schema not in _DECODERS:
                    raise ValueError(f"{path} has histories of format {schema}; upgrade straybit")
                history = _DECODERS[schema].decode(_upgrade(line, schema))
                yield msgspec.structs.replace(format_1.upgraded(history), schema=SCHEMA)
            except msgspec.DecodeError as error:
                raise ValueError(f"line {number} of {path} is not a history: {error}") from None


def _upgrade(line: bytes, schema: int) -> bytes:
    if schema in (1, 2):
        line = upgrade_line(line)
    return line if schema == SCHEMA else upgrade_diagnoses(line)
