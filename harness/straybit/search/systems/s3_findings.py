"""The findings of the check of an S3 endpoint, client by client."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from straybit.journal.records import Table, Trial, TrialKind
from straybit.outcome import Outcome
from straybit.search.systems.s3 import CLIENTS
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction

_OUTCOME_LABELS = {
    Direction.UP: {
        Outcome.DETECTED: "refused",
        Outcome.NOTICED: "STORED, detected too late",
        Outcome.SILENT: "STORED",
    },
    Direction.DOWN: {Outcome.DETECTED: "refused", Outcome.SILENT: "RETURNED"},
}
_UNTRIED = "-"


class _Row(NamedTuple):
    client: str
    upload: str
    download: str
    repeat: str


_HEADER = _Row("client", "damaged upload", "damaged download", "repeat")


def name_transfer(flip: Flip) -> str:
    """Return the client and the direction of a flip, such as `crc32 upload`."""
    transfer = "upload" if flip.direction is Direction.UP else "download"
    return f"{flip.link.caller} {transfer}"


def tabulate_clients(trials: Sequence[Trial]) -> Table:
    """Return a row for each client, with the worst trial in each direction."""
    # Skip controls without an effect. A control with an effect ranks above every flip.
    relevant = [
        trial
        for trial in trials
        if trial.kind is TrialKind.FAULT or trial.outcome is not Outcome.MASKED
    ]
    relevant.sort(key=lambda trial: (trial.kind is TrialKind.FAULT, trial.outcome.rank))

    cells: dict[tuple[str, Direction], str] = {}
    repeats: dict[str, str] = {}
    for trial in relevant:
        flip = Flip.parse(trial.flips[0])
        client = flip.link.caller
        cells.setdefault((client, flip.direction), _describe_trial(trial, flip))
        repeats.setdefault(client, trial.replay)

    rows = []
    for client in CLIENTS:
        if client in repeats:
            upload = cells.get((client, Direction.UP), _UNTRIED)
            download = cells.get((client, Direction.DOWN), _UNTRIED)
            rows.append((client, upload, download, repeats[client]))
    return Table(name="clients", columns=tuple(_HEADER), rows=tuple(rows))


def _describe_trial(trial: Trial, flip: Flip) -> str:
    if flip.control:
        text = "fails without a flip"
    else:
        text = _OUTCOME_LABELS[flip.direction].get(trial.outcome, trial.outcome.words)
    if not trial.detected_by:
        return text
    check = trial.detected_by[0].rpartition(":")[2]
    return f"{text} ({check})"


def describe_clients(name: str, table: Table) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    rows = [_Row._make(map(str, row)) for row in table.rows]
    stored = sum(row.upload.startswith("STORED") for row in rows)
    returned = sum(row.download.startswith("RETURNED") for row in rows)
    yield (
        f"{name}: of {len(rows)} kinds of clients, {stored} had damage stored, "
        f"and {returned} had damage returned."
    )
    yield ""

    width = max(len(row.upload) for row in (_HEADER, *rows)) + 2
    for row in (_HEADER, *rows):
        yield f"{row.client:<13}{row.upload:<{width}}{row.download}"
    yield ""

    harmless = ("refused", _UNTRIED)
    for row in rows:
        if not (row.upload.startswith(harmless) and row.download.startswith(harmless)):
            yield f"{row.client:<13}{row.repeat}"
