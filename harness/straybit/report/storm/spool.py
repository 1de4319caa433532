"""The rounds of a running test, in files that grow as each round ends.

pytest reports on a test only after its teardown, and never after an interrupt or the crash
of an xdist worker. So the process that runs a storm writes a spool, and the one with the journal
reads it. Histories are masked and encoded once, and later only copied.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from straybit.chaos.history.file import mask_history
from straybit.chaos.history.records import TrialHistory
from straybit.journal.file import encode_json
from straybit.journal.storms import StormRound
from straybit.quoting import gate
from straybit.report.suite.story import ReportedTest

_PREFIX = ".storms-"


class _Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """A `test` replaces all earlier entries. A `round` continues its last storm."""

    test: ReportedTest | None = None
    round: StormRound | None = None


_ENTRY = msgspec.json.Decoder(_Entry)


class StormSpool:
    """The spool with this name, in the report's folder. No method raises OSError."""

    def __init__(self, folder: Path, *, run: str, name: str) -> None:
        self._folder = folder / f"{_PREFIX}{run}"
        self._entries = self._folder / f"{name}.rounds"
        self._histories = self._folder / f"{name}.histories"
        self._is_writable = True

    def create(self) -> None:
        """Create its folder."""
        with suppress(OSError):
            self._folder.mkdir(parents=True, exist_ok=True)

    def save_test(self, test: ReportedTest) -> None:
        """Store a test with all its storms so far."""
        self._append(self._entries, gate.mask_data(_Entry(test=test)))

    def add_round(self, round_: StormRound) -> None:
        """Add a round to the last storm."""
        self._append(self._entries, gate.mask_data(_Entry(round=round_)))

    def add_history(self, history: TrialHistory) -> bool:
        """Store a history, and return whether that has worked."""
        self._append(self._histories, mask_history(history))
        return self._is_writable

    def _append(self, path: Path, masked: msgspec.Struct) -> None:
        if not self._is_writable:  # the file may end in half a line
            return
        try:
            with path.open("ab") as file:
                file.write(encode_json(masked) + b"\n")
        except OSError:
            self._is_writable = False

    def read_test(self) -> ReportedTest | None:
        """Return the test with its rounds so far, if it has begun a storm."""
        test = None
        for line in _whole_lines(self._entries):
            entry = _ENTRY.decode(line)
            test = entry.test or test
            if test and entry.round:
                test.storms[-1].rounds.append(entry.round)
        return test

    def read_histories(self) -> Iterator[bytes]:
        """Yield the histories as lines of JSON."""
        return _whole_lines(self._histories)

    def clear(self) -> None:
        """Delete its files."""
        for path in (self._entries, self._histories):
            with suppress(OSError):
                path.unlink()


def _whole_lines(path: Path) -> Iterator[bytes]:
    with suppress(OSError), path.open("rb") as file:
        for line in file:
            if not line.endswith(b"\n"):  # the writer is still at work, or was killed
                return
            yield line


def delete_spools(folder: Path) -> None:
    """Delete the spools of this run, and those that killed runs have left."""
    with suppress(OSError):
        for spools in folder.glob(f"{_PREFIX}*"):
            shutil.rmtree(spools, ignore_errors=True)
