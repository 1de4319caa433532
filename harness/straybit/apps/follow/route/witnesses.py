"""The fields beside a value that are tried as its witnesses; see `straybit.engine.capture.witness`.

Ids and credentials are no witnesses: a damaged one is refused as well, and proves nothing.
A hash that cannot be computed from the value may be an id as well, such as that of a revision.
It is only a witness if its name is that of a checksum, or if the refusal names one.
A signature may only identify the caller, so it needs more than its name.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal

import msgspec

from straybit.apps.follow.route.aims import LeafAim, Sighting, WholeFieldAim
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.route.value import VaryingValue, carries
from straybit.apps.follow.words import (
    ABOUT_A_CHECK,
    ABOUT_A_CONFLICT,
    ABOUT_A_TOTAL,
    ANY_CHECK_NAME,
    CHECK_NAME,
    NOT_A_CHECK,
    SIGNATURE_NAME,
)
from straybit.engine.capture.checksums import Checksums
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.engine.capture.witness import MAX_PARTS, checksums_of, spans_around
from straybit_faults.values import Leaf, ranked_flips
from straybit_faults.values.flips import to_decimal, unpacked_around
from straybit_faults.values.places import Match, find_equal, word_of
from straybit_faults.wire import Field, FieldClass

MAX_WITNESSES = 4
MAX_MESSAGES = 3
MAX_WORDS = 8
"""Number of words at each end of a text that may be a checksum."""

_QUOTED_DATA = re.compile(r"(?<=\w)[\s:=]+\{.*|(?<!\S)/\S*")
_TOKEN = re.compile(r"[0-9a-f]{6,}|[0-9A-F]{6,}|\d{5,}|[\w+/-]{6,}={1,2}|(?=.*\d)[\w+/-]{20,}")
_LONG_DIGEST = re.compile(r"[0-9a-f]{32,128}|[\w+/-]{22}==|[\w+/-]{27}=|[\w+/-]{43}=?")
_UUID4 = re.compile(r"[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}")
_SIGNATURE = re.compile(rb"signature=\"?[\w+/]{16,}", re.IGNORECASE)
"""The signature in an Authorization header, as in AWS Signature Version 4."""
_HEADER_TOKEN = re.compile(rb"[\w+/]{4,}")
_WORD = re.compile(r"\w+(?:[.,-]\w+)*")


@dataclass(frozen=True)
class _Search:
    """The search for the witnesses of a `place`. `words` are those of the service's refusal."""

    place: Place
    runs: Sequence[Capture]
    checksums: Checksums
    words: str

    @property
    def names_a_check(self) -> bool:
        return ABOUT_A_CHECK.search(self.words) is not None

    def is_named_a_check(self, name: str, message: CapturedMessage) -> bool:
        if NOT_A_CHECK.search(name) and "signature" not in name.lower():
            return False
        if self.names_a_check:
            return ANY_CHECK_NAME.search(name) is not None
        if SIGNATURE_NAME.search(name) and not self._may_be_signed:
            return False
        return message is self.place.sent and CHECK_NAME.search(name) is not None

    @property
    def _may_be_signed(self) -> bool:
        """Whether a signature is likelier to cover the value than only to identify the caller.

        No list can have a value that is new in each run, and no rule of the business answers 401.
        """
        return isinstance(self.place.value, VaryingValue) or "HTTP 401" in self.words


def find_witnesses(place: Place, runs: Sequence[Capture], words: str) -> list[Place]:
    """Return the places of what may be a checksum of a value, the likeliest first.

    They are in the value's message, or in another one that takes the same way.
    `words` are those with which a service refused the wrong value.
    """
    search = _Search(place, runs, _checksums_for(place), _QUOTED_DATA.sub(" ", words))
    if ABOUT_A_CONFLICT.search(search.words) and not search.names_a_check:
        return []
    stream = (place.sent.link, place.sent.direction)
    same_way = [
        message
        for message in runs[-1].messages
        if (message.link, message.direction) == stream
        and not is_setup(message)
        # The checksum of another copy says nothing about this one.
        and (message is place.sent or not carries(message, place.text))
    ]
    same_way.sort(key=lambda sent: (sent is not place.sent, abs(sent.at - place.sent.at)))
    witnesses = list(_of_protocol(search))
    for message in same_way[:MAX_MESSAGES]:
        witnesses += [*_in_leaves(search, message), *_in_fields(search, message)]
    return witnesses[:MAX_WITNESSES]


def _checksums_for(place: Place) -> Checksums:
    """Return the usual checksums of the value, and of the data around it."""
    value_start, _ = place.span
    spans = [place.span, *spans_around(place.sent, value_start)]
    parts = [place.sent.data[start:stop] for start, stop in spans]
    for leaf in place.sent.leaves:
        if (leaf.path, leaf.row) == (place.path, place.row):
            parts += unpacked_around(place.sent, leaf)
            break
    return checksums_of([place.text.encode(), *parts])


# -- in decoded values -----------------------------------------------------------------------------


