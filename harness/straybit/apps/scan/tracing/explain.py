"""Find out whether a damaged value was noticed by an integrity check or by luck.

The message, class and file of an exception prove nothing: a business rule may reject a wrong price,
and a web framework may turn the exception of a check into an ordinary reply. Instead, the same
flip is repeated while the test's process computes checksums as if the bit were intact (see
`digests`). If the test then ends differently, and as before without that override, a checksum
made the difference.

That checksum counts as a check only if the product compared it with something that it received:

- The checksum of the intact data must appear in a message. This excludes checksums that are only
  logged, or that select a shard.
- The checksum of the damaged data must not appear in a message. A program that sends it has
  accepted the damage.
- Product code must compute the checksum. It is not enough that the test does so for an assertion.

A server's checksum functions cannot be wrapped. If it rejects a request that has a checksum, the
flip is repeated while the sender computes that checksum as if its data had the flipped bit. If
the server then answers differently, and refuses the intact data with that checksum as it refused
the flip, it verifies the checksum. The first alone is also true of a hash that serves as an id.

If no check noticed the damage, the test may have received the wrong value, and failed only
because it knows the right one.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from enum import Enum, auto

import msgspec

from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.observation import SubjectRun
from straybit.apps.scan.tracing.digests import FlippedBytes, damage_in, find_damage
from straybit.engine.capture.candidates import PlannedFlip, data_in
from straybit.engine.capture.checksums import Checksums
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import error_in
from straybit.engine.experiment.command_output import ErrorWithSuccess
from straybit.engine.experiment.confirm import happens_again
from straybit.engine.experiment.model import Attempts, Probe
from straybit.report.values import ChangedValue
from straybit_faults.wire import Direction

LISTED = "an exception that straybit_integrity_errors lists"
CHECKSUM = "a checksum"
SERVER = "a checksum that the server verified"
TLS = "TLS"


class ChecksumOverride(Enum):
    """The side whose checksum is overridden so that it matches despite the flip.

    The receiver's is computed as if the bit were intact, the sender's as if it were flipped.
    """

    NOBODY = auto()
    RECEIVER = auto()
    SENDER = auto()


class TracedFlip(msgspec.Struct, frozen=True):
    """A flip, and how the test's process is watched. `traces_calls` traces calls and exceptions."""

    flip: PlannedFlip
    override: ChecksumOverride = ChecksumOverride.NOBODY
    traces_calls: bool = False


class Explanation(msgspec.Struct, frozen=True, kw_only=True):
    """The cause of a flip's detection; see `FlipEvidence`.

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
    baseline_exceptions: Callable[[], Collection[str]],
) -> Attempts[TracedFlip, SubjectRun, Explanation]:
    """Find out what detected a flip. The flip must have had an effect or reached a checksum.

    `listed` is the number of listed exceptions in baseline runs.
    `baseline_exceptions` returns all exceptions that a baseline run raises.
    """
    if first.seen.listed > listed:
        return Explanation(check=LISTED)
    if first.refusals and _carries(first.exchange.messages, first.seen.digests.of_original):
        is_verified = yield from _is_verified_by_server(probe, first)
        if is_verified:
            return Explanation(check=SERVER)
    return (yield from _explain_by_receiver(probe, first, baseline_exceptions))


def _is_verified_by_server(
    probe: Probe[TracedFlip], first: SubjectRun
) -> Attempts[TracedFlip, SubjectRun, bool]:
    """Find out whether the server refused a request because its checksum did not match."""
    fitting = yield _traced(probe, ChecksumOverride.SENDER)
    if not _has_trace(fitting) or fitting.refusals == first.refusals:
        return False
    intact = msgspec.structs.replace(probe.fault.flip, control=True)
    witness = yield Probe(probe.subject, TracedFlip(intact, ChecksumOverride.SENDER))
    return _has_trace(witness) and witness.refusals == first.refusals


def _explain_by_receiver(
    probe: Probe[TracedFlip], first: SubjectRun, baseline_exceptions: Callable[[], Collection[str]]
) -> Attempts[TracedFlip, SubjectRun, Explanation]:
    """Find out whether a checksum in the test's own process noticed the flip."""
    overridden = None
    if first.seen.digests.of_damage:
        overridden = yield _traced(probe, ChecksumOverride.RECEIVER)
        if not _has_trace(overridden):
            return Explanation(is_certain=False)
        if not _differs(first, overridden):
            is_certain = _harm(first) == _harm(overridden)
            return _explain_without_check(overridden, baseline_exceptions, is_certain=is_certain)
    plain = _traced(probe, ChecksumOverride.NOBODY)
    is_certain, second = yield from happens_again(plain, first, _harm, is_valid=_has_trace)
    if not _has_trace(second):
        return Explanation(is_certain=False)
    if overridden is not None and _only_the_override_mattered(first, overridden, second):
        return Explanation(check=CHECKSUM)
    return _explain_without_check(second, baseline_exceptions, is_certain=is_certain)


