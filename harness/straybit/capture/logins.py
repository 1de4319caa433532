"""Where the login ends on a connection whose protocol is unknown:
a flip there might choose another database; pure.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence

from straybit.capture.messages import Capture, CapturedMessage
from straybit_faults.wire import Direction

UNKNOWN = "turns"
"""The wire for unknown protocols."""

STEPS = 8
"""Number of messages at the beginning of a connection among
which the steps of a login are looked for.
"""

ConnectionKey = tuple[str, int]
"""A link, and the number of a connection among those that a test uses there,
in the order of their first messages.
"""

_WORD = re.compile(rb"[A-Za-z][\w:.-]{2,20}")


class Conversations:
    """The connections of the last of several runs that use an unknown protocol.

    In a login with several steps, the client answers a random number,
    so that it sends something else in each run.
    Servers answer each step of a login, and each setting, in the same few bytes.
    So the login ends at the latest with the first answer that has another size than the first one.
    If there is none, such as on a connection with one request, it ends with the first answer.
    """

    def __init__(self, runs: Sequence[Capture]) -> None:
        *others, last = map(connections_in, runs)
        self._sents = {(link, sents[0].connection): sents for (link, _), sents in last.items()}
        self._begins = {
            (key[0], sents[0].connection): _begin(
                sents, [other[key] for other in others if key in other]
            )
            for key, sents in last.items()
        }

    def is_login(self, sent: CapturedMessage) -> bool:
        """Return whether a message may belong to a login."""
        return sent.wire == UNKNOWN and sent.turn < self._begins.get(
            (sent.link, sent.connection), 0
        )

    def label(self, sent: CapturedMessage) -> str:
        """Return the first word of the request that a message belongs to,
        since such messages have no other name.
        """
        sents = self._sents.get((sent.link, sent.connection), ())
        requests = [one for one in sents if one.direction is Direction.UP and one.turn <= sent.turn]
        word = _WORD.search(requests[-1].data) if requests else None
        return "" if word is None else word[0].decode()


def connections_in(exchange: Capture) -> dict[ConnectionKey, list[CapturedMessage]]:
    """Return the messages of each connection whose protocol is unknown."""
    numbers: dict[str, dict[int, int]] = defaultdict(dict)
    found: dict[ConnectionKey, list[CapturedMessage]] = defaultdict(list)
    for sent in exchange.messages:
        if sent.wire == UNKNOWN:
            known = numbers[sent.link]
            found[sent.link, known.setdefault(sent.connection, len(known))].append(sent)
    return dict(found)


def _begin(sents: Sequence[CapturedMessage], others: Sequence[Sequence[CapturedMessage]]) -> int:
    """Return the turn of the first message that certainly follows the login.

    `others` are the same in other runs.
    """
    if sents[0].turn > 1:
        return 0  # the connection was opened before the test began
    later = sents[_steps(sents, others) :]
    asked = next((sent.turn for sent in later if sent.direction is Direction.UP), 0)
    answers = [sent for sent in later if sent.direction is Direction.DOWN and sent.turn > asked]
    if not answers:
        return sents[-1].turn + 1
    return next(
        (one.turn for one in answers if len(one.data) != len(answers[0].data)), answers[0].turn
    )


def _steps(sents: Sequence[CapturedMessage], others: Sequence[Sequence[CapturedMessage]]) -> int:
    """Return the number of messages up to the last step of a login, and its answer.

    0 if it has a single step.
    Timing decides how a client's bytes are split into messages,
    so they are also compared by their place among all.
    """
    streams = [
        b"".join(sent.data for sent in other if sent.direction is Direction.UP) for other in others
    ]
    last, at = 0, 0
    for place, sent in enumerate(sents[:STEPS]):
        if sent.direction is not Direction.UP:
            continue
        stop = at + len(sent.data)
        if at and any(
            place < len(other) and sent.data not in (other[place].data, stream[at:stop])
            for other, stream in zip(others, streams, strict=True)
        ):
            last = place + 2
        at = stop
    return last
