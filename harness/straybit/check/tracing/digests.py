"""Checksum functions of this process: which damage they see, and what happens if they believe it.

Theory of operation.
A check computes a checksum of the data that it received,
and compares it with one that came with the data.
If the function computes it as if the data were undamaged, the check accepts the damage,
and the test ends differently.
So the functions of hashlib,
zlib and some libraries are wrapped before the project's own modules are imported.
The wrappers only pass on their arguments, except while a flipped bit is watched:
then they note each checksum, and undo the damage in their arguments if asked to.
"""

from __future__ import annotations

import hashlib
import hmac
import pkgutil
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import IntEnum
from functools import update_wrapper, wraps
from types import FrameType
from typing import Any

import msgspec
from google_crc32c import extend

CONTEXT = 64
"""Number of bytes on each side of the flipped one that are compared to find the damage again."""

CERTAIN = 9
"""Number of equal bytes that cannot be chance.

Fewer will do if they are a whole word, such as a price.
"""

MAX_PLACES = 100
"""Maximum number of similar places that are compared. Data that repeats itself has many."""

MAX_CHECKSUMS = 1_000
"""Maximum number of checksums that are noted."""

PIECE = 1_048_576
"""Number of bytes that are searched at a time,
so that memory does not depend on the size of a body.
"""

_WORD = re.compile(rb"[\w.+-]+")

Continue = Callable[[Callable[..., int], int, Any], int]
"""Continues a checksum with more data, given the function that began it,
and the checksum so far.
"""


def _with_start(real: Callable[..., int], found: int, data: Any) -> int:  # noqa: ANN401 - any buffer
    return real(data, found)


def _with_extend(_: Callable[..., int], found: int, data: Any) -> int:  # noqa: ANN401 - any buffer
    continued: int = extend(found, data)
    return continued


NUMBERS: Mapping[str, Continue | None] = {
    "zlib.crc32": _with_start,
    "zlib.adler32": _with_start,
    "binascii.crc32": _with_start,
    "google_crc32c.value": _with_extend,
    "google_crc32c.extend": _with_extend,
    "crc32c.crc32c": _with_start,
    "awscrt.checksums.crc32": _with_start,
    "awscrt.checksums.crc32c": _with_start,
    "awscrt.checksums.crc64nvme": _with_start,
    "xxhash.xxh32_intdigest": None,
    "xxhash.xxh64_intdigest": None,
    "xxhash.xxh3_64_intdigest": None,
    "mmh3.hash": None,
}
"""Functions that return a checksum as a number, and how they continue; some need all data at once.

Libraries are wrapped only if they are installed.
"""


class FlippedBytes(msgspec.Struct, frozen=True):
    """The bytes around a flipped bit, before and after the flip.

    `at` is the place of the flipped byte in both.
    """

    before: bytes
    after: bytes
    at: int

    def reverse(self) -> FlippedBytes:
        """Return the flip that undoes this one."""
        return FlippedBytes(self.after, self.before, self.at)


def damage_in(data: bytes, byte: int, bit: int) -> FlippedBytes:
    """Return what flipping that bit does to its surroundings."""
    start = max(0, byte - CONTEXT)
    before = data[start : byte + CONTEXT + 1]
    at = byte - start
    return FlippedBytes(before, before[:at] + bytes([before[at] ^ 1 << bit]) + before[at + 1 :], at)


def word_around(data: bytes, at: int) -> re.Match[bytes] | None:
    """Return the word that has the byte at `at`, such as a price."""
    return next((word for word in _WORD.finditer(data) if word.start() <= at < word.end()), None)


def find_damage(data: memoryview, near: bytes, at: int) -> int:
    """Return where `data` has the byte that is at `at` in `near`, judging by its surroundings.

    -1 if it hasn't.
    """
    best, found = 0, -1
    for start in range(0, len(data), PIECE):
        first = max(0, start - CONTEXT)
        piece = bytes(data[first : start + PIECE + CONTEXT])
        whole = piece.find(near)
        if whole >= 0:
            return first + whole + at
        for place in _find_by_context(piece, near, at) or _find_by_neighbours(piece, near, at):
            left, right = _common(piece, place, near, at)
            is_certain = right - left >= CERTAIN or right - left == len(data)
            if right - left > best and (
                is_certain or _has_word(piece, place, near, at, left, right)
            ):
                best, found = right - left, first + place
    return found