def _traced(probe: Probe[TracedFlip], override: ChecksumOverride) -> Probe[TracedFlip]:
    return Probe(probe.subject, TracedFlip(probe.fault.flip, override, traces_calls=True))


def _has_trace(run: SubjectRun) -> bool:
    return run.evidence.delivered and run.was_watched


def _differs(first: SubjectRun, overridden: SubjectRun) -> bool:
    """Return whether a test behaved differently when its checksum functions ignored the flip."""
    has_other_messages = _error_texts(overridden) != _error_texts(first)
    return overridden.end != first.end or has_other_messages or overridden.seen.reached


def _error_texts(run: SubjectRun) -> list[bytes]:
    """Return the messages of a run's errors, without the checksums of the damaged data.

    The override changes those in any error that quotes them, also in that of a business rule.
    """
    checksums = Checksums(run.seen.digests.of_damage)
    texts = []
    for text in run.seen.texts:
        data = text.encode(errors="replace")
        for start, stop in sorted(checksums.places(data), reverse=True):
            data = data[:start] + data[stop:]
        texts.append(data)
    return texts


def _only_the_override_mattered(
    first: SubjectRun, overridden: SubjectRun, second: SubjectRun
) -> bool:
    """Return whether the override changed the end or an error's text, or let the value through.

    These can also vary by chance, or because the first run left data behind that now causes a
    conflict. So `second`, without the override, must be like `first`.
    """
    changed_the_end = second.end == first.end != overridden.end
    changed_the_messages = _error_texts(second) == _error_texts(first) != _error_texts(overridden)
    let_the_value_through = overridden.seen.reached and not second.seen.reached
    has_mattered = changed_the_end or changed_the_messages or let_the_value_through
    return has_mattered and _is_compared(first, overridden)


def explain_from_outside(
    evidence: FlipEvidence,
    change: ChangedValue | None,
    *,
    is_impartial: bool,
    is_compared: bool = False,
) -> FlipEvidence:
    """Complete the evidence about a command, whose process cannot be watched.

    `is_compared` says whether the state that the command leaves behind is known.
    """
    failure = evidence.failure
    if failure is None:
        is_accepted = evidence.state_differs
        is_wrong = False
    else:
        is_accepted = failure.silent
        has_compared = not is_impartial and _quotes_both_values(failure.what, change)
        is_wrong = has_compared or not (failure.notices or failure.silent)

    if failure is not None and may_have_used_damage(evidence, is_compared=is_compared):
        failure = msgspec.structs.replace(failure, by_check=False)

    # If the command reports success with a wrong result, error replies do not count as detection:
    # an error page that is saved as a file is damage, too.
    wire = () if is_accepted and not evidence.hung else evidence.wire
    return msgspec.structs.replace(
        evidence,
        wire=wire,
        failure=failure,
        is_impartial=is_impartial,
        is_harmless=is_impartial and is_compared and not evidence.has_effect,
        is_wrong=is_wrong,
    )


