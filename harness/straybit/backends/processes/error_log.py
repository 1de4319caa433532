"""The errors that services write to their standard output and error during a trial."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from straybit.quoting import gate
from straybit.quoting.complaints import PROCESS_LOGS, Complaint, Detector, KnownComplaints

MAX_LINE_LENGTH = 300
"""Number of characters of a line that are kept."""
MAX_ERRORS_PER_TRIAL = 100
"""Number of different errors that are reported in one trial."""


@dataclass
class _LogFile:
    path: Path
    detector: Detector
    offset: int = 0


class ErrorLog:
    """Follows the output of services, and reports each kind of error once per trial.

    Two kinds of errors are unrelated to the flip and are skipped: those logged before the
    first trial, and those logged after a service is stopped on purpose.
    """

    def __init__(self) -> None:
        self._files: dict[str, _LogFile] = {}
        self._baseline: KnownComplaints | None = None
        self._seen_in_trial = KnownComplaints()
        self._unreported: list[Complaint] = []
        self._is_muted = True
        self._ignored_pattern = ""

    def follow(self, service: str, path: Path, pattern: str) -> None:
        """Treat the lines of a file that match `pattern` as errors of `service`."""
        # A service that is started again appends to the same file.
        offset = self._files[service].offset if service in self._files else 0
        self._files[service] = _LogFile(path, PROCESS_LOGS.with_pattern(pattern), offset)

    def begin(self) -> None:
        """Begin a trial: ignore everything that was written so far."""
        # Replicas write the same errors, so one replica's errors are a baseline for all.
        earlier = KnownComplaints(self._read(), per_service=False)
        if self._baseline is None:
            self._baseline = earlier
        self._seen_in_trial = KnownComplaints()
        self._unreported = []
        self._is_muted = False
        self._ignored_pattern = ""

    def mute(self) -> None:
        """Ignore what is written from now until `resume` or the next trial."""
        self._collect()
        self._is_muted = True

    def resume(self, ignore: str = "") -> None:
        """Report errors again, except kinds written since `mute` and lines matching `ignore`."""
        self._seen_in_trial.add(self._read())
        self._is_muted = False
        self._ignored_pattern = ignore

    def take(self) -> list[tuple[str, str]]:
        """Return the service and the line of each error since the last call."""
        self._collect()
        errors = [(complaint.service, _shorten(complaint.words)) for complaint in self._unreported]
        self._unreported = []
        return errors

    def _collect(self) -> None:
        if self._is_muted:
            return
        for complaint in self._read():
            if self._is_new(complaint) and len(self._seen_in_trial) < MAX_ERRORS_PER_TRIAL:
                self._seen_in_trial.add([complaint])
                self._unreported.append(complaint)

    def _is_new(self, complaint: Complaint) -> bool:
        if self._baseline is not None and complaint in self._baseline:
            return False
        if self._ignored_pattern and re.search(self._ignored_pattern, complaint.words):
            return False
        return complaint not in self._seen_in_trial

    def _read(self) -> Iterator[Complaint]:
        for service, log in self._files.items():
            with log.path.open("rb") as file:
                file.seek(log.offset)
                # Stop at a line without a newline: it is still being written.
                while (line := file.readline()).endswith(b"\n"):
                    log.offset += len(line)
                    text = line.decode(errors="replace").strip()
                    if complaint := log.detector.detect(text, service):
                        yield complaint


def _shorten(line: str) -> str:
    return gate.mask(line)[:MAX_LINE_LENGTH]