def _find_by_context(data: bytes, near: bytes, at: int) -> set[int]:
    """Return the places of that byte at which half of its surroundings are equal.

    There are few, even in long lists.
    """
    start, stop = at - CONTEXT // 2, at + CONTEXT // 2
    found = (
        set()
        if start < 0
        else {place + at - start for place in _find_all(data, near[start : at + 1])}
    )
    return found if stop > len(near) else found | set(_find_all(data, near[at:stop]))


def _find_by_neighbours(data: bytes, near: bytes, at: int) -> set[int]:
    """Return possible places of that byte:
    in a few bytes that stand around it in `near`, or in the same word.
    """
    parts = {
        (start, start + CERTAIN)
        for start in range(max(0, at - CERTAIN + 1), min(at, len(near) - CERTAIN) + 1)
    }
    parts |= {word.span() for word in _WORD.finditer(near) if word.start() <= at < word.end()}
    if len(data) < CERTAIN:
        start = near.find(data, max(0, at - len(data) + 1), at + len(data))
        parts |= {(start, start + len(data))} if start >= 0 else set()
    return {
        place + at - start for start, stop in parts for place in _find_all(data, near[start:stop])
    }


def _find_all(data: bytes, part: bytes) -> Iterator[int]:
    place = data.find(part)
    for _ in range(MAX_PLACES):
        if place < 0:
            break
        yield place
        place = data.find(part, place + 1)


def _common(data: bytes, place: int, near: bytes, at: int) -> tuple[int, int]:
    """Return how far both are equal around these places, as offsets from them."""
    left, right = 0, 1
    while place + left > 0 and at + left > 0 and data[place + left - 1] == near[at + left - 1]:
        left -= 1
    while (
        place + right < len(data)
        and at + right < len(near)
        and data[place + right] == near[at + right]
    ):
        right += 1
    return left, right


def _has_word(data: bytes, place: int, near: bytes, at: int, left: int, right: int) -> bool:
    """Return whether the equal bytes include the whole word around that byte,
    which is no part of a longer one.
    """
    word = word_around(near, at)
    if word is None or left > word.start() - at or right < word.end() - at:
        return False
    start, stop = place + word.start() - at, place + word.end() - at
    return not _WORD.match(data, stop) and not (start and _WORD.match(data, start - 1))


def _pieces(data: memoryview, place: int, byte: int) -> Iterator[bytes]:
    """Yield the data, with another byte in that place."""
    for start in range(0, len(data), PIECE):
        piece = bytearray(data[start : start + PIECE])
        if 0 <= place - start < PIECE:
            piece[place - start] = byte
        yield bytes(piece)


class DigestOf(IntEnum):
    """What a checksum was computed of:
    anything, data with the original value, or data with the damaged one.
    """

    OTHER = 0
    ORIGINAL = 1
    DAMAGE = 2


class Digests(msgspec.Struct, frozen=True, kw_only=True):
    """What the checksum functions did while a damaged value was watched.

    `made` has all checksums, and `of_original` those of data with the original value.
    `of_damage` has those of damaged data, in order;
    if the functions believed the damage, they are the original ones.
    `by_product` says whether any code but the test's own computed one of the latter.
    """

    made: frozenset[bytes] = frozenset()
    of_original: frozenset[bytes] = frozenset()
    of_damage: tuple[bytes, ...] = ()
    by_product: bool = False