def may_have_used_damage(evidence: FlipEvidence, *, is_compared: bool) -> bool:
    """Return whether a command reported an error, but then succeeded without a sign of repair.

    A repair leaves the result as it should be. It shows in the state, or as another request.
    """
    failure = evidence.failure
    if not isinstance(failure, ErrorWithSuccess):
        return False
    if failure.printed_differs or evidence.state_differs:
        return True
    return not (is_compared or evidence.wire)


def _quotes_both_values(text: str, change: ChangedValue | None) -> bool:
    """Return whether a failure names the right value and the wrong one, as a comparison does."""
    if change is None:
        return False
    # A single character could be in the text by chance.
    return all(len(value) > 1 and value in text for value in (change.before, change.after))


def flipped_bytes(
    message: CapturedMessage | None, field_name: str, field_bit: int
) -> FlippedBytes | None:
    """Return the bytes around a bit of a field, before and after its flip.

    Return None if the message has no such bit, or the field is a number in binary form.
    """
    if message is None:
        return None
    field = message.field(field_name)
    if field is None or field.is_number:
        return None
    offset = field.at + field_bit // 8
    if offset >= len(message.data):
        return None
    return damage_in(message.data, offset, field_bit % 8)


def is_unread(run: SubjectRun, damage: FlippedBytes | None) -> bool:
    """Return whether the damaged value was sent with its checksum, and never read back."""
    request = run.sent
    if request is None or damage is None or request.direction is Direction.DOWN:
        return False
    digests = run.seen.digests
    if not digests.of_original or digests.of_damage:
        return False
    if run.evidence.failure or run.evidence.hung or run.evidence.wire:
        return False
    if not _has_checksum_in_value(request, Checksums(digests.of_original)):
        return False
    return not any(
        find_damage(memoryview(message.data), damage.after, damage.at) >= 0
        for message in run.exchange.messages
        if message.direction is Direction.DOWN
    )


def _has_checksum_in_value(message: CapturedMessage, checksums: Checksums) -> bool:
    for value in data_in(message):
        if any(checksums.places(message.data, value.at, value.at + value.length)):
            return True
    return False


def _is_compared(first: SubjectRun, overridden: SubjectRun) -> bool:
    """Return whether the product could compare a checksum of the damaged data with the right one.

    The module's docstring lists the conditions.
    """
    if first.seen.is_own and not overridden.seen.digests.by_product:
        return False
    # An error reply may quote the wrong checksum without accepting it.
    accepted = [message for message in first.exchange.messages if not error_in(message)]
    wrong_digests = first.seen.digests.of_damage
    right_digests = overridden.seen.digests.of_damage
    for wrong, right in zip(wrong_digests, right_digests, strict=False):
        if _carries(overridden.exchange.messages, [right]) and not _carries(accepted, [wrong]):
            return True
    return False


def _carries(messages: Iterable[CapturedMessage], digests: Collection[bytes]) -> bool:
    checksums = Checksums(digests)
    return any(any(checksums.places(message.data)) for message in messages)


def _explain_without_check(
    run: SubjectRun, baseline_exceptions: Callable[[], Collection[str]], *, is_certain: bool
) -> Explanation:
    """Decide from a traced run whether the flip was noticed by luck or reached the test."""
    new_exceptions = [error for error in run.seen.raised if error not in baseline_exceptions()]
    class_names = [error.partition(" ")[0] for error in new_exceptions]
    raised = tuple(dict.fromkeys(class_names))

    was_refused = bool(run.evidence.wire or raised)
    failed_without_refusal = run.evidence.failure is not None and not was_refused
    # The errors of a test that hangs come from straybit, which closes its connections.
    only_test_objected = run.seen.is_own or run.evidence.hung
    is_wrong = only_test_objected and (run.seen.reached or failed_without_refusal)
    return Explanation(raised=raised, is_wrong=is_wrong, is_certain=is_certain)


def _harm(run: SubjectRun) -> tuple[bool, bool, bool]:
    """Return whether the test hung, whether it failed, and whether it only stored wrong data."""
    evidence = run.evidence
    has_failed = evidence.failure is not None
    stored_wrong_data = evidence.state_differs and not (has_failed or evidence.hung)
    return evidence.hung, has_failed, stored_wrong_data
