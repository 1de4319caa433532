"""Check that an aim can match a message at all, so that no test runs without a flip."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import lru_cache

from straybit_faults.names import suggest_alternatives
from straybit_faults.wire import Direction, FieldClass, Wire


def places_of(content: bytes, data: bytes) -> Iterator[int]:
    """Yield the places of `content` in `data`.

    Parts of a longer number are skipped: `9.99` is not in `19.99`.
    Letters before and after it do not matter: they may belong to other messages.
    """
    if content not in data:
        return
    # A pattern that begins with the content is searched for many times faster.
    pattern = re.escape(content)
    if content[:1].isdigit():
        pattern += rb"(?<!\d%s)(?<!\d\.%s)" % (pattern, pattern)
    if content[-1:].isdigit():
        pattern += rb"(?!\.?\d)"
    yield from (found.start() for found in re.finditer(pattern, data))


def keep_beginning(content: bytes, data: bytes) -> bytes:
    """Return the end of `data` if `content` may begin there.

    The result includes the two preceding bytes, which `places_of` needs.
    """
    size = next(
        (size for size in range(len(content) - 1, 0, -1) if data.endswith(content[:size])), 0
    )
    return data[-size - 2 :] if size else b""


def check_aim(
    wire: Wire,
    direction: Direction,
    kind: str,
    *,
    identity: str | None = None,
    field: str | None = None,
    bits: Collection[int] = (),
    repair: bool = False,
    owners: Collection[str] = (),
) -> None:
    """Raise ValueError unless a message of `wire` in this `direction` can match the whole aim.

    The error lists the valid names.
    `owners` are the names that the OWNER placeholder of a field can stand for;
    if there are none, any name is accepted.
    """
    if kind not in wire.kinds:
        raise ValueError(
            f"{wire.name} has no message {kind!r}; {suggest_alternatives(kind, wire.kinds)}"
        )
    if wire.kinds[kind] not in (None, direction):
        there = ", ".join(name for name, only in wire.kinds.items() if only in (None, direction))
        raise ValueError(
            f"{wire.name} sends {kind!r} {wire.kinds[kind]}stream only; "
            f"{direction}stream it has {there}"
        )
    if identity is not None and wire.identity is None:
        raise ValueError(f"messages of {wire.name} have no identity; aim by ordinal")
    if (
        identity is not None
        and wire.identity is not None
        and identity[:1].islower()
        and wire.identity[:1].isupper()
    ):
        raise ValueError(
            f"identities of {wire.name} begin in capitals, as {wire.identity!r}, "
            f"unlike {identity!r}"
        )
    if field is not None:
        size = _size(wire, kind, field, owners)
        if size is not None and bits and max(bits) >= size:
            raise ValueError(f"field {field} has bits 0..{size - 1}, not {max(bits)}")
    checksums = [declared for declared, cls, _ in wire.fields(kind) if cls is FieldClass.CHECKSUM]
    if repair and not checksums:
        raise ValueError(
            f"message {kind} of {wire.name} has no checksum of its own that could be repaired"
        )
    if repair and field in checksums:
        raise ValueError(
            f"repair recomputes {field}, so a flip there changes nothing; leave out repair"
        )


def _size(wire: Wire, kind: str, name: str, owners: Collection[str]) -> int | None:
    """Return the size in bits of the field called `name`, or None if it varies."""
    known = {declared: size for declared, _, size in wire.fields(kind)}
    for declared, size in known.items():
        if any(
            _stands_for(spelling, name, tuple(owners))
            for spelling in (declared, declared.removeprefix("OWNER."))
        ):
            return size
    there = known if "." in name else [declared.removeprefix("OWNER.") for declared in known]
    raise ValueError(
        f"message {kind} of {wire.name} has no field {name!r}; {suggest_alternatives(name, there)}"
    )


@lru_cache(1000)  # every trial of a campaign repeats the same calls
def _stands_for(declared: str, name: str, owners: tuple[str, ...]) -> bool:
    """Return whether `name` matches `declared`, in which words in capitals are placeholders."""
    words = {"N": "[0-9][0-9.]*", "OWNER": "|".join(map(re.escape, owners)) or ".+"}
    pattern = re.sub("[A-Z]+", lambda word: f"(?:{words.get(word[0], '.+')})", re.escape(declared))
    return re.fullmatch(pattern, name) is not None
