"""Find out who noticed a damaged value:
a check, which can tell damage from data, or somebody else by luck; pure.

Theory of operation.
The words of an exception, its class and its file say nothing reliable about that:
a business rule may refuse a wrong price,
and a web framework may turn the exception of a check into an ordinary reply.
Instead, the same flip is repeated
while the checksum functions of the test's process believe the damage (`digests`).
If the test then ends differently, a checksum had made the difference.
It counts as a check only if the product compared it with something that it received:

- The checksum of the undamaged data must have travelled.
  One that is only logged, or chooses a shard, has not.
- The checksum of the damaged data must not have travelled.
  A program that passes it on has accepted the damage.
- The test must not be the only one that computes it, in order to assert something.

A server's checksum functions are out of reach.
If it refuses a request that has a checksum, the sender computes that
checksum as if its data had the flipped bit.
If the server then answers differently, it verifies the checksum.

If no check noticed the damage, the test may have received the wrong value:
it failed because it knows the right one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from enum import Enum, auto

import msgspec

from straybit.capture.candidates import PlannedFlip, data_in
from straybit.capture.checksums import Checksums
from straybit.capture.messages import CapturedMessage
from straybit.check.judge import FlipEvidence
from straybit.check.observation import SubjectRun
from straybit.check.tracing.digests import FlippedBytes, damage_in, find_damage
from straybit.experiment.confirm import happens_again
from straybit.experiment.model import Attempts, Probe
from straybit.experiment.wire_evidence import error_in
from straybit.report.values import ChangedValue
from straybit_faults.wire import Direction

LISTED = "an exception that straybit_integrity_errors lists"
CHECKSUM = "a checksum"
SERVER = "a checksum that the server verified"
TLS = "TLS"


class ChecksumOverride(Enum):
    """Whose checksum fits in spite of a flip:
    the receiver's ignores the damage, or the sender's includes it.
    """

    NOBODY = auto()
    RECEIVER = auto()
    SENDER = auto()


class TracedFlip(msgspec.Struct, frozen=True):
    """A flip, and how the test's process is watched. `follows` traces calls and exceptions."""

    flip: PlannedFlip
    override: ChecksumOverride = ChecksumOverride.NOBODY
    follows: bool = False


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """Who noticed a flip; see `FlipEvidence`.

    `is_certain` means that the same flip had the same effect twice.
    """

    check: str = ""
    raised: tuple[str, ...] = ()
    is_wrong: bool = False
    is_certain: bool = True


def explain(
    probe: Probe[TracedFlip],
    first: SubjectRun,
    *,
    listed: int,
    usual: Callable[[], Collection[str]],
) -> Attempts[TracedFlip, SubjectRun, Explanation]:
    """Find out who noticed a flip that had an effect, or that a checksum function saw.

    `listed` is the number of listed exceptions in baseline runs.
    `usual` returns all exceptions in one of them.
    """
    if first.seen.listed > listed:
        return Explanation(check=LISTED)
    if first.refusals and _carries(first.exchange.messages, first.seen.noted.of_original):
        fitting = yield _followed(probe, ChecksumOverride.SENDER)
        if _is_traced(fitting) and fitting.refusals != first.refusals:
            return Explanation(check=SERVER)
    return (yield from _ask_receiver(probe, first, usual))


def _ask_receiver(
    probe: Probe[TracedFlip], first: SubjectRun, usual: Callable[[], Collection[str]]
) -> Attempts[TracedFlip, SubjectRun, Explanation]:
    """Find out whether a checksum in the test's own process noticed the flip, or who else did."""
    overridden = None
    if first.seen.noted.of_damage:
        overridden = yield _followed(probe, ChecksumOverride.RECEIVER)
        if not _is_traced(overridden):
            return Explanation(is_certain=False)
        if not _differs(first, overridden):
            return _blame(overridden, usual, is_certain=_harm(first) == _harm(overridden))
        if overridden.end != first.end and _is_compared(first, overridden):
            return Explanation(check=CHECKSUM)
    plain = _followed(probe, ChecksumOverride.NOBODY)
    is_certain, second = yield from happens_again(plain, first, _harm, is_valid=_is_traced)
    if not _is_traced(second):
        return Explanation(is_certain=False)
    if overridden is not None and _only_the_override_mattered(first, overridden, second):
        return Explanation(check=CHECKSUM)
    return _blame(second, usual, is_certain=is_certain)


def _followed(probe: Probe[TracedFlip], override: ChecksumOverride) -> Probe[TracedFlip]:
    return Probe(probe.subject, TracedFlip(probe.fault.flip, override, follows=True))


