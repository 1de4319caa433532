"""Find out who noticed a damaged value: a check, which can tell damage from data, or somebody else by luck; pure.

Theory of operation.
The words of an exception, its class and its file say nothing reliable about that:
a business rule may refuse a wrong price, and a web framework may turn the exception of a check into an ordinary reply.
Instead, the same flip is repeated while the checksum functions of the test's process believe the damage (`digests`).
If the test then ends differently, a checksum had made the difference.
It counts as a check only if the product compared it with something that it received:

- The checksum of the undamaged data must have travelled. One that is only logged, or chooses a shard, has not.
- The checksum of the damaged data must not have travelled. A program that passes it on has accepted the damage.
- The test must not be the only one that computes it, in order to assert something.

A server's checksum functions are out of reach. If it refuses a request that has a checksum, the sender computes that
checksum as if its data had the flipped bit. If the server then answers differently, it verifies the checksum.

If no check noticed the damage, the test may have received the wrong value: it failed because it knows the right one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from enum import Enum, auto

import msgspec

from straybit.check.checksums import Checksums
from straybit.check.digests import FlippedBytes, find_damage
from straybit.check.evidence import error_in
from straybit.check.judge import FlipEvidence
from straybit.check.plan import data_in
from straybit.check.reading import Sent
from straybit.check.runner import SubjectRun
from straybit.report.values import ChangedValue
from straybit_faults.wire import Direction

LISTED = "an exception that straybit_integrity_errors lists"
CHECKSUM = "a checksum"
SERVER = "a checksum that the server verified"
TLS = "TLS"


class Believer(Enum):
    """Whose checksum fits in spite of a flip: the receiver's ignores the damage, or the sender's includes it."""

    NOBODY = auto()
    RECEIVER = auto()
    SENDER = auto()


Again = Callable[[Believer], SubjectRun | None]
"""Repeats the flip and follows the test. Returns None if that fails."""


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """Who noticed a flip; see `FlipEvidence`. `is_certain` means that the same flip had the same effect twice."""

    check: str = ""
    raised: tuple[str, ...] = ()
    is_wrong: bool = False
    is_certain: bool = True


def explain(first: SubjectRun, again: Again, *, listed: int, usual: Callable[[], Collection[str]]) -> Explanation:
    """Find out who noticed a flip that had an effect, or that a checksum function saw.

    `listed` is the number of listed exceptions in unharmed runs, and `usual` returns all exceptions in one of them.
    """
    if first.seen.listed > listed:
        return Explanation(check=LISTED)
    if first.refusals and _carries(first.exchange.messages, first.seen.noted.of_original):
        fitting = again(Believer.SENDER)
        if fitting is not None and fitting.refusals != first.refusals:
            return Explanation(check=SERVER)
    return _ask_receiver(first, again, usual)


def _ask_receiver(first: SubjectRun, again: Again, usual: Callable[[], Collection[str]]) -> Explanation:
    """Find out whether a checksum in the test's own process noticed the flip, or who else did."""
    believes = bool(first.seen.noted.of_damage)
    second = again(Believer.RECEIVER if believes else Believer.NOBODY)
    if second is None:
        return Explanation(is_certain=False)
    if believes and (second.end != first.end or second.seen.texts != first.seen.texts or second.seen.reached):
        is_checksum = _is_compared(first, second)
        if is_checksum and second.end != first.end:
            return Explanation(check=CHECKSUM)
        reached, texts = second.seen.reached, second.seen.texts
        second = again(Believer.NOBODY)  # only words differ, or what reached the test, or no checksum is the cause
        if second is None:
            return Explanation(is_certain=False)
        if is_checksum and (texts != first.seen.texts == second.seen.texts or (reached and not second.seen.reached)):
            return Explanation(check=CHECKSUM)
    return _blame(first, second, usual)


def explain_from_outside(
    evidence: FlipEvidence, change: ChangedValue | None, *, is_impartial: bool, is_compared: bool = False
) -> FlipEvidence:
    """Complete the evidence about a command, whose process cannot be watched.

    `is_compared` tells whether what it leaves behind is known.
    If it reports success and the result is wrong, nobody noticed: an error page that is saved as a file is damage, too.
    A test whose message names both the wrong value and the right one has compared them.
    """
    failure = evidence.failure
    is_accepted = evidence.state_differs if failure is None else failure.silent
    has_compared = (
        not is_impartial
        and failure is not None
        and change is not None
        and all(len(text) > 1 and text in failure.what for text in (change.before, change.after))
    )
    return msgspec.structs.replace(
        evidence,
        wire=() if is_accepted and not evidence.hung else evidence.wire,
        is_impartial=is_impartial,
        is_harmless=is_impartial and is_compared and not evidence.has_effect,
        is_wrong=has_compared or (failure is not None and not failure.notices and not failure.silent),
    )


def is_unread(run: SubjectRun, damage: FlippedBytes | None) -> bool:
    """Return whether the damaged value was sent together with its checksum, and never came back to be verified."""
    sent, evidence = run.sent, run.evidence
    if sent is None or damage is None or sent.direction is Direction.DOWN or not run.seen.noted.of_original:
        return False
    if evidence.failure or evidence.hung or evidence.wire or run.seen.noted.of_damage:
        return False
    known = Checksums(run.seen.noted.of_original)
    is_sealed = any(any(known.places(sent.data, one.at, one.at + one.length)) for one in data_in(sent))
    replies = (one for one in run.exchange.messages if one.direction is Direction.DOWN)
    return is_sealed and all(find_damage(memoryview(one.data), damage.after, damage.at) < 0 for one in replies)


def _is_compared(first: SubjectRun, believing: SubjectRun) -> bool:
    """Return whether the product could compare a checksum of the damaged data with the right one; see the module."""
    if first.seen.is_own and not believing.seen.noted.by_product:
        return False
    accepted = [message for message in first.exchange.messages if not error_in(message)]  # errors may quote it
    return any(
        _carries(believing.exchange.messages, [right]) and not _carries(accepted, [wrong])
        for wrong, right in zip(first.seen.noted.of_damage, believing.seen.noted.of_damage, strict=False)
    )


def _carries(messages: Iterable[Sent], digests: Collection[bytes]) -> bool:
    known = Checksums(digests)
    return bool(digests) and any(any(known.places(message.data)) for message in messages)


def _blame(first: SubjectRun, second: SubjectRun, usual: Callable[[], Collection[str]]) -> Explanation:
    """Decide between luck and a test that received the wrong value, after the same flip was repeated and followed."""
    raised = tuple(dict.fromkeys(one.partition(" ")[0] for one in second.seen.raised if one not in usual()))
    refused = bool(second.evidence.wire or raised)
    is_own = second.seen.is_own or second.evidence.hung  # a test that hangs ends when its connections are closed
    is_wrong = is_own and (second.seen.reached or (not refused and second.evidence.failure is not None))
    return Explanation(raised=raised, is_wrong=is_wrong, is_certain=_harm(first.evidence) == _harm(second.evidence))


def _harm(evidence: FlipEvidence) -> tuple[bool, bool, bool]:
    """Return whether the test hung, whether it failed, and whether it passed but left different data behind."""
    has_failed = evidence.failure is not None
    return evidence.hung, has_failed, evidence.state_differs and not (has_failed or evidence.hung)
