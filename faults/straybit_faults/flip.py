"""Flips: which bits of which message, and their text form, the flip id.

The grammar uses only characters that are safe in a shell and in the path of a URL:

    1/LINK/up|down/KIND/ORDINAL/FIELD/BIT[+BIT...][/repair][/control]
    1/LINK/up|down/at/CONNECTION/OFFSET/BIT[/control]
    1/LINK/up|down/KIND/ORDINAL/truncate:N|duplicate|swap|stale|drop_header:NAME[/control]

Ordinals count from 0 for each link, direction and kind, starting when the flip is armed.

Schema 2 adds the identity:
`KIND=IDENTITY` instead of `KIND` counts only messages with that identity,
as in `2/app:redis/up/command=SET+order:@/0/arg2/5` for the first `SET order:*`.
See `straybit_faults.identity` for how identities are encoded;
so are the names of fields, headers and replicas.
A flip without an identity is still written in schema 1,
so that it compares equal to ids stored earlier.

Schema 3 adds every other toxic, with its attributes in order of their names:

    3/LINK/up|down/toxic/TYPE[/NAME=VALUE...][/control]
"""

from __future__ import annotations

import re

import msgspec

from straybit_faults.identity import decode_identity, encode_identity
from straybit_faults.wire import Direction

SCHEMAS = ("1", "2", "3")
MAX_BITS = 8
"""Random flips change at most three bits (Sangchoolie et al.,
TDSC 2020), a set byte up to eight.
"""
MAX_DIGITS = 20
"""Maximum length of a number in a flip id; every 64-bit number fits."""

_NAME = re.compile(r"[A-Za-z0-9._-]+")
_END = re.compile(r"[A-Za-z0-9._-]+(#[0-9]+(\.\.(udp)?[0-9]+)?)?")
"""One end of a link: a name, or a replica such as `node#2`."""
_IDENTITY = re.compile(r"[A-Za-z0-9._~:/+@-]+")
_DATA = re.compile(r"duplicate|swap|stale|truncate:[0-9]+|drop_header:[A-Za-z0-9._~@-]+")


class FlipIdError(ValueError):
    """Raised for a flip id, or a part of one, that cannot be parsed."""


class Link(msgspec.Struct, frozen=True, order=True):
    """The directed path from `caller` to `callee`, written `lb-1:storage-2`."""

    caller: str
    callee: str

    def __str__(self) -> str:
        return f"{self.caller}:{self.callee}"

    @classmethod
    def parse(cls, text: str) -> Link:
        """Parse `caller:callee`. Raises FlipIdError."""
        caller, colon, callee = text.partition(":")
        if not (colon and _END.fullmatch(caller) and _END.fullmatch(callee)):
            raise FlipIdError(f"link {text!r} is not CALLER:CALLEE, such as gossip-1:gossip-2")
        return cls(caller, callee)


class FieldAim(msgspec.Struct, frozen=True, tag="field"):
    """Bits `bits` of `field` in the `ordinal`-th message of `kind`.

    `repair` recomputes its checksum afterwards.
    `identity` is a pattern such as `SET order:*`: only messages that match it are counted.
    """

    kind: str
    ordinal: int
    field: str
    bits: tuple[int, ...]
    repair: bool = False
    identity: str | None = None


class OffsetAim(msgspec.Struct, frozen=True, tag="at"):
    """Bit `bit` (0..7) of the byte at `offset` in a stream.

    `connection` counts the connections since the flip was armed.
    """

    connection: int
    offset: int
    bit: int


class DataAim(msgspec.Struct, frozen=True, tag="data"):
    """A fault that affects a whole message.

    It is one of `truncate:N`, `duplicate`, `swap`, `stale` and `drop_header:NAME`.
    """

    kind: str
    ordinal: int
    fault: str
    identity: str | None = None


class ToxicAim(msgspec.Struct, frozen=True, tag="toxic"):
    """A toxic of any type, such as `latency`.

    Its attributes are pairs of name and text, sorted by name.
    """

    toxic: str
    attributes: tuple[tuple[str, str], ...] = ()


Aim = FieldAim | OffsetAim | DataAim | ToxicAim


