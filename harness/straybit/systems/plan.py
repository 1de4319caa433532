"""Choose the flips of a system's check: a few bits in each field of each kind of message; pure.

The choice depends on the seed and on the layout of messages,
but not on values that differ from run to run.
"""

from __future__ import annotations

import random
import re
from collections.abc import Iterator, Sequence

import msgspec

from straybit.capture.messages import CapturedMessage
from straybit_faults.flip import FieldAim, Flip
from straybit_faults.identity import matches
from straybit_faults.wire import Field, FieldClass, Form

LENGTH_BITS = 12
"""Only these low bits of a length are flipped:
a server may allocate as much memory as a length announces.
"""
OPEN_BYTES = 64
"""Only these first bytes are flipped in a field that does not announce its length."""
_REPEATED = re.compile(r"gossip[2-9]\.|.*\.unused$")


class FieldPlan(msgspec.Struct, frozen=True):
    """The flips, the messages that never came, the kinds that no flip is aimed at,
    and the fields with addresses.
    """

    flips: tuple[Flip, ...]
    missing: tuple[str, ...]
    others: tuple[str, ...]
    addresses: tuple[str, ...]


def plan_flips(
    messages: Sequence[str],
    seen: Sequence[CapturedMessage],
    *,
    bits: int,
    seed: int,
    is_isolated: bool,
) -> FieldPlan:
    """Plan `bits` flips in each field of `messages`, which are written as in `Replicated.usual`.

    A field gets half as many if it is always zero, or if an earlier message uses it too.
    """
    flips, missing, addresses, covered = list[Flip](), list[str](), list[str](), set[int]()
    planned: set[str] = set()
    for message in messages:
        like = Flip.parse(f"2/{message}/0/any/0")
        aim = aim_of(like)
        samples = [
            one
            for one in seen
            if one.kind == aim.kind and matches(aim.identity or "*", one.identity)
        ]
        fields = [*_common_fields(samples)]
        missing += [] if fields else [name_message(like)]
        covered.update(map(id, samples))
        for field, is_used in fields:
            chosen = _choose_bits(field, random.Random(f"{seed}/{message}/{field.name}"))
            del chosen[bits if is_used and field.name not in planned else (bits + 1) // 2 :]
            planned |= {field.name} if is_used else set()
            if field.cls is FieldClass.ADDRESS and not is_isolated:
                addresses.append(field.name)
            else:
                flips += (Flip.parse(f"2/{message}/0/{field.name}/{bit}") for bit in chosen)
    others = sorted({_name_kind(one) for one in seen if id(one) not in covered})
    return FieldPlan(tuple(flips), tuple(missing), tuple(others), tuple(dict.fromkeys(addresses)))


def aim_of(flip: Flip) -> FieldAim:
    """Return the aim of a flip in a field. Raises ValueError for any other flip."""
    if not isinstance(flip.aim, FieldAim):
        raise ValueError(f"{flip} is not aimed at a field; take a flip from the report")  # noqa: TRY004 - user's input
    return flip.aim


def name_message(flip: Flip) -> str:
    """Return a short name for the message that a flip is aimed at, such as `entries put`."""
    aim = aim_of(flip)
    return f"{aim.kind} {(aim.identity or '').strip('*. ')}".strip()


def _name_kind(sent: CapturedMessage) -> str:
    return " ".join(dict.fromkeys((sent.kind, sent.identity.partition(" ")[0])))


def _common_fields(samples: Sequence[CapturedMessage]) -> Iterator[tuple[Field, bool]]:
    """Yield the fields that most samples have, with their smallest size,
    and whether they are ever other than zero.

    A field that contains others is left out.
    """
    used = {
        field.name
        for sent in samples
        for field in sent.fields
        if any(sent.data[field.at :][: field.length])
    }
    found: dict[str, list[Field]] = {}
    for sent in samples:
        for field, following in zip(sent.fields, (*sent.fields[1:], None), strict=False):
            length = OPEN_BYTES if field.length is None else field.length
            if (
                length
                and (following is None or following.at != field.at)
                and not _REPEATED.match(field.name)
            ):
                found.setdefault(field.name, []).append(
                    msgspec.structs.replace(field, length=length)
                )
    for fields in found.values():
        if 2 * len(fields) > len(samples):
            yield min(fields, key=lambda field: field.length or 0), fields[0].name in used


def _choose_bits(field: Field, draw: random.Random) -> list[int]:
    """Return the bits of a field in the order in which they are tried:
    from its upper and lower part in turn.

    The upper part of a number makes it far too large, and the lower part leaves it nearly right.
    """
    size = 7 if field.form is Form.VARINT else 8 * (field.length or 0)
    if field.is_number:
        size = min(size, LENGTH_BITS) if field.cls is FieldClass.LENGTH else size
        first, second = range(size * 2 // 3 + 1, size), range(2)
    else:
        first, second = range(3), range(size // 2, size)  # the first character stays plausible
    chosen = [draw.choice(first), draw.choice(second)]
    return [*dict.fromkeys([*chosen, *draw.sample(range(size), size)])]