def _in_leaves(search: _Search, message: CapturedMessage) -> Iterator[Place]:
    place, runs = search.place, search.runs
    is_own = message is place.sent
    leaves = [leaf for leaf in message.leaves if not leaf.field.startswith("header.")]
    if is_own:
        leaves = [leaf for leaf in leaves if leaf.row == place.row[: len(leaf.row)]]
    like = place.aim if is_own and isinstance(place.aim, LeafAim) else LeafAim.anywhere(message)
    others = [leaf for leaf in leaves if not find_equal(message.data, [leaf], place.text)]
    of_others = checksums_of(leaf.bytes_in(message.data) for leaf in others[:MAX_PARTS])
    for leaf in leaves:
        for match in _words_of(message, leaf):
            if of_others.is_checksum(message.data, match.leaf):  # such as that of an attachment
                continue
            is_computed = search.checksums.is_checksum(message.data, match.leaf)
            is_token = match.leaf.type == "bytes" or _TOKEN.fullmatch(match.leaf.text)
            is_named = is_token and search.is_named_a_check(leaf.name, message)
            if is_computed or is_named or (is_own and _may_be_a_check(search, match, leaves)):
                aim = like.beside(Sighting(message, match), runs[-2].messages, runs[-1].messages)
                flips = _harmless_looking_flips(message, match.leaf)
                yield _witness(place, message, leaf.path, aim, flips)


def _words_of(message: CapturedMessage, leaf: Leaf) -> Iterator[Match]:
    """Yield a leaf if it is a single word, and otherwise the words at its ends."""
    count = len(_WORD.findall(leaf.text))
    if leaf.type != "text" or (count <= 1 and leaf.text.isalnum()) or _TOKEN.fullmatch(leaf.text):
        yield Match(leaf, leaf)
        return
    for number in range(count):
        is_at_an_end = number < MAX_WORDS or number >= count - MAX_WORDS
        if is_at_an_end and (word := word_of(message.data, leaf, number)):
            yield Match(word, leaf, number)


def _may_be_a_check(search: _Search, match: Match, leaves: Sequence[Leaf]) -> bool:
    """Return whether the refusal names a check or a total, and a value looks like one."""
    place, text = search.place, match.leaf.text
    if text == place.text or NOT_A_CHECK.search(match.whole.name) or _UUID4.fullmatch(text):
        return False
    is_unnamed = match.word is not None and place.path.startswith(match.whole.path)
    is_short_digest = is_unnamed and re.fullmatch(r"[0-9a-f]{8}|[0-9a-f]{16}", text)
    if search.names_a_check and (is_short_digest or _LONG_DIGEST.fullmatch(text)):
        return True
    names_a_total = ABOUT_A_TOTAL.search(search.words) is not None
    return names_a_total and match.word is None and _is_product(place, match.leaf, leaves)


def _is_product(place: Place, total: Leaf, leaves: Sequence[Leaf]) -> bool:
    """Return whether a number is the value times another one, as a total is of price and count."""
    value, product = to_decimal(place.text), to_decimal(total.text)
    if not value or not product or total.path == place.path:
        return False
    factors = (
        to_decimal(leaf.text) or Decimal(0)
        for leaf in leaves
        if leaf is not total and leaf.path != place.path
    )
    return any(value * factor == product for factor in factors)


def _harmless_looking_flips(message: CapturedMessage, leaf: Leaf) -> list[int]:
    """Return two choices of a flip. One may leave a checksum that is refused for its form."""
    flips = ranked_flips(message, leaf)
    alphabet = set(leaf.text) | set("0123456789abcdef")
    choices = [number for number, flip in enumerate(flips) if set(flip.became) <= alphabet]
    choices = choices or list(range(len(flips)))
    return list(dict.fromkeys([choices[len(choices) // 2], choices[0]])) if choices else []


# -- in headers and binary data --------------------------------------------------------------------


def _of_protocol(search: _Search) -> Iterator[Place]:
    """Yield the protocol's own checksum: the last one before the value, as in a batch of Kafka."""
    place, message = search.place, search.place.sent
    start, _ = place.span
    for field in reversed(message.fields):
        if field.cls is FieldClass.CHECKSUM and field.is_number and field.at < start:
            aim = WholeFieldAim.at(message, field.name, search.runs[-1].messages)
            yield _witness(place, message, field.name, aim, [0, 7])
            return


def _in_fields(search: _Search, message: CapturedMessage) -> Iterator[Place]:
    for field in message.fields:
        span = _checksum_in(search, message, field)
        if span is None or field.number:
            continue
        start, stop = span
        # Flipping the lowest bit of these characters leaves a digit, also in hexadecimal.
        offsets = [at for at in range(start, stop) if message.data[at] in b"0123456789bcde"]
        offsets = offsets[1:] or list(range(start, stop))
        bits = [8 * (at - field.at) for at in (offsets[len(offsets) // 2], offsets[0])]
        aim = WholeFieldAim.at(message, field.name, search.runs[-1].messages)
        yield _witness(search.place, message, field.name, aim, list(dict.fromkeys(bits)))


def _checksum_in(search: _Search, message: CapturedMessage, field: Field) -> tuple[int, int] | None:
    """Return the start and the end of a checksum in a field that has no decoded value for it."""
    start, stop = field.at, field.at + message.size_of(field)
    is_header = field.name.startswith(("header.", "trailer."))
    for span in search.checksums.places(message.data, start, stop):
        is_decoded = any(
            leaf.type != "bytes" and leaf.at <= span[0] < leaf.at + leaf.length
            for leaf in message.leaves
        )
        if is_header or not is_decoded:
            return span
    if not is_header or message is not search.place.sent:
        return None
    if signature := _SIGNATURE.search(message.data, start, stop):
        return signature.end() - 16, signature.end()
    tokens = [token.span() for token in _HEADER_TOKEN.finditer(message.data, start, stop)]
    if tokens and search.is_named_a_check(field.name, message):
        return max(tokens, key=lambda span: span[1] - span[0])
    return None


def _witness(
    place: Place,
    message: CapturedMessage,
    path: str,
    aim: LeafAim | WholeFieldAim,
    flips: list[int],
) -> Place:
    with_results = tuple((flip, "") for flip in flips)
    return msgspec.structs.replace(place, sent=message, path=path, aim=aim, flips=with_results)
