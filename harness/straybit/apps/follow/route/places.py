"""The places of a value in the baseline runs, at which bits can be flipped; pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from math import inf

import msgspec

from straybit.apps.follow.history.messages import StoredMessage
from straybit.apps.follow.route.aims import (
    ContentAim,
    LeafAim,
    RunSightings,
    Sighting,
    WholeFieldAim,
    choose_aims,
)
from straybit.apps.follow.route.kinds import MessageKind, holds_data, kind_of
from straybit.apps.follow.route.requests import is_lookup, is_to_database, request_behind
from straybit.apps.follow.route.spelling import Excerpt, Spelling, find_value, plausible_flips
from straybit.apps.follow.route.value import (
    MAX_TEXT_LENGTH,
    VaryingValue,
    carries,
    find_exact_matches,
    find_outside_leaves,
    fold,
    kinds_with,
    spellings_by_separator,
    value_in_run,
)
from straybit.engine.capture.logins import Conversations
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.engine.capture.replies import error_in
from straybit.engine.capture.run_index import replies_to
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.aim import places_of
from straybit_faults.identity import matches
from straybit_faults.operation import OperationKind
from straybit_faults.values import about_wire, ranked_flips
from straybit_faults.values.flips import to_decimal
from straybit_faults.values.places import Match
from straybit_faults.values.scalars import SCALARS
from straybit_faults.values.text import ESCAPES
from straybit_faults.wire import Direction

MIN_LOOKALIKE_LENGTH = 4
MAX_GAP_IN_AMOUNT = 40
"""Number of characters that may stand between the units of an amount and its fraction."""
MAX_PLACES_PER_HOP = 3
MAX_HOPS_PER_KIND = 6
"""A hop is one path in one kind of message. Further paths are listed, but not tried."""

UNKNOWN = "in another form"
"""The name of the spelling of a value that cannot be read, such as an encrypted one."""

PlaceKey = tuple[MessageKind, str]
"""A kind of message, and the value's path in it. The path is empty if it is unknown."""

HopKey = tuple[MessageKind, str, str]
"""The same, and `Place.during`."""


class Place(msgspec.Struct, frozen=True, kw_only=True):
    """The value in one message of the last baseline run, where it is `text`.

    `flips` has the plausible flips, each with the value that it leaves. A flip is a `choice`
    for a `LeafAim`, and a bit for other aims. If there are none, `obstacle` says why.
    `spelling` names the encoding. `scale` is as in `Match`.
    `separator` stands for the spaces of a text.
    `span` has the start and the end of the bytes that hold the value, and `row` its list item.
    `copies` is the number of places on this hop, of which only the first few are tried.
    `during` names the request that caused the message, if different requests cause such messages.
    `is_last` means that no later message on this hop has the value.
    `is_polled` means that the message is a row that the receiver also reads while no test runs.
    `is_regular` is false if a run may lack this place for reasons other than a flip.
    """

    value: str
    text: str
    sent: CapturedMessage
    path: str = ""
    spelling: str
    aim: LeafAim | ContentAim | WholeFieldAim
    flips: tuple[tuple[int, str], ...]
    scale: Decimal = Decimal(1)
    separator: str = " "
    span: tuple[int, int] = (0, 0)
    row: tuple[int, ...] = ()
    copies: int = 1
    is_last: bool = True
    is_polled: bool = False
    during: str = ""
    is_regular: bool = True
    obstacle: str = "no flip leaves a plausible value"

    @property
    def kind(self) -> MessageKind:
        """Identifies the message in other runs."""
        return kind_of(self.sent)

    @property
    def key(self) -> PlaceKey:
        """Identifies the places with this path in other runs."""
        return self.kind, self.path

    @property
    def hop(self) -> HopKey:
        """Identifies the hop."""
        return self.kind, self.path, self.during

    @property
    def sender(self) -> str:
        """Return the service that sends the message."""
        return ends_of(self.sent)[0]

    @property
    def receiver(self) -> str:
        """Return the service that receives the message."""
        return ends_of(self.sent)[1]

    def in_units_of_the_value(self, text: str) -> str:
        """Convert what stands in this place, which may be cents, to the units of the value."""
        number = to_decimal(text)
        if number is None or self.scale == 1:
            return text.replace(self.separator, " ")
        unsigned = number.scaleb(-self.scale.adjusted())
        return str(-unsigned if self.scale < 0 else unsigned)


