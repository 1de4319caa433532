"""The hops of a value and their verdicts: the content of way.json.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum

import msgspec

from straybit.apps.follow.route.kinds import MessageKind
from straybit.engine.capture.unread import Unread
from straybit.targets.compose.network.traffic import link_ends


class HopVerdict(StrEnum):
    """The effect of a bit flip after which the value is still plausible."""

    UNNOTICED = "unnoticed"
    TEST = "test"
    NOTICED = "noticed"
    HARMLESS = "harmless"
    UNSEEN = "unseen"


OPEN = (HopVerdict.UNNOTICED, HopVerdict.TEST)
"""Verdicts that mark a hole: no service notices the corruption, so it would reach users."""

MIN_FLIPS_FOR_VERDICT = 2
"""A single flip may be a coincidence, unless the wrong value itself was seen."""

NO_COMPLAINT = "no service complained"
LOGGED_BUT_USED = "logged, but used"
"""The reason of a hole on which a service complained about the wrong value, and passed it on."""

MAX_EVIDENCE_LINES = 6


class FlipVerdict(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one flip.

    `now` is the corrupted value. `by` is the service that reacted, and `words` is its complaint.
    `is_refused` means that it stopped the wrong value, for whatever reason.
    For `stored_in` and `rule`, see `Hop`.
    """

    now: str
    verdict: HopVerdict
    reason: str = ""
    evidence: tuple[str, ...] = ()
    by: str = ""
    words: str = ""
    is_refused: bool = False
    stored_in: tuple[str, ...] = ()
    rule: str = ""


class MarkedText(msgspec.Struct, frozen=True):
    """A part of a message as it was sent. The value is `marked`."""

    before: str
    marked: str
    after: str


class Hop(msgspec.Struct, frozen=True, kw_only=True):
    """One hop of a value, from `sender` to `receiver`, over a connection from `caller` to `callee`.

    `value` is the correct value, and `became` is the value after a flip.
    `flips` is the number of delivered flips, of which a service refused `noticed`.
    `reason` explains the verdict, and `evidence` lists what was seen after one of the flips.
    `noticed_by` has the service and its complaint, or the reason for having no verdict.
    `field` is the path of the value in the message, if it is known, and `spelling` its encoding.
    `during` names the request that caused the message, if another one causes the same.
    `finished` is False if the run ended before the hop had all its flips.
    `stored_in` names the services that kept the wrong value, where a later check comes too late.
    `excerpt` shows the value in its message.
    `repeat` is the command that repeats the hop, by passing its `id` to `--repeat`.
    `rule` names the rule that decided. It is empty if no flip was delivered.
    `inside_tls` means that the flips were made between the two ends of a TLS connection.
    """

    caller: str
    callee: str
    sender: str
    receiver: str
    message: str
    value: str
    became: str = ""
    verdict: HopVerdict
    flips: int = 0
    noticed: int = 0
    noticed_by: str = ""
    spelling: str = "text"
    finished: bool = True
    id: str = ""
    field: str = ""
    during: str = ""
    reason: str = ""
    evidence: tuple[str, ...] = ()
    excerpt: MarkedText | None = None
    repeat: str = ""
    stored_in: tuple[str, ...] = ()
    rule: str = ""
    inside_tls: bool = False

    @property
    def ends(self) -> tuple[str, str]:
        """The sender and the receiver."""
        return self.sender, self.receiver

    def without_verdict(self, reason: str) -> Hop:
        """Return this hop with no verdict."""
        return msgspec.structs.replace(
            self, verdict=HopVerdict.UNSEEN, reason=reason, noticed_by=reason, noticed=0
        )


class Route(msgspec.Struct, frozen=True):
    """The hops of a value, in chronological order.

    If `finished` is false, hops may be missing: some are found only by flips on earlier hops.
    `unread` lists the traffic that could not be read, and may have further hops.
    `unreached` names the services in whose messages the value was never seen.
    `advice` says how to close the holes.
    """

    value: str
    hops: tuple[Hop, ...]
    finished: bool = True
    unread: tuple[Unread, ...] = ()
    unreached: tuple[str, ...] = ()
    advice: tuple[str, ...] = ()

    @property
    def has_verdict(self) -> bool:
        """Whether any hop has a verdict."""
        return any(hop.verdict is not HopVerdict.UNSEEN for hop in self.hops)


def hop_of(
    kind: MessageKind,
    value: str,
    spelling: str = "",
    *,
    hits: Sequence[FlipVerdict] = (),
    unseen: str = "",
) -> Hop:
    """Return the hop for a kind of message, with a verdict based on the flips in `hits`.

    If `hits` is empty, `unseen` gives the reason.
    """
    caller, callee = link_ends(kind.link)
    hop = Hop(
        caller=caller,
        callee=callee,
        sender=kind.sender,
        receiver=kind.receiver,
        message=kind.identity,
        value=str(value),  # the name of an upload is a subclass of str
        verdict=HopVerdict.UNSEEN,
        flips=len(hits),
        spelling=spelling,
    )
    verdict = weigh_flips(Counter(hit.verdict for hit in hits))
    examples = [hit for hit in hits if hit.verdict is verdict]
    if not examples:
        return hop.without_verdict(unseen)
    example = examples[0]
    noticed_by = f"{example.by}: {example.words}" if example.by else ""
    return msgspec.structs.replace(
        hop,
        became=example.now,
        verdict=verdict,
        noticed=sum(hit.is_refused for hit in hits),
        noticed_by=example.reason if verdict is HopVerdict.UNSEEN else noticed_by,
        reason=example.reason,
        evidence=example.evidence[:MAX_EVIDENCE_LINES],
        stored_in=example.stored_in,
        rule=example.rule,
    )


def weigh_flips(counts: Counter[HopVerdict]) -> HopVerdict:
    """Combine the verdicts of single flips into the verdict of the hop.

    One wrong value that got through is a hole. A good verdict needs every flip to be good.
    """
    for verdict in (*OPEN, HopVerdict.UNSEEN):
        if counts[verdict]:
            return verdict
    if counts.total() < MIN_FLIPS_FOR_VERDICT:
        return HopVerdict.UNSEEN
    # A service that ignores some wrong values and refuses the others lets none through.
    return HopVerdict.NOTICED if counts[HopVerdict.NOTICED] else HopVerdict.HARMLESS
