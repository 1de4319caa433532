"""Find out who noticed a damaged value: a check, which can tell damage from data, or somebody else by luck; pure.

Theory of operation.
The words of an exception, its class and its file say nothing reliable about that:
a business rule may refuse a wrong price, and a web framework may turn the exception of a check into an ordinary reply.
Instead, the same flip is repeated while the checksum functions of the test's process believe the damage (`digests`).
If the test then ends differently, a checksum had made the difference.
It counts as a check only if the checksum of the undamaged data was sent along with the data,
since damage is noticed by comparing with something that was received.
A program that only logs a checksum, or chooses a shard by it, doesn't compare.

If no check noticed the damage, the test may have received the wrong value: it failed because it knows the right one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any

import msgspec

from straybit.check.checksums import Checksums
from straybit.check.insight import CallTrace
from straybit.check.judge import FlipEvidence
from straybit.check.reading import Exchange
from straybit_faults.receipt import Receipt

LISTED = "an exception that straybit_integrity_errors lists"
CHECKSUM = "a checksum"
SERVER = "a checksum that the server verified"
TLS = "TLS"


class FlippedRun(msgspec.Struct, frozen=True, kw_only=True):
    """One run with a flip; `differences` is what it left behind, unlike unharmed runs."""

    evidence: FlipEvidence
    exchange: Exchange = Exchange()
    seen: CallTrace | None = None
    differences: tuple[str, ...] = ()
    receipt: Receipt | None = None

    def with_evidence(self, **changes: Any) -> FlippedRun:  # noqa: ANN401 - fields of FlipEvidence
        """Return the same with other evidence."""
        return msgspec.structs.replace(self, evidence=msgspec.structs.replace(self.evidence, **changes))

    @property
    def end(self) -> tuple[object, ...]:
        """Return everything by which the ends of two runs can be compared, except for words."""
        errors = () if self.seen is None else self.seen.errors
        return (self.evidence.hung, self.evidence.failure is None, errors, self.evidence.wire, self.differences)

    @property
    def texts(self) -> tuple[str, ...]:
        """Return the words of all exceptions."""
        return () if self.seen is None else self.seen.texts


Again = Callable[[bool], FlippedRun | None]
"""Repeats the flip and follows the test; with True, checksum functions believe the damage. None if that fails."""


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """Who noticed a flip; see `FlipEvidence`. `is_certain` means that the same flip had the same effect twice."""

    check: str = ""
    raised: tuple[str, ...] = ()
    is_wrong: bool = False
    is_certain: bool = True


def explain(first: FlippedRun, again: Again, *, listed: int, usual: Callable[[], Collection[str]]) -> Explanation:
    """Find out who noticed a flip that had an effect.

    `listed` is the number of listed exceptions in unharmed runs, and `usual` returns all exceptions in one of them.
    """
    assert first.seen is not None
    check = _known_check(first, listed)
    if check:
        return Explanation(check=check)
    believes = first.seen.noted.saw_damage
    second = again(believes)
    if second is None or second.seen is None:
        return Explanation(is_certain=False)
    if believes and (second.end != first.end or second.texts != first.texts or second.seen.reached):
        is_checksum = _carries(second.exchange, second.seen.noted.believed)
        if is_checksum and second.end != first.end:
            return Explanation(check=CHECKSUM)
        reached, texts = second.seen.reached, second.texts
        second = again(False)  # the ends differ only in words, or in what reached the test, or have another cause
        if second is None or second.seen is None:
            return Explanation(is_certain=False)
        if is_checksum and (texts != first.texts == second.texts or (reached and not second.seen.reached)):
            return Explanation(check=CHECKSUM)
    return _blame(first, second, usual)


def _known_check(first: FlippedRun, listed: int) -> str:
    """Return the check that certainly noticed, without another run."""
    assert first.seen is not None
    if first.seen.listed > listed:
        return LISTED
    noted = first.seen.noted
    if noted.of_original and any(" answered with the error " in text for text in first.evidence.wire):
        return SERVER if _carries(first.exchange, noted.of_original) else ""
    return ""


def _carries(exchange: Exchange, digests: Collection[bytes]) -> bool:
    known = Checksums(digests)
    return any(any(True for _ in known.places(message.data)) for message in exchange.messages)


def _blame(first: FlippedRun, second: FlippedRun, usual: Callable[[], Collection[str]]) -> Explanation:
    """Decide between luck and a test that received the wrong value, after the same flip was repeated and followed."""
    assert second.seen is not None
    raised = tuple(dict.fromkeys(one.partition(" ")[0] for one in second.seen.raised if one not in usual()))
    refused = bool(second.evidence.wire or raised)
    is_own = second.seen.is_own or second.evidence.hung  # a test that hangs ends when its connections are closed
    is_wrong = is_own and (second.seen.reached or (not refused and second.evidence.failure is not None))
    is_same = (first.evidence.failure is None, first.evidence.hung) == (
        second.evidence.failure is None,
        second.evidence.hung,
    )
    return Explanation(raised=raised, is_wrong=is_wrong, is_certain=is_same)
