"""The flips worth trying in one place, the most promising first; pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from straybit.chaos.workload.values import MARKER
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import Spot, bare_name, find_spots
from straybit.search.checksum_map.model import ClusterOutline, Content, Shot
from straybit.search.checksum_map.places import MessagePlace
from straybit_faults.flip import Aim, FieldAim, Flip, ToxicAim
from straybit_faults.values.text import plausible_text_bits
from straybit_faults.wire import FieldClass

MAX_SPOTS = 12
"""How many different fields of one kind of message are tried."""
MAX_WORDS = 3
MAX_BURST_BYTES = 1_024
RECENT_PIECES = 20

_ADDRESS = re.compile(rb"\d+\.\d+\.\d+\.\d+|\w:\d{2,5}\b|://|::|\w\.[a-z]{2,}\b")
"""Text that may say where to connect: an IP address, a host with a port, a URL or a domain."""


def has_text(message: CapturedMessage, text: str) -> bool:
    """Return whether a message has a text, perhaps compressed or masked."""
    content = text.encode()
    return content in message.data or any(content in leaf.raw for leaf in message.leaves)


def propose_shots(
    place: MessagePlace,
    samples: Sequence[CapturedMessage],
    outline: ClusterOutline,
    fired: Mapping[str, int],
) -> list[Shot]:
    """Return a shot for each spot. `fired` counts earlier ones, so that wrong values differ."""
    is_enclosed = outline.enclosed.issuperset(place.roles)
    if place.is_unknown:
        words = [
            word for word in outline.words if is_enclosed or not _ADDRESS.search(word.encode())
        ]
        shots = list(_at_words(place, samples, words, fired))[:MAX_WORDS]
        return shots if shots or not is_enclosed else [_at_any_byte(place, samples)]

    by_name: dict[str, Spot] = {}
    counts = Counter[str]()
    for spot in find_spots(samples):
        if spot.latest.field.cls is FieldClass.ADDRESS and spot.latest.leaf is None:
            continue  # its receiver would fail to connect, which says nothing about a checksum
        name = bare_name(spot.latest.path)
        counts[name] += len(spot.samples)
        is_more_frequent = name not in by_name or len(spot.samples) > len(by_name[name].samples)
        if is_more_frequent and (is_enclosed or not _is_address(spot)):
            by_name[name] = spot
    names = sorted(by_name, key=lambda name: _rank(by_name[name], outline.words))
    shots = []
    for name in names[:MAX_SPOTS]:
        shot = _at_spot(place, name, by_name[name], fired[name])
        is_rare = 3 * counts[name] < 2 * len(samples) and shot.content is Content.FIELD
        shots.append(replace(shot, is_rare=is_rare))
    return shots


def _is_address(spot: Spot) -> bool:
    if spot.latest.field.cls is FieldClass.ADDRESS:
        return True
    texts = [one.content for one in spot.samples if one.leaf and one.leaf.type == "text"]
    return any(map(_ADDRESS.search, texts)) and not _has_workload_data(spot)


def _has_workload_data(spot: Spot) -> bool:
    return any(MARKER.encode() in sample.content for sample in spot.samples)


def _rank(spot: Spot, words: Sequence[str]) -> int:
    """Return a low number for a spot whose wrong value would be easy to see."""
    leaf = spot.latest.leaf
    criteria = [
        _has_workload_data(spot),
        leaf is None and len(spot.latest.content) > 1 and spot.jump_bit() > 0,
        leaf is not None and leaf.text in words,
        leaf is not None and leaf.type == "text",
        True,
    ]
    return criteria.index(True)


def _at_spot(place: MessagePlace, name: str, spot: Spot, choice: int) -> Shot:
    sample = spot.latest
    aim: Aim
    if sample.leaf is None:
        aim = FieldAim(place.kind, 0, sample.path, (spot.jump_bit(),), identity=place.identity)
    else:
        aim = _bitflip(message=place.kind, identity=place.identity, path=sample.path, choice=choice)
    is_arbitrary = _has_workload_data(spot) or place.kind in sample.message.protocol.opaque
    return _shot(place, name, aim, Content.ARBITRARY if is_arbitrary else Content.FIELD)


def _at_words(
    place: MessagePlace,
    samples: Sequence[CapturedMessage],
    words: Sequence[str],
    fired: Mapping[str, int],
) -> Iterator[Shot]:
    for word in words:
        bits = list(plausible_text_bits(word.encode()))
        if bits and any(word.encode() in message.data for message in samples):
            spot = "the workload's data" if word == MARKER else f'"{word}"'
            aim = _bitflip(text=word, bit=bits[fired[spot] % len(bits)])
            yield _shot(place, spot, aim, Content.ARBITRARY if word == MARKER else Content.FIELD)


def _at_any_byte(place: MessagePlace, samples: Sequence[CapturedMessage]) -> Shot:
    """Aim at a large piece, because heartbeats are usually smaller than data."""
    sizes = sorted(len(message.data) for message in samples[-RECENT_PIECES:])
    aim = _bitflip(burst=min(max(1, sizes[len(sizes) * 3 // 4]), MAX_BURST_BYTES), bit=0)
    return _shot(place, "unknown bytes", aim, Content.UNKNOWN)


def _bitflip(**attributes: object) -> ToxicAim:
    given = [(name, str(value)) for name, value in attributes.items() if value is not None]
    return ToxicAim("bitflip", tuple(sorted(given)))


def _shot(place: MessagePlace, spot: str, aim: Aim, content: Content) -> Shot:
    return Shot(
        place=place, spot=spot, fault=Flip(place.link, place.direction, aim), content=content
    )