def find_places(
    value: str,
    runs: Sequence[Capture],
    idle: Sequence[CapturedMessage] = (),
    *,
    by_path: bool = True,
) -> list[Place]:
    """Return the places of a value in the last of the baseline runs, the first few for each hop.

    Kinds of messages that have the value although no test runs, as those of `idle`, get no flips,
    except in a row that the test has added or changed.
    Without `by_path`, only places that can be found by their bytes are returned.
    """
    messages = runs[-1].messages
    text = value_in_run(value, messages)
    if not text:
        return []
    background = kinds_with(value, idle)
    wanted = [sent for sent in messages if not is_setup(sent)]

    places: list[Place] = []
    for separator in spellings_by_separator(text) if by_path else ():
        places += _places_in_leaves(value, text, runs, wanted, separator=separator)
    with_leaves = {place.kind for place in places}
    others = [sent for sent in wanted if kind_of(sent) not in with_leaves]
    places += _places_by_spelling(value, text, messages, others, by_path=by_path)
    # Sort the hops by time, but keep the most important place of each hop first.
    times = {place.hop: place.sent.at for place in reversed(places)}
    places.sort(key=lambda place: times[place.hop])

    logins = Conversations(runs)
    is_amount = to_decimal(text) is not None and not text.isdigit()
    earlier_kinds = set(map(kind_of, runs[-2].messages))
    polls = {kind_of(sent) for sent in idle if sent.direction is Direction.DOWN}

    def qualify(place: Place) -> Place:
        is_regular = place.kind in earlier_kinds and place.kind not in background
        place = msgspec.structs.replace(place, is_regular=is_regular)
        if logins.is_login(place.sent) and not is_amount:
            return _without_flips(place, "it may be part of a login")
        if place.separator != " " and is_to_database(place.sent) and is_lookup(place.sent):
            # A name is looked up in many tables, and a flip there can only prove a miss.
            return _without_flips(place, "the value only selects data here")
        if place.kind in polls and isinstance(place.aim, LeafAim) and place.aim.skips_old_rows:
            return msgspec.structs.replace(place, is_polled=True)
        if place.kind in background:
            return _without_flips(place, "it is also sent while no test runs")
        return place

    return [qualify(place) for place in places]


def _without_flips(place: Place, obstacle: str) -> Place:
    return msgspec.structs.replace(place, flips=(), obstacle=obstacle)


# -- in leaves -------------------------------------------------------------------------------------


def _places_in_leaves(
    value: str,
    text: str,
    runs: Sequence[Capture],
    wanted: Sequence[CapturedMessage],
    *,
    separator: str,
) -> Iterator[Place]:
    spelled = spellings_by_separator(text)[separator]
    earlier_messages = runs[-2].messages
    earlier_text = value_in_run(value, earlier_messages) or ""
    earlier = _sightings(spellings_by_separator(earlier_text).get(separator), earlier_messages)
    earlier_keys = {(kind_of(one), leaf.path) for one in earlier_messages for leaf in one.leaves}
    is_constant_text = not isinstance(value, VaryingValue | Excerpt)

    hops_of_kind: dict[MessageKind, int] = defaultdict(int)
    for key, sightings in _sightings(spelled, wanted).items():
        is_coincidence = key in earlier_keys and key not in earlier
        if is_coincidence:
            continue
        hops_of_kind[key[0]] += 1
        aims = choose_aims(
            RunSightings(earlier_messages, earlier.get(key, ())),
            RunSightings(runs[-1].messages, _unless_refused(sightings, runs[-1].messages)),
            equals=spelled if is_constant_text else None,
        )
        for during, copies in _by_request(aims, runs[-1].messages).items():
            for sighting, aim in copies[:MAX_PLACES_PER_HOP]:
                place = msgspec.structs.replace(
                    _place_in_leaf(value, text, sighting, aim),
                    separator=separator,
                    during=during,
                    copies=len(copies),
                    is_last=sighting.message is sightings[-1].message,
                )
                if hops_of_kind[key[0]] > MAX_HOPS_PER_KIND:
                    place = _without_flips(place, f"only {MAX_HOPS_PER_KIND} fields were tried")
                yield place


def _by_request(
    aims: Iterable[tuple[Sighting, LeafAim]], run: Sequence[CapturedMessage]
) -> dict[str, list[tuple[Sighting, LeafAim]]]:
    """Group places by the request that caused them: a table is read for more than one purpose."""
    groups = defaultdict(list)
    for sighting, aim in aims:
        groups[request_behind(sighting.message, run)].append((sighting, aim))
    if len(groups) == 1:
        return {"": groups.popitem()[1]}
    return groups


