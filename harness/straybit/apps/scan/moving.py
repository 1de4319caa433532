"""Evidence about flips by path, whose value or position differs between runs.

Baseline runs cannot say what such a value should be, and output and stored data that vary are not
compared. So a run without a visible effect does not prove that the flip was harmless.
Nor does it always prove damage: what a server makes up in each run may be a statistic that nobody
uses. A flip counts as unnoticed only with one of these proofs:

- the subject failed on the wrong value, or printed something else;
- the wrong value is in the stored data;
- the subject sent the value itself, and passed although the wrong one was delivered.

Other flips that nobody noticed are inconclusive: reports name their values, but don't count them.

This module does no I/O.
"""

from __future__ import annotations

import re
from decimal import Decimal, InvalidOperation

from straybit.apps.scan.observation import SubjectRun
from straybit.engine.capture.candidates import PlannedFlip, data_in
from straybit.engine.capture.checksums import Checksums
from straybit.engine.capture.messages import Capture
from straybit.engine.state.difference import Difference
from straybit.engine.state.facts import BaselineFacts, StoredFacts
from straybit.engine.state.large import LargeContent
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

MIN_STORED_CHARS = 4
"""A shorter value may be among the stored data by chance."""


def find_stored(
    receipt: Receipt | None, expected: BaselineFacts | None, state: StoredFacts | None
) -> tuple[str, ...]:
    """Describe where the wrong value is among the stored data that baseline runs don't agree on."""
    if receipt is None or expected is None or state is None or receipt.control:
        return ()
    was, became = receipt.was, receipt.became
    if len(became) < MIN_STORED_CHARS or became == was:
        return ()
    padding = "0*" if re.fullmatch(r"-?\d+\.\d+", became) else ""  # 19.9 is stored as 19.90
    wrong = re.compile(rf"(?<![\w.]){re.escape(became)}(?={padding}(?!\w))")
    for name, stored in state.items():
        if name in expected.facts:
            continue
        text = stored.head(stored.head_bytes) if isinstance(stored, LargeContent) else stored
        if isinstance(text, str) and wrong.search(text):
            right = wrong.sub(lambda _: was, text)
            return (str(Difference(name, right, text)),)
    return ()


def weigh(flip: PlannedFlip, run: SubjectRun) -> SubjectRun:
    """Return an explained run, marked as inconclusive if it says nothing about the value."""
    evidence = run.evidence
    if flip.by_path is None or evidence.by_check or evidence.is_wrong or evidence.is_unread:
        return run
    if _has_untraced_checksum(run):
        return run.with_evidence(is_inconclusive=True)
    if not flip.by_path.varies or evidence.has_effect or evidence.noticed_by:
        return run
    was = "" if run.receipt is None else run.receipt.was
    is_own = flip.direction is Direction.UP or _was_sent(was, run.exchange)
    if evidence.is_harmless or not is_own:
        return run.with_evidence(is_harmless=False, is_inconclusive=True)
    return run


def _has_untraced_checksum(run: SubjectRun) -> bool:
    """Return whether a request has a checksum that the test's process did not see again.

    It was computed before the bit was chosen, so nobody knows whether it covers the value.
    """
    request = run.sent
    digests = run.seen.digests
    if request is None or request.direction is Direction.DOWN or digests.of_damage:
        return False
    return any(Checksums(digests.made).places(request.data))


def _was_sent(text: str, capture: Capture) -> bool:
    """Return whether a request has this value."""
    wanted = _comparable(text)
    for message in capture.messages:
        if message.direction is not Direction.UP:
            continue
        if any(_comparable(leaf.text) == wanted for leaf in data_in(message) if leaf.text):
            return True
    return False


def _comparable(text: str) -> Decimal | str:
    """Return a number without its format, so that 19.9 equals 19.90."""
    try:
        number = Decimal(text)
    except InvalidOperation:
        return text
    return number if number.is_finite() else text
