"""What has come of trying straybit's own fix on a copy of an application."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class MoveResult(StrEnum):
    """What the patch and its steps have done to a copy. The members are in order of precedence."""

    LOSES_DATA = "loses-data"
    BREAKS_APPLICATION = "breaks-application"
    KEEPS_DATA = "keeps-data"
    NO_DATA = "no-data"
    """The application has nothing to lose, so the copy began with the patch."""
    NO_VERDICT = "no-verdict"


class Move(msgspec.Struct, frozen=True, kw_only=True):
    """The move of a copy to the patched files. `reason` is a sentence on a bad `result`."""

    result: MoveResult
    reason: str = ""
    kept: dict[str, int] = {}
    """The number of the user's own items that were found again, by noun."""
    counted: dict[str, int] = {}
    """The same for items that were only counted, since reading them would take them away."""
    emptied_caches: tuple[str, ...] = ()
    """The stores that are described as caches, and have lost data."""
    uncompared: tuple[str, ...] = ()
    """The services whose files the steps have moved, although the description leaves them out."""

    @property
    def is_harmful(self) -> bool:
        """Whether the user must not apply the changes."""
        return self.result in (MoveResult.LOSES_DATA, MoveResult.BREAKS_APPLICATION)

    @property
    def is_safe(self) -> bool:
        """Whether it has shown that nothing is lost."""
        return self.result in (MoveResult.KEEPS_DATA, MoveResult.NO_DATA)


class RepeatedTest(msgspec.Struct, frozen=True, kw_only=True):
    """A failed test on a copy with the fix. `reason` is a sentence, unless it has passed."""

    id: str
    status: str
    runs: int = 1
    """How often it had to pass. Only a race needs more than one run."""
    reason: str = ""
    is_unchanged: bool = False
    """Whether it has failed again, and none of the causes that the fix is for is gone."""


class TriedFix(msgspec.Struct, frozen=True, kw_only=True):
    """The fix of a run. `instructions` are the lines on how to apply it, if it is offered."""

    move: Move
    tests: tuple[RepeatedTest, ...] = ()
    instructions: tuple[str, ...] = ()
    is_partial: bool = False
    """Whether the user has to make other changes by hand."""
    took_s: float = 0.0

    @property
    def is_useless(self) -> bool:
        """Whether every test has failed as before."""
        return bool(self.tests) and all(test.is_unchanged for test in self.tests)

    @property
    def is_offered(self) -> bool:
        """Whether the user gets the patch and the script."""
        return self.move.is_safe and not self.is_useless
