"""The errors that services write to their standard output and error during a trial."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

LONGEST = 300
"""Number of characters of a line that are kept."""
MOST = 100
"""Maximum number of different errors of one trial."""

_VARYING = re.compile(r"[0-9a-f]*\d[0-9a-f]*", re.IGNORECASE)


class ErrorLog:
    """Follows the output of services, and reports each kind of error once in a trial.

    Two kinds of errors say nothing about a flip, and are left out:
    those that a service already wrote before
    the first trial, and all that follow when a service is stopped on purpose.
    """

    def __init__(self) -> None:
        self._files: dict[str, tuple[Path, re.Pattern[str]]] = {}
        self._at: dict[str, int] = {}
        self._usual: set[str] | None = None
        self._known: set[tuple[str, str]] = set()
        self._new: list[tuple[str, str]] = []
        self._is_muted = True
        self._ignore = ""

    def follow(self, service: str, path: Path, pattern: str) -> None:
        """Treat the lines of a file that match `pattern` as errors of `service`."""
        self._files[service] = path, re.compile(pattern)

    def begin(self) -> None:
        """Begin a trial: ignore everything that was written so far."""
        before = {_kind_of(line) for _, line in self._read()}
        self._usual = before if self._usual is None else self._usual
        self._known, self._new, self._is_muted, self._ignore = set(), [], False, ""

    def mute(self) -> None:
        """Ignore what is written from now until `resume` or the next trial."""
        self._collect()
        self._is_muted = True

    def resume(self, ignore: str = "") -> None:
        """Report errors again, except those that match `ignore` and the kinds
        that were written since `mute`.
        """
        self._known |= {(service, _kind_of(line)) for service, line in self._read()}
        self._is_muted, self._ignore = False, ignore

    def take(self) -> list[tuple[str, str]]:
        """Return the service and the line of each error since the last call."""
        self._collect()
        new, self._new = self._new, []
        return new

    def _collect(self) -> None:
        for service, line in () if self._is_muted else self._read():
            kind = _kind_of(line)
            is_usual = kind in (self._usual or ()) or (
                self._ignore and re.search(self._ignore, line)
            )
            if not is_usual and (service, kind) not in self._known and len(self._known) < MOST:
                self._known.add((service, kind))
                self._new.append((service, line[:LONGEST]))

    def _read(self) -> Iterator[tuple[str, str]]:
        for service, (path, pattern) in self._files.items():
            with path.open("rb") as file:
                file.seek(self._at.setdefault(service, 0))
                while (line := file.readline()).endswith(b"\n"):
                    self._at[service] += len(line)
                    if pattern.search(text := line.decode(errors="replace").strip()):
                        yield service, text


def _kind_of(line: str) -> str:
    """Return the beginning of a line without its numbers.

    It is cut last, since numbers differ in length.
    """
    return _VARYING.sub("0", line[: 4 * LONGEST])[:LONGEST]
