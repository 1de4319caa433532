"""Find signs on the links that a flip was noticed, by comparison with baseline runs.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache, partial
from typing import NamedTuple

from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.link_names import display_name
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.engine.capture.replies import error_in
from straybit.engine.capture.rows import with_ordinals
from straybit.engine.capture.unread import UNKNOWN_WIRE
from straybit_faults.identity import matches
from straybit_faults.wire import Direction

MAX_SHORTFALL_BYTES = 32
"""How much shorter than in baseline runs a complete conversation in an unknown protocol may be.

A client may close before the server's final message,
and timing decides into how many frames rsync cuts the same data.
"""

ERROR_REPLY_WORDS = "answered with the error"


class LocatedMessage(NamedTuple):
    """The traffic of one run, and the message in it that a flip targets."""

    exchange: Capture
    message: CapturedMessage | None

    @property
    def connection(self) -> tuple[str, int] | None:
        """The link and the number of the message's connection."""
        return None if self.message is None else (self.message.link, self.message.connection)


def wire_evidence(
    flip: PlannedFlip, run: LocatedMessage, baselines: Sequence[LocatedMessage]
) -> tuple[str, ...]:
    """Describe the error replies, lost connections and retries that no baseline run had."""
    return (
        *_new_errors(run, baselines),
        *_lost_connection(flip, run, baselines),
        *_retries(run, baselines),
    )


def locate(flip: PlannedFlip, capture: Capture) -> LocatedMessage:
    """Find the message that a flip is aimed at, as its sender sent it."""
    wanted = (flip.link, flip.direction, flip.message)
    is_of_kind = cache(partial(matches, flip.kind))  # thousands of rows have one identity
    candidates = (
        message
        for message in capture.messages
        if (message.link, message.direction, message.kind) == wanted
        and is_of_kind(message.identity)
    )
    for ordinal, message in with_ordinals(candidates):
        if ordinal == flip.ordinal:
            return LocatedMessage(capture, message)
    return LocatedMessage(capture, None)


# -- error replies ---------------------------------------------------------------------------------


def _new_errors(run: LocatedMessage, baselines: Sequence[LocatedMessage]) -> Iterator[str]:
    baseline_errors: Counter[tuple[str, str]] = Counter()
    for baseline in baselines:
        baseline_errors |= _count_errors(baseline.exchange)
    for link, code in sorted(_count_errors(run.exchange) - baseline_errors):
        if code == "alert":
            yield f"a TLS alert on {display_name(link)}"
        else:
            yield f"{display_name(link)} {ERROR_REPLY_WORDS} {code}"


def _count_errors(capture: Capture) -> Counter[tuple[str, str]]:
    """Count error replies by link and code."""
    counts: Counter[tuple[str, str]] = Counter()
    for message in capture.messages:
        if message.row:  # the rows of a long result report no errors
            continue
        code = error_in(message)
        # Clients use set-up messages to ask what a server can do, so errors are expected there.
        if code and not is_setup(message):
            counts[message.link, code] += 1
    return counts


# -- lost connections ------------------------------------------------------------------------------


def _lost_connection(
    flip: PlannedFlip, run: LocatedMessage, baselines: Sequence[LocatedMessage]
) -> Iterator[str]:
    """Report the loss of the flipped message's connection. Others may close at any time."""
    closer = _closer(run)
    baseline_closers = {_closer(baseline) for baseline in baselines}
    if closer is None or closer in baseline_closers:
        return
    # After the last message, chance decides who closes first,
    # and whether the server closes before the test ends.
    may_be_chance = closer == "server" or (closer == "client" and baseline_closers != {None})
    if may_be_chance and _is_complete(flip, run, baselines):
        return

    connection = "the TLS connection" if flip.is_encrypted else "the connection"
    if closer == "reset":
        yield f"{connection} was reset"
    elif closer == "client":
        yield f"the client closed {connection}"
    else:
        yield f"{display_name(flip.link)} closed {connection}"


def _is_complete(
    flip: PlannedFlip, run: LocatedMessage, baselines: Sequence[LocatedMessage]
) -> bool:
    """Return whether the connection carried as much as in a baseline run."""
    shortest = min(_conversation_length(flip, baseline) for baseline in baselines)
    ends_as_baseline = _last_message(run) in map(_last_message, baselines)
    if flip.wire == UNKNOWN_WIRE and (_closer(run) == "client" or ends_as_baseline):
        shortest -= MAX_SHORTFALL_BYTES
    return _conversation_length(flip, run) >= shortest


def _conversation_length(flip: PlannedFlip, run: LocatedMessage) -> int:
    """Count the conversation's messages, or its bytes if messages cannot be told apart."""
    return sum(
        len(message.data)
        if flip.is_encrypted or message.wire == UNKNOWN_WIRE
        else 1 + message.omitted_rows
        for message in _conversation(run)
    )


def _last_message(run: LocatedMessage) -> tuple[Direction, bytes] | None:
    messages = _conversation(run)
    if not messages:
        return None
    return messages[-1].direction, messages[-1].data


def _conversation(run: LocatedMessage) -> list[CapturedMessage]:
    """Return the messages on the flipped message's connection."""
    messages = run.exchange.messages
    return [message for message in messages if (message.link, message.connection) == run.connection]


def _closer(run: LocatedMessage) -> str | None:
    """Return who closed the flipped message's connection; see `Closed`."""
    for closed in run.exchange.closed:
        if (closed.link, closed.connection) == run.connection:
            return closed.by
    return None


# -- requests sent again ---------------------------------------------------------------------------


def _retries(run: LocatedMessage, baselines: Sequence[LocatedMessage]) -> Iterator[str]:
    message = run.message
    if message is None:
        return
    if message.wire == UNKNOWN_WIRE and message.direction is Direction.DOWN:
        return  # in an unknown protocol, timing decides how bytes are split into messages
    baseline_counts = [
        _count_requests(baseline.message, baseline.exchange)
        for baseline in baselines
        if baseline.message is not None
    ]
    if _count_requests(message, run.exchange) > max(baseline_counts, default=0):
        yield f"the client sent {message.identity} again"


def _count_requests(flipped: CapturedMessage, capture: Capture) -> int:
    """Count the requests that equal a flipped request, or have the identity of a flipped reply."""
    requests = [
        message
        for message in capture.messages
        if message.direction is Direction.UP and message.link == flipped.link
    ]
    if flipped.direction is Direction.UP:
        return sum(request.data == flipped.data for request in requests)
    return sum(request.identity == flipped.identity for request in requests)
