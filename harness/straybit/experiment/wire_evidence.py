"""Find what the links showed during a repetition but not during unharmed runs; pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from straybit.capture.candidates import PlannedFlip
from straybit.capture.link_names import display_name
from straybit.capture.messages import Capture, CapturedMessage, is_setup
from straybit_faults.identity import matches
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction

SLACK_BYTES = 32
"""By how much a complete conversation in an unknown protocol may be shorter than usual.

A client need not wait for a goodbye,
and timing decides into how many frames rsync cuts the same data.
"""

ANSWERED = "answered with the error"


class Located(NamedTuple):
    """What the links carried in one run, and the message there that a flip is aimed at."""

    exchange: Capture
    message: CapturedMessage | None

    @property
    def connection(self) -> tuple[str, int] | None:
        """The link and the number of the message's connection."""
        return None if self.message is None else (self.message.link, self.message.connection)


def wire_evidence(shot: PlannedFlip, seen: Located, unharmed: Sequence[Located]) -> tuple[str, ...]:
    """Return error replies, lost connections and repeated requests
    that no unharmed run had, in words.
    """
    return (
        *_new_errors(seen, unharmed),
        *_lost_connection(shot, seen, unharmed),
        *_sent_again(seen, unharmed),
    )


def locate(shot: PlannedFlip, exchange: Capture) -> Located:
    """Find the message that `shot` names, as its sender sent it."""
    equals = [
        message
        for message in exchange.messages
        if (message.link, message.direction, message.kind)
        == (shot.link, shot.direction, shot.message)
        and matches(shot.kind, message.identity)
    ]
    return Located(exchange, equals[shot.ordinal] if shot.ordinal < len(equals) else None)


# -- error replies ---------------------------------------------------------------------------------


def error_in(message: CapturedMessage) -> str:
    """Return the error code of a reply, `alert` for a TLS alert from either side,
    or an empty string.
    """
    if message.kind == "alert":
        return "alert"
    return (
        ""
        if message.direction is Direction.UP
        else message.error or about_wire(message.wire).error(message)
    )


def _new_errors(seen: Located, unharmed: Sequence[Located]) -> Iterator[str]:
    known: Counter[tuple[str, str]] = Counter()
    for run in unharmed:
        known |= _errors(run.exchange)
    for link, code in sorted(_errors(seen.exchange) - known):
        yield (
            f"{display_name(link)} {ANSWERED} {code}"
            if code != "alert"
            else f"a TLS alert on {display_name(link)}"
        )


def _errors(exchange: Capture) -> Counter[tuple[str, str]]:
    """Count errors by link and code, except for set-up messages:
    clients use these to ask what a server can do.
    """
    codes = ((message, error_in(message)) for message in exchange.messages)
    return Counter(
        (message.link, code) for message, code in codes if code and not is_setup(message)
    )


# -- lost connections ------------------------------------------------------------------------------


def _lost_connection(
    shot: PlannedFlip, seen: Located, unharmed: Sequence[Located]
) -> Iterator[str]:
    """Report a lost connection only if it carried the flipped message: others may end at any time.

    After the last message, chance decides who closes it first,
    and whether the server closes it before the test ends.
    """
    by, before = _closer(seen), set(map(_closer, unharmed))
    if by is None or by in before:
        return
    by_chance = by == "server" or (by == "client" and before != {None})
    may_be_complete = by == "client" or _last_words(seen) in map(_last_words, unharmed)
    slack = SLACK_BYTES if may_be_complete and shot.wire == "turns" else 0
    if by_chance and _carried(shot, seen) + slack >= min(_carried(shot, run) for run in unharmed):
        return
    who = {
        "client": "the client closed",
        "server": f"{display_name(shot.link)} closed",
        "reset": "somebody reset",
    }[by]
    yield f"{who} the {'TLS ' * shot.is_encrypted}connection"


def _carried(shot: PlannedFlip, run: Located) -> int:
    """Count messages on the flipped message's connection,
    or bytes if the messages cannot be told apart reliably.
    """
    return sum(
        len(one.data) if shot.is_encrypted or one.wire == "turns" else 1
        for one in _conversation(run)
    )


def _last_words(run: Located) -> list[tuple[Direction, bytes]]:
    return [(one.direction, one.data) for one in _conversation(run)[-1:]]


def _conversation(run: Located) -> list[CapturedMessage]:
    """Return the messages on the flipped message's connection."""
    return [one for one in run.exchange.messages if (one.link, one.connection) == run.connection]


def _closer(run: Located) -> str | None:
    """Return who closed the flipped message's connection; see `Closed`."""
    return next(
        (end.by for end in run.exchange.closed if (end.link, end.connection) == run.connection),
        None,
    )


# -- requests sent again ---------------------------------------------------------------------------


def _sent_again(seen: Located, unharmed: Sequence[Located]) -> Iterator[str]:
    message = seen.message
    if message is None or (message.wire == "turns" and message.direction is Direction.DOWN):
        return  # in an unknown protocol, timing decides how bytes are split into messages
    usual = max(
        (_requests(one, exchange) for exchange, one in unharmed if one is not None), default=0
    )
    if _requests(message, seen.exchange) > usual:
        yield f"the client sent {message.identity} again"


def _requests(about: CapturedMessage, exchange: Capture) -> int:
    """Count the requests equal to `about` or,
    if that is a reply, those with the identity of its request.
    """
    requests = [
        one for one in exchange.messages if one.direction is Direction.UP and one.link == about.link
    ]
    if about.direction is Direction.UP:
        return sum(one.data == about.data for one in requests)
    return sum(one.identity == about.identity for one in requests)
