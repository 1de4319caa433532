"""The pairs of an affected and a fixed version."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import msgspec

HERE = Path(__file__).parent


class Pair(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A published bug.

    The package `affected` has it. It is gone with the package `fixed`, or with a `setting` that the
    program uses if FIXED is set. Both versions need the packages in `also`.
    The program is a `service` that `test` calls, or else `test` itself talks to the `server`.
    Only a finding of `straybit COMMAND` with one of the `verdicts` counts.
    """

    report: str
    installer: Literal["pip", "npm", "go", "cargo"]
    affected: str
    fixed: str = ""
    setting: str = ""
    also: tuple[str, ...] = ()
    server: Literal["store", "postgres", "mysql", "redis"]
    service: str = ""
    test: str = "python e2e.py"
    command: Literal["disrupt", "check"] = "disrupt"
    verdicts: tuple[str, ...]

    def packages(self, *, is_fixed: bool) -> list[str]:
        """Return the packages of one version."""
        return [self.fixed if is_fixed and self.fixed else self.affected, *self.also]


def load_pairs() -> dict[str, Pair]:
    """Return all pairs by name."""
    return msgspec.toml.decode((HERE / "pairs.toml").read_bytes(), type=dict[str, Pair])
