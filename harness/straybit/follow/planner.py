"""The planner of `straybit follow`: one value, hop by hop.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from zlib import crc32

import msgspec

from straybit.experiment.model import Probe
from straybit.follow.baseline import Baseline
from straybit.follow.errors import TraceError
from straybit.follow.hops import Hop, hop_of
from straybit.follow.model import HopResult, Step
from straybit.follow.route import Kind, Place, find_encrypted, find_places, kind_of, place_of_change
from straybit.quoting import gate
from straybit.targets.compose.links import ComposeLink
from straybit.targets.compose.traffic import TEST, link_name
from straybit_faults.wire import Direction

MAX_HOPS = 40
"""Hops that flips reveal are no longer added once a route has this many hops."""


class HopPlanner:
    """Yields a probe for each kind of message that carries a value.

    `bypasses` are links without a proxy. `only` is the id of the single hop to try, if any.
    Raises TraceError if no message has the value.
    """

    def __init__(
        self,
        value: str,
        baseline: Baseline,
        *,
        bypasses: Sequence[ComposeLink] = (),
        only: str | None = None,
    ) -> None:
        self._value = value
        self._baseline = baseline
        self._bypasses = bypasses
        self._only = only
        self._places: list[Place] = []
        self._first_places: dict[Kind, Place] = {}
        self._ids: dict[Kind, str] = {}
        for place in find_places(value, baseline.messages, baseline.idle):
            self._add(place)
        if not self._places:
            raise TraceError(
                f"{gate.quote(value)} was not found in any message. "
                "It may be encrypted, or differ in each run."
            )

    def __call__(self, so_far: Sequence[HopResult]) -> Iterator[Probe[Step]]:
        """Yield probes for the hops where the value is readable, then for newly revealed hops."""
        readable = list(self._first_places)
        for kind in readable:
            if self._ids[kind] == self._only:
                yield self._probe(kind)
                return
        # A hop that is not readable can only be found again by flips on the hops before it.
        for kind in readable:
            yield self._probe(kind)

        changes = list(so_far[-1].changes.items())
        for kind, (now, was) in changes[: MAX_HOPS - len(readable)]:
            if kind in self._first_places:
                continue
            place = place_of_change(self._value, kind, now, was, self._baseline.messages)
            if place is None:
                continue
            self._add(place)
            yield self._probe(kind)
            if self._ids[kind] == self._only:
                return
        if self._only is not None:
            raise TraceError(
                f"The hop {self._only} was not seen. Hops seen: {', '.join(self._ids.values())}"
            )

    def id_of(self, kind: Kind) -> str:
        """Return the id of the hop for a kind of message."""
        return self._ids[kind]

    def hops(self, results: Sequence[HopResult], why_untried: str) -> list[Hop]:
        """Return all known hops in chronological order.

        A hop without a result has no verdict, for the reason `why_untried`.
        """
        judged = {result.kind: result.hop for result in results}
        timed: list[tuple[float, Hop]] = []
        for kind, place in self._first_places.items():
            hop = judged.get(kind)
            if hop is None:
                hop = hop_of(kind, self._value, place.spelling.name, unseen=why_untried)
                hop = msgspec.structs.replace(hop, finished=False)
            timed.append((place.sent.at, msgspec.structs.replace(hop, id=self._ids[kind])))
        for message in find_encrypted(self._baseline.messages, self._places):
            hop = hop_of(kind_of(message), self._value, unseen="encrypted with TLS")
            timed.append((message.at, hop))
        timed.sort(key=lambda entry: entry[0])

        hops = [hop for _, hop in timed]
        receivers = {hop.receiver for hop in hops}
        hops += [self._bypass(link) for link in self._bypasses if link.caller in receivers]
        return [msgspec.structs.replace(hop, message=gate.quote(hop.message)) for hop in hops]

    def _add(self, place: Place) -> None:
        self._places.append(place)
        if place.kind not in self._first_places:
            self._first_places[place.kind] = place
            self._ids[place.kind] = self._new_id(place)

    def _new_id(self, place: Place) -> str:
        """Return an id that is the same in the next run, even with other ports and tokens."""
        _, direction, kind, identity = place.kind
        digest = crc32(f"{direction} {kind} {gate.quote(identity)}".encode())
        plain_id = f"{place.sender}-{place.receiver}-{digest:08x}"
        # The same message may go to two ports of one service.
        twins = sum(other.startswith(plain_id) for other in self._ids.values())
        return f"{plain_id}-{twins + 1}" if twins else plain_id

    def _probe(self, kind: Kind) -> Probe[Step]:
        return Probe(TEST, Step(place=self._first_places[kind], route=tuple(self._places)))

    def _bypass(self, link: ComposeLink) -> Hop:
        """Return a hop without a verdict for a link that has no proxy."""
        kind = (link_name(link.caller, link.callee), Direction.UP, "", f"port {link.port}")
        return hop_of(kind, self._value, unseen="no proxy is on this link")
