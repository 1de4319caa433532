"""The route of a value: the messages that carry it from service to service; pure.

Theory of operation.
Baseline runs of the test show which values it sends or gets back.
The route of a value has all messages that contain it, in any spelling.
If it takes a form that straybit cannot read, such as compressed text, flips show the route:
whatever differs later, but never differs between baseline runs, carries the value.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from math import inf

import msgspec

from straybit.capture.messages import Capture, CapturedMessage, is_setup
from straybit.capture.recording import generalise
from straybit.follow.spelling import Excerpt, Spelling, find_value, plausible_flips
from straybit.targets.compose.traffic import TEST, ends_of
from straybit_faults.aim import places_of
from straybit_faults.values import about_wire, is_text, values_in
from straybit_faults.wire import Direction, FieldClass

Kind = tuple[str, Direction, str, str]
"""What equal messages of two runs have in common:
their link, direction, kind, and identity without ids.
"""

Spot = tuple[Kind, str]
"""A field or a value of a kind of message."""

Contents = Mapping[Spot, frozenset[bytes]]
"""What each field, and each value, held in one run."""

MIN_VALUE_LENGTH = 2
MAX_VALUE_LENGTH = 200
"""Numbers of characters of a value that is followed by default."""

MAX_PLACES_PER_KIND = 3
"""Number of places of the value that are flipped in one kind of message."""

UNKNOWN = "in another form"
"""The name of the spelling of a value that cannot be read, such as a compressed one."""

_IGNORED = re.compile(
    r"header\.(date|content-length|host|user-agent|etag)|status|reason|version", re.I
)
"""Fields that say nothing about a value."""

_SECRET = re.compile(r"pass|secret|token|auth|cookie|session|credential|api.?key", re.I)
"""Names of values that are never followed by default, since reports show the value."""


class Place(msgspec.Struct, frozen=True, kw_only=True):
    """The value in one message.

    `flips` has the bits whose flip leaves another plausible value, each with that value.
    `ordinal` is the number of earlier places with the same bytes,
    in the same direction of the link.
    """

    value: str
    sent: CapturedMessage
    spelling: Spelling
    ordinal: int
    flips: tuple[tuple[int, str], ...]

    @property
    def kind(self) -> Kind:
        """Identifies the message in other runs."""
        return kind_of(self.sent)

    @property
    def sender(self) -> str:
        """Return the service that sends the message."""
        return ends_of(self.sent)[0]

    @property
    def receiver(self) -> str:
        """Return the service that receives the message."""
        return ends_of(self.sent)[1]


def kind_of(sent: CapturedMessage) -> Kind:
    """Return what identifies a message in other runs."""
    return sent.link, sent.direction, sent.kind, generalise(sent.identity)


def kinds_with(value: str, messages: Iterable[CapturedMessage]) -> Counter[Kind]:
    """Count the places of a value, in any spelling, by kind of message."""
    return Counter(kind_of(sent) for sent in messages for _ in find_value(value, sent.data))


def read_values(sent: CapturedMessage) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the bytes of each value in a message."""
    return (
        (value.name, sent.data[value.at : value.at + value.length])
        for value in values_in(sent.wire, sent)
    )


def contents_of(messages: Iterable[CapturedMessage]) -> Contents:
    """Return what the messages of a run hold, by kind of message and field or value."""
    found: dict[Spot, set[bytes]] = defaultdict(set)
    for sent in messages:
        kind = kind_of(sent)
        for field in sent.fields:
            if _IGNORED.match(field.name) is None and field.cls not in (
                FieldClass.LENGTH,
                FieldClass.PROTOCOL,
            ):
                found[kind, field.name].add(sent.data[field.at : field.at + sent.size_of(field)])
        for name, data in read_values(sent):
            found[kind, f"{name} "].add(data)  # the space keeps it apart from a field of that name
    return {key: frozenset(said) for key, said in found.items()}


def common_contents(runs: Sequence[Contents]) -> Contents:
    """Return what all runs have in common."""
    return {key: said for key, said in runs[0].items() if all(run.get(key) == said for run in runs)}


def find_changes(
    usual: Contents, messages: Iterable[CapturedMessage], earlier: Iterable[CapturedMessage] = ()
) -> dict[Spot, bytes]:
    """Return contents of the fields in `usual` that are neither there nor in `earlier`."""
    now, old = contents_of(messages), contents_of(earlier)
    return {
        key: min(new)
        for key in now
        if key in usual and (new := now[key].difference(usual[key], old.get(key, ())))
    }


def values_of(runs: Sequence[Capture]) -> list[str]:
    """Return the values that the test sends or gets back in every run, and that travel on.

    The best one to follow comes first:
    one that travels on to other services and looks like an amount.
    """
    found = [dict.fromkeys(_texts(run)) for run in runs]
    ways = {
        text: find_places(text, runs[-1].messages)
        for text in found[-1]
        if all(text in one for one in found)
    }
    travels = {
        text: len({name for place in way for name in ends_of(place.sent)}) > 2
        for text, way in ways.items()
    }
    repeated = (text for text, way in ways.items() if len({place.kind for place in way}) > 1)
    return sorted(repeated, key=lambda text: (not travels[text], -_score(text)))


