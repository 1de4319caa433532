"""The file with a history: one JSON record in each line, compressed with gzip.

Each record is a gzip member of its own, so a run that ends early leaves a valid file.
"""

from __future__ import annotations

import gzip
import secrets
import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.history.masking import (
    MessageMasker,
    learn_passwords,
    mask_kind,
    mask_text,
)
from straybit.apps.follow.history.messages import StoredMessage
from straybit.apps.follow.history.records import (
    PlaceAddress,
    StoredBaseline,
    StoredPlace,
    StoredRun,
    StoredStep,
    StoredValue,
)
from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.places import find_lookalikes
from straybit.apps.follow.route.value import carries, value_in_run
from straybit.engine.capture.logins import Conversations
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.quoting import gate
from straybit_faults.wire import Direction

HISTORY_FILE = "history.ndjson.gz"

MAX_MESSAGES = 200_000
MAX_MESSAGE_BYTES = 64 * 2**20
"""A history ends before the record with which its messages would exceed either limit."""
MAX_READ_BYTES = 2**30

_BASELINE_DECODER = msgspec.json.Decoder(StoredBaseline)
_PLACE_DECODER = msgspec.json.Decoder(StoredPlace)


class HistoryWriter:
    """Appends masked observations to a new file. After a limit is reached, it `is_full`."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._masker = MessageMasker(secrets.token_bytes())
        self._value = ""
        self._message_count = 0
        self._message_bytes = 0
        self.is_full = False

    def begin(self, value: str, baseline: Baseline) -> None:
        """Store the runs without a flip."""
        self._value = value
        if not self._reserve(baseline.observations):
            return
        record = StoredBaseline(
            value=StoredValue.of(value),
            runs=tuple(map(self._mask_run, baseline.observations)),
            idle=tuple(self._mask_messages(baseline.idle)),
            is_reset=baseline.is_reset,
            hosts_application=baseline.hosts_application,
            unproxied=baseline.unproxied,
            unread=gate.mask_data(baseline.unread),
            services=baseline.services,
            links_inside_tls=baseline.links_inside_tls,
            aims_at_paths=baseline.aims_at_paths,
            lookalikes=tuple(map(mask_kind, find_lookalikes(value, baseline.runs))),
        )
        append_record(self._path, record)

    def add(self, evidence: PlaceEvidence) -> None:
        """Store the runs for one place."""
        if not self._reserve([run for _, run in evidence.steps]):
            return
        steps = (
            StoredStep(
                action=step.action,
                address=PlaceAddress.of(step.place),
                became=mask_text(step.became),
                run=self._mask_run(run),
            )
            for step, run in evidence.steps
        )
        address = PlaceAddress.of(evidence.place)
        record = StoredPlace(
            address=address, is_exhausted=evidence.is_exhausted, steps=tuple(steps)
        )
        append_record(self._path, record)

    def _reserve(self, runs: Sequence[RunObservation]) -> bool:
        for run in runs:
            self._message_count += len(run.messages)
            self._message_bytes += sum(len(message.data) for message in run.messages)
            self._message_bytes += sum(map(len, run.states.values()))
        self.is_full = self._message_count > MAX_MESSAGES or self._message_bytes > MAX_MESSAGE_BYTES
        return not self.is_full

    def _mask_run(self, run: RunObservation) -> StoredRun:
        return StoredRun.of(run, tuple(self._mask_messages(run.messages)))

    def _mask_messages(self, run: tuple[CapturedMessage, ...]) -> Iterator[StoredMessage]:
        learn_passwords(run)
        logins = Conversations([Capture(run)])
        for message in run:
            stored = self._masker.mask(message, is_login=self._is_login(message, logins, run))
            # If only its bytes showed that a message is set-up, it would now pass for data.
            if is_setup(stored) or not is_setup(message):
                yield stored

    def _is_login(
        self, message: CapturedMessage, logins: Conversations, run: Sequence[CapturedMessage]
    ) -> bool:
        """In an unknown protocol, the first request may be a login, unless it has the value."""
        if message.direction is Direction.DOWN or not logins.is_login(message):
            return False
        text = value_in_run(self._value, run)
        return not (text and carries(message, text))


def append_record(path: Path, record: StoredBaseline | StoredPlace) -> None:
    """Add a record to a history. Raises OSError."""
    line = msgspec.json.encode(record) + b"\n"
    with path.open("ab") as file:
        file.write(gzip.compress(line, compresslevel=6, mtime=0))


def read_history(path: Path) -> tuple[StoredBaseline, list[StoredPlace]]:
    """Return the records of a history. Raises ValueError and OSError."""
    try:
        with gzip.open(path) as file:
            baseline = _BASELINE_DECODER.decode(file.readline(MAX_READ_BYTES))
            places = []
            while line := file.readline(MAX_READ_BYTES - file.tell()):
                places.append(_PLACE_DECODER.decode(line))
    except (EOFError, gzip.BadGzipFile, zlib.error, msgspec.DecodeError) as error:
        raise ValueError(f"{path} is not a history of `straybit follow`: {error}") from error
    return baseline, places
