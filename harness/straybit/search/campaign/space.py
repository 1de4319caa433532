"""List the bits of a message by field, and plan which of them to flip.

A census flips every bit. A sample flips a random subset.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from random import Random

import msgspec

from straybit.engine.capture.spots import sized_fields
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec, trial_id_prefix
from straybit.stats import sample_size
from straybit_faults import wire
from straybit_faults.flip import Aim, FieldAim, Flip, Link, ToxicAim
from straybit_faults.wire import GUARD_CLASSES, FieldClass

FLIPS_PER_CONTROL = 10
MAX_FLIPS_WITHOUT_LIMIT = 50_000
"""Maximum number of flips in a campaign without a stop condition.

The records and the map of this many flips fit into 300 MB of memory.
"""


class MessageField(msgspec.Struct, frozen=True, kw_only=True):
    """One field of a message.

    `at` is its offset in the message, and `length` its size, in bytes.
    """

    name: str
    at: int
    length: int
    cls: FieldClass

    @property
    def bits(self) -> int:
        """Number of bits in the field."""
        return 8 * self.length

    @property
    def bare(self) -> str:
        """The name without the owner prefix, such as `version` for `gossip-1.version`."""
        return self.name.rpartition(".")[2]


class RecordedField(MessageField, frozen=True, kw_only=True):
    """One field of a recorded message.

    `number` is true for a numeric field. `value` is the field's bytes as hex.
    """

    number: bool
    value: str

    @property
    def guard(self) -> bool:
        """Whether its bits decide if a check runs at all."""
        return self.cls in GUARD_CLASSES


class RecordedMessage(msgspec.Struct, frozen=True, kw_only=True):
    """A message as recorded: link, length and fields, in order.

    `crc` is the CRC32C of the whole message.
    Flips pass over the messages of its kind that have fewer than `min_size` bytes.
    """

    aimed: MessageSelector
    length: int
    fields: tuple[RecordedField, ...]
    crc: str = ""
    min_size: int = 0


class Margin(msgspec.Struct, frozen=True):
    """Required precision of a sample: half the width of the interval, and its confidence level."""

    error: float = 0.05
    confidence: float = 0.95


class Plan(msgspec.Struct, frozen=True, kw_only=True):
    """A campaign's flips, in the order in which they are tried.

    The order is random, so a campaign that ends early is a fair sample.
    `whole` means that every bit is tried.
    `sizes` maps each field to its number of bits, and `drawn` to the number that are tried.
    `repair` means that checksums are recomputed after the flip.
    """

    message: RecordedMessage
    setup: Setup
    whole: bool
    flips: tuple[str, ...]
    sizes: dict[str, int]
    drawn: dict[str, int]
    repair: bool

    def trials(self) -> tuple[TrialSpec, ...]:
        """Return every trial. The number at the end of its id is its position in the plan."""
        prefix = trial_id_prefix(self.setup, self.flips)
        return tuple(
            TrialSpec(id=f"{prefix}-{number}", flips=(flip,), setup=self.setup)
            for number, flip in enumerate(self.flips)
        )


def describe_message(
    aimed: MessageSelector, message: wire.Message, frame: bytes, crc: str = ""
) -> RecordedMessage:
    """Return the record of `message`, parsed from `frame`. Empty fields are omitted."""
    fields = tuple(
        RecordedField(
            name=field.name,
            at=field.at,
            length=field.length,
            cls=field.cls,
            number=field.number,
            value=frame[field.at : field.at + field.length].hex(),
        )
        for field in sized_fields(message.fields, len(frame))
        if field.length is not None
    )
    return RecordedMessage(aimed=aimed, length=len(frame), fields=fields, crc=crc)


def census(
    message: RecordedMessage,
    setup: Setup,
    *,
    repair: bool = False,
    fields: Sequence[str] = (),
    ends_early: bool = False,
) -> Plan:
    """Plan to try every bit once, with controls.

    `fields` limits the plan to the named fields. The owner prefix of a name is optional.
    Raises ValueError if the message lacks one of the fields,
    or if it has too many bits and `ends_early` is false.
    """
    chosen = _select_fields(message, fields)
    return _plan(message, setup, chosen, _count_bits(chosen), repair=repair, ends_early=ends_early)


def sample(
    message: RecordedMessage,
    setup: Setup,
    margin: Margin,
    *,
    repair: bool = False,
    fields: Sequence[str] = (),
    size: int = 0,
    ends_early: bool = False,
) -> Plan:
    """Plan to try as many bits as `margin` needs, or `size` bits.

    The bits are drawn with the setup's seed, and stratified by field.
    A sample that would be as large as the message becomes a census.
    Raises ValueError as `census` does, and for an invalid margin.
    """
    chosen = _select_fields(message, fields)
    available = _count_bits(chosen)
    wanted = size or sample_size(margin.error, margin.confidence, population=available)
    wanted = min(wanted, available)
    return _plan(message, setup, chosen, wanted, repair=repair, ends_early=ends_early)


def _count_bits(fields: Iterable[RecordedField]) -> int:
    return sum(field.bits for field in fields)


def _draw(fields: Sequence[RecordedField], wanted: int, seed: int) -> list[tuple[str, int]]:
    """Return `wanted` bits, as (field, bit): all of them, or a share of each field.

    If there are fewer draws than fields, draw uniformly from all bits.
    """
    all_bits = [(field.name, bit) for field in fields for bit in range(field.bits)]
    if wanted == len(all_bits):
        return all_bits
    if wanted < len(fields):
        return Random(f"{seed}/sample").sample(all_bits, wanted)

    shares = allocate({field.name: field.bits for field in fields}, wanted)
    drawn = []
    for field in fields:
        rng = Random(f"{seed}/sample/{field.name}")
        bits = rng.sample(range(field.bits), shares[field.name])
        drawn += [(field.name, bit) for bit in sorted(bits)]
    return drawn


def allocate(sizes: dict[str, int], wanted: int) -> dict[str, int]:
    """Distribute `wanted` draws over the strata, in proportion to their sizes (largest remainder).

    Each stratum gets at least one draw and at most its size.
    Raises ValueError if there are fewer draws than strata.
    """
    if wanted < len(sizes):
        raise ValueError(f"{wanted} draws cannot cover {len(sizes)} strata")
    total = sum(sizes.values())
    exact = {name: wanted * size / total for name, size in sizes.items()}
    shares = {name: max(1, int(value)) for name, value in exact.items()}
    by_largest_remainder = sorted(sizes, key=lambda name: (int(exact[name]) - exact[name], name))
    for name in by_largest_remainder:
        if int(exact[name]) and sum(shares.values()) < wanted:
            shares[name] += 1
    return shares


def _select_fields(message: RecordedMessage, names: Sequence[str]) -> tuple[RecordedField, ...]:
    if not message.fields:
        raise ValueError(f"message {message.aimed} has no field that could be flipped")
    if not names:
        return message.fields
    for name in sorted(names):
        if not any(name in (field.name, field.bare) for field in message.fields):
            fields = ", ".join(field.name for field in message.fields)
            raise ValueError(f"message {message.aimed} has no field {name!r}; it has {fields}")
    return tuple(field for field in message.fields if field.name in names or field.bare in names)


def _plan(
    message: RecordedMessage,
    setup: Setup,
    fields: Sequence[RecordedField],
    wanted: int,
    *,
    repair: bool,
    ends_early: bool,
) -> Plan:
    """Draw `wanted` bits of these fields, shuffle them, and put a control before every tenth."""
    if wanted > MAX_FLIPS_WITHOUT_LIMIT and not ends_early:
        raise ValueError(
            f"{wanted:,} flips are too many for a campaign without a limit "
            f"({MAX_FLIPS_WITHOUT_LIMIT:,}); use --time, --stop-at, --sample or --field"
        )
    selector = message.aimed
    bits = _draw(fields, wanted, setup.seed)
    order = Random(f"{setup.seed}/order").sample(bits, len(bits))

    # Repairing the checksum would undo a flip in it, so those flips are not repaired.
    checksums = {
        field.name
        for field in message.fields
        if field.cls is FieldClass.CHECKSUM and "." not in field.name
    }
    flips: list[Flip] = []
    for number, (name, bit) in enumerate(order):
        is_repaired = repair and name not in checksums
        aim = _aim_at(message, name, bit, repair=is_repaired)
        flip = Flip(Link.parse(selector.link), selector.direction, aim)
        if number % FLIPS_PER_CONTROL == 0:
            flips.append(msgspec.structs.replace(flip, control=True))
        flips.append(flip)
    drawn = Counter(name for name, _ in bits)
    return Plan(
        message=message,
        setup=setup,
        whole=wanted == _count_bits(fields),
        flips=tuple(map(str, flips)),
        sizes={field.name: field.bits for field in fields},
        drawn={field.name: drawn[field.name] for field in fields},
        repair=repair,
    )


def _aim_at(message: RecordedMessage, field: str, bit: int, *, repair: bool) -> Aim:
    selector = message.aimed
    if not message.min_size:
        return FieldAim(selector.kind, selector.ordinal, field, (bit,), repair, selector.identity)
    attributes = {"message": selector.kind, "field": field, "bit": str(bit)}
    optional = {
        "identity": selector.identity,
        "min_size": message.min_size,
        "ordinal": selector.ordinal,
        "repair": repair,
    }
    attributes |= {name: str(value) for name, value in optional.items() if value}
    return ToxicAim("bitflip", tuple(sorted(attributes.items())))


def flipped_bit(flip: Flip) -> tuple[str, int]:
    """Return the field and the bit of a plan's flip. Raises TypeError if it names no field."""
    if isinstance(flip.aim, FieldAim):
        return flip.aim.field, flip.aim.bits[0]
    attributes = dict(flip.aim.attributes) if isinstance(flip.aim, ToxicAim) else {}
    if "field" not in attributes:
        raise TypeError(f"{flip} names no field")
    return attributes["field"], int(attributes["bit"])