def _texts(run: Capture) -> Iterator[str]:
    """Yield the values that the test sends or gets back, except for secrets."""
    messages = (sent for sent in run.messages if TEST in ends_of(sent) and not is_setup(sent))
    for data in (
        data for sent in messages for name, data in read_values(sent) if not _SECRET.search(name)
    ):
        if len(data) > MAX_VALUE_LENGTH:
            yield Excerpt.of(data)
        elif len(data) >= MIN_VALUE_LENGTH and is_text(data):
            yield data.decode()


def _score(text: str) -> int:
    if isinstance(text, Excerpt):
        return 0
    return 6 if re.fullmatch(r"-?\d+\.\d+", text) else 4 if text.isdigit() and len(text) > 2 else 2


def find_places(
    value: str, messages: Sequence[CapturedMessage], idle: Iterable[CapturedMessage] = ()
) -> list[Place]:
    """Return the places of a value in the messages of a run, the first few in each kind of message.

    All places in one kind of message must have the same spelling:
    next to 19.99, the digits 1999 may be a year.
    Kinds of messages that have the value although no test runs, as those of `idle`, are left out.
    """
    places: dict[Kind, list[Place]] = defaultdict(list)
    others = kinds_with(value, idle)
    for number, sent in enumerate(messages):
        if kind_of(sent) in others or is_setup(sent):
            continue
        for at, spelling in find_value(value, sent.data):
            same = places[kind_of(sent)]
            is_wanted = len(same) < MAX_PLACES_PER_KIND and all(
                one.spelling.data == spelling.data for one in same
            )
            if (
                is_wanted
                and _holds_data(sent, at)
                and (flips := tuple(plausible_flips(value, spelling)))
            ):
                ordinal = _ordinal(spelling.data, sent, at, messages[:number])
                same.append(
                    Place(value=value, sent=sent, spelling=spelling, ordinal=ordinal, flips=flips)
                )
    return [place for same in places.values() for place in same]


def place_of_change(
    value: str, kind: Kind, now: bytes, was: bytes, messages: Sequence[CapturedMessage]
) -> Place | None:
    """Return the place of a value that is known only because these bytes changed after a flip."""
    first = next(
        (at for at, (one, other) in enumerate(zip(was, now, strict=False)) if one != other), 0
    )
    data = was[max(0, first - 2) : first + 8]
    for number, sent in enumerate(messages):
        at = sent.data.find(data) if kind_of(sent) == kind else -1
        if at >= 0 and len(data) > 2:
            spelling = Spelling(UNKNOWN, data, lambda _: "another value")
            flips = tuple(
                (8 * byte + bit, "another value")
                for bit in (0, 2, 1)
                for byte in range(2, len(data))
            )
            ordinal = _ordinal(data, sent, at, messages[:number])
            return Place(value=value, sent=sent, spelling=spelling, ordinal=ordinal, flips=flips)
    return None


def _ordinal(
    data: bytes, sent: CapturedMessage, at: int, earlier: Iterable[CapturedMessage]
) -> int:
    """Return how often the sender has sent `data` over the link before this place."""
    same = (one for one in earlier if (one.link, one.direction) == (sent.link, sent.direction))
    before = sum(len([*places_of(data, one.data)]) for one in same)
    return before + sum(place < at for place in places_of(data, sent.data))


def _holds_data(sent: CapturedMessage, at: int) -> bool:
    """Return whether the byte at `at` belongs to data, and not to the protocol."""
    for field in sent.fields:
        if field.at <= at < field.at + sent.size_of(field):
            return _IGNORED.match(field.name) is None and field.cls is not FieldClass.LENGTH
    return True


def find_encrypted(
    messages: Iterable[CapturedMessage], places: Sequence[Place]
) -> Iterator[CapturedMessage]:
    """Yield a message of each encrypted link that the value probably takes.

    A service probably passes the value on
    if it received the value more recently than the receiver did,
    and from another service.
    If the test never sends the value unencrypted, assume that it had it from the start.
    """
    is_clear = any(place.sender == TEST for place in places)
    got = {} if is_clear else {TEST: (0.0, "")}  # when each service got it, and from whom
    kinds = {place.kind for place in places}
    for sent in messages:
        sender, receiver = ends_of(sent)
        is_dark = sent.kind in about_wire(sent.wire).opaque
        if (
            is_dark
            and sender in got
            and got[sender][1] != receiver
            and got[sender] > got.get(receiver, (-inf, ""))
        ):
            yield sent
        elif kind_of(sent) not in kinds:
            continue
        got[receiver] = (sent.at, sender)