def _unless_refused(
    sightings: Sequence[Sighting], run: Sequence[CapturedMessage]
) -> Sequence[Sighting]:
    """Leave out the requests that are refused even without a flip, if there are others."""
    accepted = [
        sighting
        for sighting in sightings
        if not any(map(error_in, replies_to(sighting.message, run)))
    ]
    return accepted or sightings


def _sightings(
    text: str | None, messages: Iterable[CapturedMessage]
) -> dict[PlaceKey, list[Sighting]]:
    sightings: dict[PlaceKey, list[Sighting]] = defaultdict(list)
    for message in messages:
        for match in find_exact_matches(text, message) if text else ():
            sightings[kind_of(message), match.whole.path].append(Sighting(message, match))
    return sightings


def _place_in_leaf(value: str, text: str, sighting: Sighting, aim: LeafAim) -> Place:
    message, match = sighting
    is_stored = isinstance(message, StoredMessage)  # its masked bytes cannot be unpacked
    flips = [] if is_stored else ranked_flips(message, match.leaf)
    # Count the small changes from the end, because another run's value has more or fewer flips.
    half = (len(flips) + 1) // 2
    choices = [*range(half), *range(half - len(flips), 0)]
    return Place(
        value=value,
        text=text,
        sent=message,
        path=match.whole.path,
        spelling=_spelling_of(match),
        aim=aim,
        flips=tuple((choice, flips[choice].became) for choice in choices),
        scale=match.scale,
        span=(match.leaf.at, match.leaf.at + match.leaf.length),
        row=match.whole.row,
    )


def _spelling_of(match: Match) -> str:
    layers = [step.layer for step in match.leaf.steps if step.layer not in (*ESCAPES, "mask")]
    if match.leaf.encoding in SCALARS:
        layers.append("binary")
    if match.scale > 1:
        layers.append("cents")
    return ", ".join(layers) or "text"


# -- by their bytes --------------------------------------------------------------------------------


def _places_by_spelling(
    value: str,
    text: str,
    messages: Sequence[CapturedMessage],
    wanted: Iterable[CapturedMessage],
    *,
    by_path: bool,
) -> list[Place]:
    """All places in one kind of message must have the same spelling: 1999 may be a year."""
    places: dict[MessageKind, list[Place]] = defaultdict(list)
    for sent in wanted:
        found = find_outside_leaves(text, sent) if by_path else find_value(text, sent.data)
        for at, spelling in found:
            same = places[kind_of(sent)]
            is_wanted = len(same) < MAX_PLACES_PER_HOP and holds_data(sent, at)
            if is_wanted and all(other.spelling == spelling.name for other in same):
                same.append(_place_at(value, text, sent, at, spelling, messages))
    return [place for same in places.values() for place in same]


def _place_at(
    value: str,
    text: str,
    sent: CapturedMessage,
    at: int,
    spelling: Spelling,
    messages: Sequence[CapturedMessage],
) -> Place:
    place = Place(
        value=value,
        text=text,
        sent=sent,
        spelling=spelling.name,
        aim=_content_aim(spelling.data, sent, at, messages),
        flips=tuple(plausible_flips(text, spelling)),
        span=(at, at + len(spelling.data)),
    )
    if isinstance(value, VaryingValue):
        return _without_flips(place, "the value differs in each run, and its place is not known")
    return place


def place_of_change(
    value: str, kind: MessageKind, now: bytes, was: bytes, messages: Sequence[CapturedMessage]
) -> Place | None:
    """Return the place of a value that is known only because these bytes changed after a flip."""
    pairs = enumerate(zip(was, now, strict=False))
    first = next((at for at, (one, other) in pairs if one != other), 0)
    start = max(0, first - 2)
    data = was[start : first + 8]
    # The bytes around those that changed only help to find the place.
    changed = [at - start for at in range(first, start + len(data)) if was[at:][:1] != now[at:][:1]]
    for sent in messages:
        if sent.direction is Direction.DOWN and sent.operation.kind is OperationKind.PUBLISH:
            continue  # a broker's receipt has at most a checksum of the job
        at = sent.data.find(data) if kind_of(sent) == kind else -1
        if at >= 0 and len(data) > 2:
            bits = [8 * byte + bit for bit in (0, 2, 1) for byte in changed]
            return Place(
                value=value,
                text=value_in_run(value, messages) or value,
                sent=sent,
                spelling=UNKNOWN,
                aim=_content_aim(data, sent, at, messages),
                flips=tuple((bit, "another value") for bit in bits),
                span=(at, at + len(data)),
            )
    return None


