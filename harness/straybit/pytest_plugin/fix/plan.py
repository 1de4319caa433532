"""The unmasked files through which pytest talks to the second run that tries a compose fix."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec

from straybit.causes.fix import Fix
from straybit.journal.fixes import Move
from straybit.journal.unsaved import UnsavedData
from straybit.targets.compose.containers.next_up import PatchedFiles

OPTION = "--straybit-patched"
"""The option of the second run that names the plan's folder."""


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """Instructions for the pytest run that tries a suggested fix on copies of the application.

    `runs` says how often each test, given by its id, must pass.
    """

    patch: PatchedFiles
    fix: Fix
    unsaved: UnsavedData
    runs: dict[str, int]


_PLANS = msgspec.json.Decoder(Plan)
_MOVES = msgspec.json.Decoder(Move)


@dataclass(frozen=True)
class PlanFolder:
    """A private folder through which pytest talks to the second run that tries a fix.

    It has that run's `Plan`, and its results. Methods raise OSError.
    """

    path: Path

    @property
    def report(self) -> Path:
        """The folder for the report of the pytest run that tries a suggested fix."""
        return self.path / "report"

    def write_plan(self, plan: Plan) -> None:
        """Write the file that tells a second pytest run which compose fix to try."""
        (self.path / "plan.json").write_bytes(msgspec.json.encode(plan))

    def read_plan(self) -> Plan:
        """Read the file that tells a second pytest run which compose fix to try."""
        return _PLANS.decode((self.path / "plan.json").read_bytes())

    def add_move(self, move: Move) -> None:
        """Save to a file whether applying a suggested compose fix has kept the data of one copy."""
        with (self.path / "moves.ndjson").open("ab") as file:
            file.write(msgspec.json.encode(move) + b"\n")

    def read_moves(self) -> list[Move]:
        """Return, for each copy so far, whether a suggested compose fix has kept its data."""
        with suppress(FileNotFoundError):
            whole_lines, _, _ = (self.path / "moves.ndjson").read_bytes().rpartition(b"\n")
            return _MOVES.decode_lines(whole_lines)
        return []
