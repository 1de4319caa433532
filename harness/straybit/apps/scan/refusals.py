"""Weigh a command's refusal of a flip against the traffic of its run.

This module does no I/O.
"""

from __future__ import annotations

import msgspec

from straybit.apps.scan.judge import FlipEvidence
from straybit.apps.scan.observation import SubjectRun
from straybit.apps.scan.tracing.digests import find_damage
from straybit.apps.scan.tracing.explain import flipped_bytes
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.quoting.complaints import failed_checks_in, has_phrase
from straybit_faults.wire import Direction

MIN_CIPHERTEXT_BYTES = 16
"""A shorter message may consist of nothing but a random id."""

MIN_CIPHERTEXT_DIFFERENCE = 0.75
"""Share of the bytes of an encrypted message that differ between runs. Its length may be plain."""


def without_unrelated_check(flip: PlannedFlip, run: SubjectRun, baseline: Capture) -> FlipEvidence:
    """Return the run's evidence, without credit for a failed check that did not see the flip."""
    failure = run.evidence.failure
    if failure is None or not failure.by_check:
        return run.evidence
    if not (_is_echo(failure.what, baseline) or _has_misled(flip, run, baseline)):
        return run.evidence
    unproven = msgspec.structs.replace(failure, by_check=False)
    return msgspec.structs.replace(run.evidence, failure=unproven)


def _is_echo(error: str, baseline: Capture) -> bool:
    """Return whether an error's words about a check are in the data, which it may just quote."""
    for phrase in failed_checks_in(error):
        if not any(_has_words(message, phrase) for message in baseline.messages):
            return False
    return True


def _has_words(message: CapturedMessage, phrase: str) -> bool:
    if has_phrase(message.data, phrase):
        return True
    decoded = (value.raw for value in message.leaves if value.steps)
    return any(has_phrase(data, phrase) for data in decoded)


def _has_misled(flip: PlannedFlip, run: SubjectRun, baseline: Capture) -> bool:
    """Return whether the flip may have made the command verify other data, as a wrong key does.

    The checksum of a record that does not exist is wrong, too. But that does not protect the key:
    another wrong key leads to an intact record.
    """
    if run.refusals:
        return False  # the server did not accept the value
    has_crossed_back = _has_crossed_back(flip, run, baseline)
    if flip.direction is Direction.UP:
        return not has_crossed_back  # the command cannot have verified what it did not get
    return has_crossed_back  # the command has used the value in a request


def _has_crossed_back(flip: PlannedFlip, run: SubjectRun, baseline: Capture) -> bool:
    """Return whether the wrong value is in a message in the other direction."""
    damage = flipped_bytes(run.sent, *run.flipped_bit(flip))
    if damage is None:
        return False
    unchanged = {message.data for message in baseline.messages}
    for message in run.exchange.messages:
        if message.direction is flip.direction or message.data in unchanged:
            continue
        if find_damage(memoryview(message.data), damage.after, damage.at) >= 0:
            return True
    return False


def is_ciphertext(data: bytes, in_other_run: bytes) -> bool:
    """Return whether two versions of a message have as little in common as encrypted ones do."""
    length = min(len(data), len(in_other_run))
    different = sum(ours != theirs for ours, theirs in zip(data, in_other_run, strict=False))
    return length >= MIN_CIPHERTEXT_BYTES and different >= MIN_CIPHERTEXT_DIFFERENCE * length
