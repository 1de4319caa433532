"""The planner of `straybit follow`: one value, hop by hop.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from zlib import crc32

import msgspec

from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.hops import Hop, Route, hop_of
from straybit.apps.follow.model import HopResult, Step
from straybit.apps.follow.report.advice import advise
from straybit.apps.follow.report.excerpt import mark_value
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.places import (
    HopKey,
    Place,
    find_encrypted,
    find_irregular,
    find_lookalikes,
    find_places,
    place_of_change,
)
from straybit.engine.capture.message_names import UNKNOWN_NAME, former_name
from straybit.engine.experiment.model import Probe
from straybit.quoting import gate
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.network.traffic import TEST, link_name
from straybit.targets.compose.network.unread import describe_unread
from straybit_faults.wire import Direction

MAX_HOPS = 40
"""Hops that flips reveal are no longer added once a route has this many hops."""

BEHIND_A_CHECK = "its amount may be computed from the value, but no flip gets that far"
LOOKS_ALIKE = "it may have the value in a spelling that cannot be flipped"
IRREGULAR = "it is not sent in every run"


class HopPlanner:
    """Yields a probe for each path in each kind of message that carries a value.

    `only` is the id of the single hop to try, if any.
    `lookalikes` adds to what `find_lookalikes` finds.
    Raises TraceError if no message has the value.
    """

    def __init__(
        self,
        value: str,
        baseline: Baseline,
        *,
        only: str | None = None,
        lookalikes: Sequence[MessageKind] = (),
    ) -> None:
        self._value = value
        self._baseline = baseline
        self._only = only
        self._places: list[Place] = []
        self._first_places: dict[HopKey, Place] = {}
        self._ids: dict[HopKey, str] = {}
        self._former_ids: dict[HopKey, str] = {}
        for place in find_places(
            value, baseline.runs, baseline.idle, by_path=baseline.aims_at_paths
        ):
            self._add(place)
        self._suspects = {
            **dict.fromkeys(lookalikes, LOOKS_ALIKE),
            **dict.fromkeys(find_lookalikes(value, baseline.runs), LOOKS_ALIKE),
            **dict.fromkeys(find_irregular(value, baseline.runs), IRREGULAR),
        }
        """Kinds of messages that may have the value, each with the reason why it is not flipped."""
        if not self._places:
            advice = "If it differs in each run, name its member instead, as in --follow price."
            reasons = describe_unread(baseline.unread) or [advice]
            raise TraceError(
                f"{gate.quote(value)} was not found in any message. {' '.join(reasons)}"
            )

    def __call__(self, so_far: Sequence[HopResult]) -> Iterator[Probe[Step]]:
        """Yield probes for the hops where the value is readable, then for newly revealed hops."""
        # A poll also returns what flips have left behind, which would hide the next wrong value.
        readable = sorted(self._first_places, key=lambda key: not self._first_places[key].is_polled)
        for key in readable:
            if self.is_repeated(key):
                yield self._probe(key)
                return
        # A hop that is not readable can only be found again by flips on the hops before it.
        for key in readable:
            yield self._probe(key)

        known_kinds = {kind for kind, _, _ in readable}
        changes: dict[MessageKind, tuple[bytes, bytes]] = {}
        for result in so_far:
            for kind, change in result.changes.items():
                changes.setdefault(kind, change)
        room = max(0, MAX_HOPS - len(readable))
        for kind, (now, was) in list(changes.items())[:room]:
            if kind in known_kinds:
                continue
            place = place_of_change(self._value, kind, now, was, self._baseline.messages)
            if place is None:
                continue
            self._add(place)
            yield self._probe(place.hop)
            if self.is_repeated(place.hop):
                return
        if self._only is not None:
            raise TraceError(
                f"The hop {self._only} was not seen. Hops seen: {', '.join(self._ids.values())}"
            )

    def is_repeated(self, key: HopKey) -> bool:
        """Return whether `only` names this hop, by its id or by the one that it had before."""
        ids = self._ids if self._only in self._ids.values() else self._former_ids
        return ids[key] == self._only

    def id_of(self, key: HopKey) -> str:
        """Return the id of a hop."""
        return self._ids[key]

    def position_of(self, key: HopKey, results: Sequence[HopResult]) -> tuple[int, int]:
        """Return the number of a hop among those that `hops` returns now, and their count."""
        ids = [hop.id for hop in self.hops(results, "")]
        return ids.index(self._ids[key]) + 1, len(ids)

    def route(self, results: Sequence[HopResult], why_untried: str, *, is_final: bool) -> Route:
        """Return the route with these results. See `hops`."""
        hops = self.hops(results, why_untried)
        reached = {service for hop in hops for service in hop.ends}
        return Route(
            value=str(self._value),
            hops=tuple(hops),
            finished=is_final and all(hop.finished for hop in hops),
            unread=self._baseline.unread,
            unreached=tuple(sorted(set(self._baseline.services) - reached)),
            advice=tuple(advise(hops)),
        )

    def hops(self, results: Sequence[HopResult], why_untried: str) -> list[Hop]:
        """Return all known hops in chronological order.

        A hop without a result has no verdict, for the reason `why_untried`.
        """
        judged = {result.key: result.hop for result in results}
        timed: list[tuple[float, Hop]] = []
        for key, place in self._first_places.items():
            hop = judged.get(key)
            if hop is None:
                hop = hop_of(place.kind, self._value, place.spelling, unseen=why_untried)
                hop = msgspec.structs.replace(hop, finished=False)
            hop = msgspec.structs.replace(
                hop,
                id=self._ids[key],
                field=gate.quote(place.path),
                during=gate.quote(place.during),
                excerpt=mark_value(place),
                inside_tls=place.sent.link in self._baseline.links_inside_tls,
            )
            timed.append((place.sent.at, hop))
        for message in find_encrypted(self._baseline.messages, self._places):
            hop = hop_of(kind_of(message), self._value, unseen="encrypted with TLS")
            timed.append((message.at, hop))
        timed.sort(key=lambda entry: entry[0])

        hops = [hop for _, hop in timed]
        known_kinds = {place.kind for place in self._places}
        behind_checks = [kind for result in results for kind in result.behind_check]
        suspects = dict.fromkeys(behind_checks, BEHIND_A_CHECK) | self._suspects
        for kind, reason in suspects.items():
            if kind not in known_kinds:
                hops.append(hop_of(kind, self._value, unseen=reason))
        receivers = {hop.receiver for hop in hops}
        hops += [
            self._bypass(link) for link in self._baseline.unproxied if link.caller in receivers
        ]
        return [_quoted(hop) for hop in hops]

    def _add(self, place: Place) -> None:
        self._places.append(place)
        if place.hop not in self._first_places:
            self._first_places[place.hop] = place
            self._ids[place.hop] = _new_id(place.kind, self._ids.values())
            self._former_ids[place.hop] = _new_id(_former_kind(place), self._former_ids.values())

    def _probe(self, key: HopKey) -> Probe[Step]:
        return Probe(TEST, Step(place=self._first_places[key], route=tuple(self._places)))

    def _bypass(self, link: ComposeLink) -> Hop:
        """Return a hop without a verdict for a link that has no proxy."""
        name = link_name(link.caller, link.callee)
        kind = MessageKind(name, Direction.UP, "", f"port {link.port}")
        return hop_of(kind, self._value, unseen="no proxy is on this link")


def _new_id(kind: MessageKind, taken: Iterable[str]) -> str:
    """Return an id that is the same in the next run, even with other ports and tokens."""
    digest = crc32(f"{kind.direction} {kind.name} {gate.quote(kind.identity)}".encode())
    plain_id = f"{kind.sender}-{kind.receiver}-{digest:08x}"
    # A message may have the value twice, or go to two ports of one service.
    twins = sum(other.startswith(plain_id) for other in taken)
    return f"{plain_id}-{twins + 1}" if twins else plain_id


def _former_kind(place: Place) -> MessageKind:
    """Return the kind that version 0.5 gave to the message of a place."""
    identity = former_name(place.sent)
    name = UNKNOWN_NAME if identity == UNKNOWN_NAME else place.kind.name
    return place.kind._replace(name=name, identity=identity)


def _quoted(hop: Hop) -> Hop:
    """Return a hop whose texts from the application are safe to print."""
    return msgspec.structs.replace(
        hop,
        message=gate.quote(hop.message),
        reason=gate.quote(hop.reason),
        noticed_by=gate.quote(hop.noticed_by),
        evidence=tuple(map(gate.quote, hop.evidence)),
    )
