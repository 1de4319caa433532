"""Everything that a rule may know about one flip."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.reactions import (
    PlaceFlips,
    Reaction,
    way_to,
)
from straybit.apps.follow.evidence.signs import Sign
from straybit.apps.follow.evidence.trail import Carrier, Fate
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.quoting.complaints import COMMAND_ERRORS
from straybit.targets.compose.network.traffic import TEST

Reasons = Iterator[str]
"""What a rule yields: each reason why it applies, the most helpful one first."""


@dataclass(frozen=True, kw_only=True)
class PlaceFacts:
    """What is only known once a place has had all its runs.

    `witness` is the flip of a checksum that got the same reaction as a wrong value,
    and `witness_path` names that checksum.
    `fatal_checksum` names a checksum after whose flip the test's command failed.
    `is_exhausted` means that every planned flip was tried.
    `is_broken` means that the test no longer passes.
    """

    witness: FlipFindings | None = None
    witness_path: str = ""
    fatal_checksum: str = ""
    is_exhausted: bool = False
    is_broken: bool = False


@dataclass(frozen=True)
class FlipCase:
    """A `flip`, and all flips in its `place`.

    While runs are still being chosen, there are no `facts`, and a witness is assumed.
    """

    flip: FlipFindings
    place: PlaceFlips
    facts: PlaceFacts | None = None

    @cached_property
    def signs(self) -> dict[Sign, str]:
        """The confirmed signs of the services that got the wrong value."""
        signs = self.place.confirmed_signs(self.flip)
        holders = self.flip.trail.holders
        return {sign: words for sign, words in signs.items() if sign.service in holders}

    @cached_property
    def reaction(self) -> Reaction | None:
        """The reaction of the last service that got the wrong value and reacted."""
        return self.place.reaction_to(self.flip)

    @property
    def checker(self) -> str:
        """The service that reacted; empty if none did."""
        return "" if self.reaction is None else self.reaction.service

    @cached_property
    def way(self) -> list[Carrier]:
        """The messages that only took the wrong value to the `checker`, in their order."""
        carriers = self.flip.trail.carriers
        way = way_to(self.checker, carriers)
        return [carrier for carrier in carriers if carrier in way]

    @cached_property
    def arrivals(self) -> list[Carrier]:
        """The messages on the `way` that the `checker` received."""
        return [carrier for carrier in self.way if carrier.receiver == self.checker]

    @cached_property
    def carrying_kinds(self) -> set[MessageKind]:
        """The kinds of messages that had the wrong value."""
        return {kind_of(carrier.message) for carrier in self.flip.trail.carriers}

    @property
    def is_stopped(self) -> bool:
        """Whether a service reacted, and the wrong value went no further."""
        return self.reaction is not None and self.reaction.stops_the_value

    @property
    def is_refused(self) -> bool:
        """Whether it was stopped by a refusal, and not by a repair."""
        return self.reaction is not None and self.is_stopped and self.reaction.is_refusal

    @property
    def is_checked(self) -> bool:
        """Whether it was stopped by a witnessed checksum, or by that of its format."""
        has_witness = self.facts is None or self.facts.witness is not None
        return self.is_stopped and (has_witness or bool(self.flip.receipt.refused_by))

    @cached_property
    def may_be_refused_in_command(self) -> bool:
        """Whether the wrong value only reached the command, where a check may have refused it."""
        run = self.flip.run
        if run.failure is None or not self.flip.memory.baseline.hosts_application:
            return False
        receivers = {carrier.receiver for carrier in self.flip.trail.carriers if carrier.end}
        if receivers != {TEST} or Fate.WRONG in self.flip.trail.states.values():
            return False
        is_error = run.failure.notices and COMMAND_ERRORS.words.search(run.failure.what) is not None
        return run.hung or is_error or self.checker == TEST