class Flip(msgspec.Struct, frozen=True):
    """One change to one message on one link; a control does everything except change the bit."""

    link: Link
    direction: Direction
    aim: Aim
    control: bool = False

    @property
    def receiver(self) -> str:
        """Return the service that receives the changed message."""
        return self.link.callee if self.direction is Direction.UP else self.link.caller

    def __str__(self) -> str:
        """Return the flip id; `Flip.parse(str(flip)) == flip`."""
        identity = None if isinstance(self.aim, OffsetAim | ToxicAim) else self.aim.identity
        named = "" if identity is None else f"={encode_identity(identity)}"
        schema = 3 if isinstance(self.aim, ToxicAim) else 2 if named else 1
        head = f"{schema}/{_encode(str(self.link))}/{self.direction}/"
        match self.aim:
            case FieldAim(kind, ordinal, field, bits, repair):
                body = (
                    f"{kind}{named}/{ordinal}/{_encode(field)}/{'+'.join(map(str, bits))}"
                    + "/repair" * repair
                )
            case OffsetAim(connection, offset, bit):
                body = f"at/{connection}/{offset}/{bit}"
            case DataAim(kind, ordinal, fault):
                body = f"{kind}{named}/{ordinal}/{_encode(fault)}"
            case ToxicAim(kind, attributes):
                pairs = (f"{name}={_encode(value)}" for name, value in attributes)
                body = "/".join(["toxic", kind, *pairs])
        return head + body + ("/control" if self.control else "")

    @classmethod
    def parse(cls, text: str) -> Flip:
        """Parse a flip id. Raises FlipIdError."""
        parts = text.split("/")
        if parts[0] not in SCHEMAS:
            raise FlipIdError(
                f"flip id {text!r} has schema {parts[0]!r}; "
                f"this version reads {' and '.join(SCHEMAS)}"
            )
        control = parts[-1] == "control"
        rest = parts[1:-1] if control else parts[1:]
        if len(rest) < 4:
            raise FlipIdError(
                f"flip id {text!r} is too short; expected 1/LINK/up|down/KIND/ORDINAL/FIELD/BIT"
            )
        link, direction, *aim = rest
        if direction not in {"up", "down"}:
            raise FlipIdError(f"direction {direction!r} in flip id {text!r} is neither up nor down")
        parse = _parse_toxic if parts[0] == "3" else _parse_aim
        return cls(
            Link.parse(decode_identity(link)), Direction(direction), parse(aim, text), control
        )


def is_data_fault(fault: str) -> bool:
    """Return whether a flip id can hold `fault` as the fault of a `DataAim`."""
    return _DATA.fullmatch(_encode(fault)) is not None


def _encode(text: str) -> str:
    """Return `text` as one part of a flip id."""
    return encode_identity(text).replace("/", "~2F")


def _parse_toxic(parts: list[str], text: str) -> Aim:
    pairs = [part.partition("=") for part in parts[2:]]
    if parts[0] != "toxic" or not all(
        _NAME.fullmatch(name) and equals for name, equals, _ in pairs
    ):
        raise FlipIdError(f"flip id {text!r} needs toxic/TYPE[/NAME=VALUE...]")
    return ToxicAim(
        parts[1], tuple(sorted((name, decode_identity(value)) for name, _, value in pairs))
    )


def _parse_aim(parts: list[str], text: str) -> Aim:
    if parts[0] == "at":
        if len(parts) != 4:
            raise FlipIdError(f"flip id {text!r} needs at/CONNECTION/OFFSET/BIT")
        connection, offset, bit = (_number(part, text) for part in parts[1:])
        if bit > 7:
            raise FlipIdError(f"bit {bit} in flip id {text!r} is not a bit of one byte; use 0..7")
        return OffsetAim(connection, offset, bit)
    repair = parts[-1] == "repair"
    size = 2 if _DATA.fullmatch(parts[-1]) else 3 + repair
    if len(parts) <= size:
        raise FlipIdError(f"flip id {text!r} needs KIND/ORDINAL/FIELD/BIT[+BIT...][/repair]")
    kind, identity = _parse_kind("/".join(parts[:-size]), text)  # an identity may contain slashes
    ordinal, field, *rest = parts[-size:]
    if not rest:
        return DataAim(kind, _number(ordinal, text), decode_identity(field), identity)
    if not _IDENTITY.fullmatch(field):
        raise FlipIdError(f"field {field!r} in flip id {text!r} is not a name")
    bits = tuple(_number(part, text) for part in rest[0].split("+"))
    if len(set(bits)) != len(bits) or len(bits) > MAX_BITS:
        raise FlipIdError(f"flip id {text!r} needs 1 to {MAX_BITS} different bits")
    return FieldAim(kind, _number(ordinal, text), decode_identity(field), bits, repair, identity)


def _parse_kind(part: str, text: str) -> tuple[str, str | None]:
    kind, named, identity = part.partition("=")
    if not _NAME.fullmatch(kind):
        raise FlipIdError(f"message kind {kind!r} in flip id {text!r} is not a name")
    if named and not _IDENTITY.fullmatch(identity):
        raise FlipIdError(
            f"identity {identity!r} in flip id {text!r} is not an identity, such as PUT+/bucket/key"
        )
    return kind, decode_identity(identity) if named else None


def _number(text: str, whole: str) -> int:
    if not (text.isascii() and text.isdigit()):
        raise FlipIdError(f"{text!r} in flip id {whole!r} is not a number")
    if len(text) > MAX_DIGITS:
        raise FlipIdError(
            f"a number of {len(text)} digits in a flip id is too long: at most {MAX_DIGITS}"
        )
    return int(text)