class ChecksumWatch:
    """Follows one damaged value through the checksum functions of this process."""

    def __init__(self) -> None:
        self.begin(None)
        self.is_on: bool = False

    def begin(
        self,
        damage: FlippedBytes | None,
        *,
        believes: bool = False,
        is_test: Callable[[FrameType], bool] = lambda _: False,
    ) -> None:
        """Note checksums and this damage from now on.

        With `believes`, compute checksums as if there were none.
        `is_test` says whether a caller of a checksum function belongs to the test.
        """
        self.is_on = True
        self._damage, self._believes, self._is_test, self._by_product = (
            damage,
            believes,
            is_test,
            False,
        )
        self._made: dict[DigestOf, dict[bytes, None]] = {origin: {} for origin in DigestOf}

    def noted(self) -> Digests:
        """Return what happened since `begin`."""
        return Digests(
            made=frozenset().union(*self._made.values()),
            of_original=frozenset(self._made[DigestOf.ORIGINAL]),
            of_damage=tuple(self._made[DigestOf.DAMAGE]),
            by_product=self._by_product,
        )

    def read(self, data: Any) -> tuple[Iterable[Any], DigestOf]:  # noqa: ANN401 - any buffer
        """Return the data that a checksum is computed of, in one or more pieces, and what it is."""
        if self._damage is None:
            return (data,), DigestOf.OTHER
        given = memoryview(data).cast("B")
        if len(given) <= PIECE:
            content = bytes(given)
            for origin in (
                DigestOf.DAMAGE,
                DigestOf.ORIGINAL,
            ):  # a checksum of checksums, such as an HMAC
                if any(
                    digest in content for digest in tuple(self._made[origin])
                ):  # other threads add some
                    return (data,), origin
        place = find_damage(given, self._damage.after, self._damage.at)
        if place < 0:
            has_original = find_damage(given, self._damage.before, self._damage.at) >= 0
            return (data,), DigestOf.ORIGINAL if has_original else DigestOf.OTHER
        self._by_product = self._by_product or not self._is_test(_caller())
        if not self._believes:
            return (data,), DigestOf.DAMAGE
        return _pieces(given, place, self._damage.before[self._damage.at]), DigestOf.DAMAGE

    def origin_of(self, digest: bytes) -> DigestOf:
        """Return what a noted checksum was computed of."""
        return max(
            (origin for origin, made in self._made.items() if digest in made),
            default=DigestOf.OTHER,
        )

    def note(self, digest: bytes, origin: DigestOf) -> None:
        """Note a checksum."""
        if self.is_on and len(self._made[origin]) < MAX_CHECKSUMS:
            self._made[origin][digest] = None


WATCH = ChecksumWatch()


def _caller() -> FrameType:
    """Return the frame that called a checksum function."""
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__name__") in (
        __name__,
        "hashlib",
        "hmac",
    ):
        frame = frame.f_back
    return frame


class _Builtin:
    """A wrapper that, like the function in C that it replaces,
    does not become a method if a class refers to it.
    """

    def __init__(self, wrapper: Callable[..., Any], name: str) -> None:
        update_wrapper(self, wrapper)
        self._wrapper, self._name = wrapper, name

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - as the function has it
        return self._wrapper(*arguments, **options)

    def __reduce__(self) -> tuple[object, ...]:
        return pkgutil.resolve_name, (self._name,)


class _Hash:
    """An object of hashlib that reads through the watch."""

    def __init__(self, real: Any, origin: DigestOf = DigestOf.OTHER) -> None:  # noqa: ANN401 - C types without a name
        self._real = real
        self._origin = origin
        self._searched = 0

    def update(self, data: Any, /) -> None:  # noqa: ANN401 - any buffer
        is_known = (
            self._origin is not DigestOf.OTHER and self._searched > PIECE
        )  # the rest of a large body
        pieces, origin = ((data,), self._origin) if is_known else WATCH.read(data)
        self._searched += memoryview(data).nbytes
        self._origin = max(self._origin, origin)
        for piece in pieces:
            self._real.update(piece)

    def digest(self, *size: int) -> bytes:
        found: bytes = self._real.digest(*size)
        WATCH.note(found, self._origin)
        return found

    def hexdigest(self, *size: int) -> str:
        return self.digest(*size).hex()

    def copy(self) -> _Hash:
        return _Hash(self._real.copy(), self._origin)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - such as block_size
        return getattr(self._real, name)