def _is_traced(run: SubjectRun) -> bool:
    return run.evidence.delivered and run.was_watched


def _differs(first: SubjectRun, overridden: SubjectRun) -> bool:
    """Return whether a test behaved differently when its checksum functions ignored the flip."""
    has_other_words = overridden.seen.texts != first.seen.texts
    return overridden.end != first.end or has_other_words or overridden.seen.reached


def _only_the_override_mattered(
    first: SubjectRun, overridden: SubjectRun, second: SubjectRun
) -> bool:
    """Return whether a checksum decided the error's text, or kept the value from the test.

    Both can also vary by chance, so `second`, without the override, must be like `first`.
    """
    changed_the_words = overridden.seen.texts != first.seen.texts == second.seen.texts
    let_the_value_through = overridden.seen.reached and not second.seen.reached
    return _is_compared(first, overridden) and (changed_the_words or let_the_value_through)


def explain_from_outside(
    evidence: FlipEvidence,
    change: ChangedValue | None,
    *,
    is_impartial: bool,
    is_compared: bool = False,
) -> FlipEvidence:
    """Complete the evidence about a command, whose process cannot be watched.

    `is_compared` tells whether what it leaves behind is known.
    If it reports success and the result is wrong, nobody noticed:
    an error page that is saved as a file is damage, too.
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
        is_wrong=has_compared
        or (failure is not None and not failure.notices and not failure.silent),
    )


def flipped_bytes(sent: CapturedMessage | None, name: str, field_bit: int) -> FlippedBytes | None:
    """Return what flipping a bit of the field `name` does to the bytes around it.

    None for a number in binary form.
    """
    field = None if sent is None else sent.field(name)
    if (
        sent is None
        or field is None
        or field.is_number
        or field.at + field_bit // 8 >= len(sent.data)
    ):
        return None
    return damage_in(sent.data, field.at + field_bit // 8, field_bit % 8)


def is_unread(run: SubjectRun, damage: FlippedBytes | None) -> bool:
    """Return whether the damaged value was sent together with its checksum,
    and never came back to be verified.
    """
    sent, evidence = run.sent, run.evidence
    if (
        sent is None
        or damage is None
        or sent.direction is Direction.DOWN
        or not run.seen.noted.of_original
    ):
        return False
    if evidence.failure or evidence.hung or evidence.wire or run.seen.noted.of_damage:
        return False
    known = Checksums(run.seen.noted.of_original)
    is_sealed = any(
        any(known.places(sent.data, one.at, one.at + one.length)) for one in data_in(sent)
    )
    replies = (one for one in run.exchange.messages if one.direction is Direction.DOWN)
    return is_sealed and all(
        find_damage(memoryview(one.data), damage.after, damage.at) < 0 for one in replies
    )


def _is_compared(first: SubjectRun, believing: SubjectRun) -> bool:
    """Return whether the product could compare a checksum of the damaged data with the right one.

    See the module.
    """
    if first.seen.is_own and not believing.seen.noted.by_product:
        return False
    accepted = [
        message for message in first.exchange.messages if not error_in(message)
    ]  # errors may quote it
    return any(
        _carries(believing.exchange.messages, [right]) and not _carries(accepted, [wrong])
        for wrong, right in zip(
            first.seen.noted.of_damage, believing.seen.noted.of_damage, strict=False
        )
    )


def _carries(messages: Iterable[CapturedMessage], digests: Collection[bytes]) -> bool:
    known = Checksums(digests)
    return bool(digests) and any(any(known.places(message.data)) for message in messages)


def _blame(
    second: SubjectRun, usual: Callable[[], Collection[str]], *, is_certain: bool
) -> Explanation:
    """Decide between luck and a test that received the wrong value,
    after the same flip was repeated and followed.
    """
    raised = tuple(
        dict.fromkeys(one.partition(" ")[0] for one in second.seen.raised if one not in usual())
    )
    refused = bool(second.evidence.wire or raised)
    is_own = (
        second.seen.is_own or second.evidence.hung
    )  # a test that hangs ends when its connections are closed
    is_wrong = is_own and (
        second.seen.reached or (not refused and second.evidence.failure is not None)
    )
    return Explanation(raised=raised, is_wrong=is_wrong, is_certain=is_certain)


def _harm(run: SubjectRun) -> tuple[bool, bool, bool]:
    """Return whether the test hung, whether it failed,
    and whether it passed but left different data behind.
    """
    evidence = run.evidence
    has_failed = evidence.failure is not None
    return evidence.hung, has_failed, evidence.state_differs and not (has_failed or evidence.hung)