def _content_aim(
    data: bytes, sent: CapturedMessage, at: int, messages: Iterable[CapturedMessage]
) -> ContentAim:
    ordinal = sum(place < at for place in places_of(data, sent.data))
    for earlier in messages:
        if earlier is sent:
            break
        if (earlier.link, earlier.direction) == (sent.link, sent.direction):
            ordinal += len(list(places_of(data, earlier.data)))
    return ContentAim(data, ordinal)


def find_irregular(value: str, runs: Sequence[Capture]) -> list[MessageKind]:
    """Return the kinds of messages that have the value in an earlier run, but not in the last.

    Examples are a record that is only written if it has changed, and a read that fills a cache.
    """
    last = kinds_with(value, runs[-1].messages)
    kinds = []
    for run in runs[:-1]:
        text = value_in_run(value, run.messages)
        for sent in run.messages if text else ():
            assert text is not None
            is_query = is_to_database(sent) and is_lookup(sent)
            is_data = ends_of(sent)[1] != TEST and not is_query and not is_setup(sent)
            is_known = any(_is_of_kind(sent, kind) for kind in last)
            if is_data and not is_known and carries(sent, text):
                kinds.append(kind_of(sent))
    return list(dict.fromkeys(kinds))


def _is_of_kind(message: CapturedMessage, kind: MessageKind) -> bool:
    """Return whether a message is of a kind, even if a generated name in it has no digit."""
    link, _, _, pattern = kind
    is_variant = message.link == link and "*" in pattern and matches(pattern, message.identity)
    return is_variant or kind_of(message) == kind


def find_lookalikes(value: str, runs: Sequence[Capture]) -> list[MessageKind]:
    """Return the kinds of messages that have the value's digits or letters in every run.

    The value itself was not found there, but it may be padded, signed, split, in capitals,
    or in a cookie.
    """
    kinds_by_run = []
    for run in runs:
        text = value_in_run(value, run.messages) or ""
        folded = "" if isinstance(text, Excerpt) else fold(text)
        if len(folded) < MIN_LOOKALIKE_LENGTH:
            return []
        found = kinds_with(value, run.messages)
        others = (
            sent for sent in run.messages if kind_of(sent) not in found and not is_setup(sent)
        )
        kinds_by_run.append([kind_of(sent) for sent in others if _has_lookalike(sent, text)])
    *earlier, last = kinds_by_run
    return [kind for kind in dict.fromkeys(last) if all(kind in kinds for kinds in earlier)]


def _has_lookalike(message: CapturedMessage, value: str) -> bool:
    folded = fold(value)
    words = (leaf.text for leaf in message.leaves if leaf.type in ("text", "number"))
    if any(len(text) <= MAX_TEXT_LENGTH and folded in fold(text) for text in words):
        return True
    cookies = _text_in(message, "header.cookie") + _text_in(message, "header.set-cookie")
    is_in_cookie = any(find_value(value, cookies))
    return is_in_cookie or _has_split_amount(_text_in(message, "body"), value)


def _text_in(message: CapturedMessage, name: str) -> bytes:
    """Return the bytes of all fields with this name, one field in each line."""
    fields = (field for field in message.fields if field.name == name)
    return b"".join(message.data[one.at : one.at + message.size_of(one)] + b"\n" for one in fields)


def _has_split_amount(data: bytes, value: str) -> bool:
    """Return whether a name or a tag separates an amount's units from its fraction.

    Examples are `19<sup>99</sup>`, and `"units": 19, "nanos": 990000000`.
    """
    amount = re.fullmatch(r"-?(\d+)\.0*([1-9]\d*?)0*", value)
    if amount is None:
        return False
    units, fraction = amount.groups()
    gap = rf"(?=\D*[a-z])\D{{2,{MAX_GAP_IN_AMOUNT}}}"
    pattern = rf"(?<![\w.]){units}\b{gap}\b0*{fraction}0*(?![\w.])"
    return re.search(pattern.encode(), data) is not None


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
        is_unreadable = sent.kind in about_wire(sent.wire).opaque
        if (
            is_unreadable
            and sender in got
            and got[sender][1] != receiver
            and got[sender] > got.get(receiver, (-inf, ""))
        ):
            yield sent
        elif kind_of(sent) not in kinds:
            continue
        got[receiver] = (sent.at, sender)
