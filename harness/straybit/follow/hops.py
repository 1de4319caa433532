"""The hops of a value and their verdicts: the content of way.json.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from enum import StrEnum

import msgspec

from straybit.capture.unread import Unread
from straybit.follow.route import Kind
from straybit.targets.compose.traffic import link_ends
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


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
"""A single flip may be a coincidence."""


class FlipVerdict(msgspec.Struct, frozen=True):
    """The result of one flip.

    `now` is the corrupted value. `by` is the service that noticed, and `words` is its complaint.
    `began_clean` is False if damage from an earlier flip may have caused the verdict.
    """

    now: str
    verdict: HopVerdict
    by: str = ""
    words: str = ""
    receipt: Receipt | None = None
    began_clean: bool = True


class Hop(msgspec.Struct, frozen=True, kw_only=True):
    """One hop of a value, from `sender` to `receiver`, over a connection from `caller` to `callee`.

    `value` is the correct value, and `became` is the value after a flip.
    `flips` is the number of delivered flips, of which `noticed` were noticed.
    `noticed_by` has the service and its complaint, or the reason for having no verdict.
    `field` is the path of the value in the message, if it is known, and `spelling` its encoding.
    `finished` is False if the run ended before the hop had all its flips.
    `replay` is the command that repeats the hop, by passing its `id` to `--repeat`.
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
    replay: str = ""
    field: str = ""

    @property
    def ends(self) -> tuple[str, str]:
        """The sender and the receiver."""
        return self.sender, self.receiver


class Route(msgspec.Struct, frozen=True):
    """The hops of a value, in chronological order.

    If `finished` is false, hops may be missing: some are found only by flips on earlier hops.
    `unread` lists the traffic that could not be read, and may have further hops.
    """

    value: str
    hops: tuple[Hop, ...]
    finished: bool = True
    unread: tuple[Unread, ...] = ()

    @property
    def has_verdict(self) -> bool:
        """Whether any hop has a verdict."""
        return any(hop.verdict is not HopVerdict.UNSEEN for hop in self.hops)


def lost_protection(before: Route, now: Route) -> list[Hop]:
    """Return the hops that were protected `before`, and are not known to be protected `now`."""
    lost = []
    for hop in before.hops:
        verdicts = {successor.verdict for successor in _successors(hop, before, now)}
        if not hop.field and HopVerdict.NOTICED in verdicts:
            verdicts.discard(HopVerdict.HARMLESS)  # version 0.3 had one hop for all fields
        if hop.verdict is HopVerdict.NOTICED and verdicts != {HopVerdict.NOTICED}:
            lost.append(hop)
    return lost


def was_tried_again(hop: Hop, before: Route, now: Route) -> bool:
    """Return whether the run that produced `now` got far enough to retest a hop of `before`."""
    if now.finished:
        return True
    successors = _successors(hop, before, now)
    return bool(successors) and all(successor.finished for successor in successors)


def _successors(hop: Hop, before: Route, now: Route) -> list[Hop]:
    """Return the hops of `now` that correspond to a hop of `before`.

    If the hop's message was renamed, return all new messages between the same two services.
    """
    parallel = [other for other in now.hops if other.ends == hop.ends]
    same = [other for other in parallel if other.message == hop.message]
    old_messages = {other.message for other in before.hops if other.ends == hop.ends}
    renamed = [other for other in parallel if other.message not in old_messages]
    same_field = [other for other in same if hop.field and other.field == hop.field]
    return same_field or same or renamed


def hop_of(
    kind: Kind,
    value: str,
    spelling: str = "",
    *,
    hits: Sequence[FlipVerdict] = (),
    unseen: str = "",
) -> Hop:
    """Return the hop for a kind of message, with a verdict based on the flips in `hits`.

    If `hits` is empty, `unseen` gives the reason.
    """
    link, direction, _, message = kind
    caller, callee = link_ends(link)
    sender, receiver = (caller, callee) if direction == Direction.UP else (callee, caller)
    counts = Counter(hit.verdict for hit in hits)
    verdict = weigh_flips(counts)
    example = next((hit for hit in hits if hit.verdict is verdict), None)

    noticed_by = unseen
    if verdict is HopVerdict.UNSEEN and hits:
        noticed_by = _explain_no_verdict(hits)
    elif example is not None and example.by:
        noticed_by = f"{example.by}: {example.words}"
    return Hop(
        caller=caller,
        callee=callee,
        sender=sender,
        receiver=receiver,
        message=message,
        value=str(value),  # the name of an upload is a subclass of str
        became="" if example is None else example.now,
        verdict=verdict,
        flips=counts.total() - counts[HopVerdict.UNSEEN],
        noticed=counts[HopVerdict.NOTICED],
        noticed_by=noticed_by,
        spelling=spelling,
    )


def _explain_no_verdict(hits: Sequence[FlipVerdict]) -> str:
    counts = Counter(hit.verdict for hit in hits)
    if counts.keys() == {HopVerdict.UNSEEN}:
        return hits[0].words
    tally = ", ".join(f"{count} {verdict}" for verdict, count in counts.items())
    return f"the flips prove nothing ({tally})"


def weigh_flips(counts: Counter[HopVerdict]) -> HopVerdict:
    """Combine the verdicts of single flips into the verdict of the hop.

    Each verdict needs `MIN_FLIPS_FOR_VERDICT` flips.
    One unnoticed flip does not prove a hole, but it rules out protection.
    """
    missed = counts[HopVerdict.UNNOTICED] + counts[HopVerdict.TEST]
    if missed >= MIN_FLIPS_FOR_VERDICT:
        return HopVerdict.UNNOTICED if counts[HopVerdict.UNNOTICED] else HopVerdict.TEST
    commonest = max(HopVerdict.HARMLESS, HopVerdict.NOTICED, key=lambda verdict: counts[verdict])
    if missed or counts[commonest] < MIN_FLIPS_FOR_VERDICT:
        return HopVerdict.UNSEEN
    return commonest
