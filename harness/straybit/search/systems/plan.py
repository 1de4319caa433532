"""Choose the flips of a system's check: a few bits in each field of each kind of message.

The choice depends on the seed and on the layout of messages,
but not on values that differ from run to run.
"""

from __future__ import annotations

import random
import re
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase

import msgspec

from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import common_fields, leaf_fields, nonzero_fields, order_bits
from straybit_faults.flip import FieldAim, Flip
from straybit_faults.identity import matches
from straybit_faults.wire import FieldClass

_SKIPPED_FIELDS = re.compile(r"gossip[2-9]\.|.*\.unused$")
"""Fields that repeat an earlier one, and padding."""


class FieldPlan(msgspec.Struct, frozen=True):
    """The flips of a check, and the messages and fields that are skipped."""

    flips: tuple[Flip, ...]
    missing: tuple[str, ...]
    """Messages that the system lists, but did not send."""
    others: tuple[str, ...]
    """Messages that the system sent, but does not list."""
    addresses: tuple[str, ...]
    """Fields with addresses, which are flipped only in a network namespace."""

    def describe_omissions(self) -> list[str]:
        """Return a sentence for each category of skipped messages or fields."""
        omissions = {
            "Messages that were not seen": self.missing,
            "Messages that are not flipped": self.others,
            "Addresses that are not flipped, because there is no network namespace": self.addresses,
        }
        return [f"{title}: {', '.join(names)}." for title, names in omissions.items() if names]


def plan_flips(
    messages: Sequence[str],
    captured: Sequence[CapturedMessage],
    *,
    bits: int,
    seed: int,
    is_isolated: bool,
) -> FieldPlan:
    """Plan `bits` flips in each field of `messages`, given in the format of `Replicated.usual`.

    A field gets half as many flips if it is always zero, or was planned for an earlier message.
    """
    flips: list[Flip] = []
    missing: list[str] = []
    addresses: list[str] = []
    fully_planned: set[str] = set()
    unlisted = list(captured)

    for message in messages:
        prototype = Flip.parse(f"2/{message}/0/any/0")
        aim = aim_of(prototype)
        samples = [sample for sample in captured if _is_aimed_at(aim, sample)]
        unlisted = [sample for sample in unlisted if not _is_aimed_at(aim, sample)]
        common = common_fields([leaf_fields(sample) for sample in samples])
        fields = [field for field in common if not _SKIPPED_FIELDS.match(field.name)]
        if not fields:
            missing.append(name_message(prototype))

        nonzero = nonzero_fields(samples)
        for field in fields:
            count = (bits + 1) // 2
            if field.name in nonzero and field.name not in fully_planned:
                count = bits
                fully_planned.add(field.name)
            if field.cls is FieldClass.ADDRESS and not is_isolated:
                addresses.append(field.name)
                continue
            rng = random.Random(f"{seed}/{message}/{field.name}")
            for bit in order_bits(field, rng)[:count]:
                flips.append(Flip.parse(f"2/{message}/0/{field.name}/{bit}"))

    return FieldPlan(
        flips=tuple(flips),
        missing=tuple(missing),
        others=tuple(sorted(set(map(_name_kind, unlisted)))),
        addresses=tuple(dict.fromkeys(addresses)),
    )


def select_fields(flips: Sequence[Flip], patterns: Sequence[str]) -> list[Flip]:
    """Return the flips in the fields that match a pattern, or all if `patterns` is empty.

    Raises ValueError if a pattern matches no field.
    """
    patterns = patterns or ["*"]
    for pattern in patterns:
        if not any(_is_selected(flip, pattern) for flip in flips):
            messages = ", ".join(dict.fromkeys(map(name_message, flips))) or "none"
            fields = ", ".join(sorted({aim_of(flip).field for flip in flips})) or "none"
            raise ValueError(
                f"no field matches {pattern!r}. Messages: {messages}. Fields: {fields}."
            )
    return [flip for flip in flips if any(_is_selected(flip, pattern) for pattern in patterns)]


def with_controls(flips: Iterable[Flip]) -> list[Flip]:
    """Return the flips, with a control before the first flip in each message."""
    planned = []
    controlled = set()
    for flip in flips:
        message = (flip.link, flip.direction, name_message(flip))
        if message not in controlled:
            controlled.add(message)
            planned.append(msgspec.structs.replace(flip, control=True))
        planned.append(flip)
    return planned


def aim_of(flip: Flip) -> FieldAim:
    """Return the aim of a flip in a field. Raises ValueError for any other flip."""
    if not isinstance(flip.aim, FieldAim):
        raise ValueError(f"{flip} is not aimed at a field; use a flip from the report")  # noqa: TRY004 - user's input
    return flip.aim


def name_message(flip: Flip) -> str:
    """Return a short name for the message that a flip is aimed at, such as `entries put`."""
    aim = aim_of(flip)
    return f"{aim.kind} {_short_identity(aim)}".strip()


def name_field(flip: Flip) -> str:
    """Return the field of a flip as findings print it, such as `entries put/put.value`."""
    return f"{name_message(flip)}/{aim_of(flip).field}"


def field_key(flip: Flip) -> tuple[object, ...]:
    """Return a key that is equal for all flips in the same field of the same message."""
    return flip.link, flip.direction, name_field(flip)


def _short_identity(aim: FieldAim) -> str:
    return (aim.identity or "").strip("*. ")


def _is_selected(flip: Flip, pattern: str) -> bool:
    """Return whether `pattern` matches the flip's field, as FIELD or as MESSAGE/FIELD."""
    aim = aim_of(flip)
    names = [aim.field, name_field(flip), f"{aim.kind}/{aim.field}"]
    if identity := _short_identity(aim):
        names.append(f"{identity}/{aim.field}")
    # Try an exact match first, because a name may contain glob characters such as brackets.
    return pattern in names or any(fnmatchcase(name, pattern) for name in names)


def _is_aimed_at(aim: FieldAim, message: CapturedMessage) -> bool:
    return message.kind == aim.kind and matches(aim.identity or "*", message.identity)


def _name_kind(message: CapturedMessage) -> str:
    first_word = message.identity.partition(" ")[0]
    if first_word == message.kind:
        return message.kind
    return f"{message.kind} {first_word}"