def _wrap_number(real: Callable[..., int], more: Continue | None) -> Callable[..., int]:
    """Wrap a function that returns a checksum as a number.

    Its data is the first argument that is no number.
    """

    @wraps(real)
    def checksum(*arguments: Any, **options: Any) -> int:  # noqa: ANN401 - as the function has it
        place = next(
            (place for place, one in enumerate(arguments) if not isinstance(one, int | str)), None
        )
        if not WATCH.is_on or place is None:
            return real(*arguments, **options)
        pieces, origin = WATCH.read(arguments[place])
        found = None
        for piece in (b"".join(pieces),) if more is None else pieces:
            if more is None or found is None:
                found = real(*arguments[:place], piece, *arguments[place + 1 :], **options)
            else:
                found = more(real, found, piece)
        assert found is not None
        so_far = [
            WATCH.origin_of(_digest(one))
            for one in (*arguments, *options.values())
            if isinstance(one, int)
        ]
        WATCH.note(_digest(found), max([origin, *so_far]))
        return found

    return checksum


def _digest(found: int) -> bytes:
    """Return a checksum of 32 or 64 bits, which may be negative, as bytes."""
    number = found & 0xFFFFFFFFFFFFFFFF if found >> 32 > 0 else found & 0xFFFFFFFF
    return number.to_bytes(8 if number >> 32 else 4)


def _wrap_object(real: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function that returns an object of hashlib."""
    named = real is hashlib.new  # its first argument is the name of the algorithm

    @wraps(real)
    def make(*arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - as the function has it
        if not WATCH.is_on:
            return real(*arguments, **options)
        names, data = (arguments[:1], arguments[1:]) if named else ((), arguments)
        made = _Hash(
            real(
                *names,
                **{name: one for name, one in options.items() if name not in ("data", "string")},
            )
        )
        for one in (*data, *(options[name] for name in ("data", "string") if name in options)):
            made.update(one)
        return made

    return make


def install() -> None:
    """Wrap the checksum functions wherever modules of this process refer to them."""
    wrapped: dict[int, Any] = {}
    for name, more in NUMBERS.items():
        with suppress(Exception):  # not installed, or broken
            real = pkgutil.resolve_name(name)
            wrapped.setdefault(id(real), _Builtin(_wrap_number(real, more), name))
    for name in ("new", *hashlib.algorithms_guaranteed):
        real = getattr(hashlib, name, None)
        if real is not None:
            wrapped[id(real)] = _Builtin(_wrap_object(real), f"hashlib.{name}")
    _replace(wrapped)
    _wrap_hmac()


def _replace(wrapped: dict[int, Any]) -> None:
    own = {__name__, "random", "_hashlib", "_sha2", "_md5"}
    for module in [module for name, module in list(sys.modules.items()) if name not in own]:
        with suppress(Exception):  # sys.modules may hold any object
            for name, value in list(vars(module).items()):
                if id(value) in wrapped:
                    setattr(module, name, wrapped[id(value)])


def _wrap_hmac() -> None:
    """Make hmac use the wrapped functions of hashlib while a value is watched,
    instead of OpenSSL's own.
    """
    new, at_once = hmac.new, hmac.digest

    def seen(kind: Any) -> Any:  # noqa: ANN401 - a name or a function
        return (
            getattr(hashlib, kind.lower().replace("-", ""), kind)
            if isinstance(kind, str) and WATCH.is_on
            else kind
        )

    def make(key: Any, msg: Any = None, digestmod: Any = "") -> hmac.HMAC:  # noqa: ANN401 - as hmac has it
        return new(key, msg, seen(digestmod))

    def shot(key: Any, msg: Any, digest: Any) -> bytes:  # noqa: ANN401 - as hmac has it
        return at_once(key, msg, digest) if not WATCH.is_on else make(key, msg, digest).digest()

    _replace({id(new): wraps(new)(make), id(at_once): wraps(at_once)(shot)})
