"""Wrap the checksum functions of this process, to see whether they notice a flipped bit.

A check computes a checksum of the data that it received, and compares it with one that came with
the data. If the checksum is computed as if the data were intact, the check accepts the damage,
and the test ends differently.

So the functions of hashlib, zlib and some libraries are wrapped before the project's own modules
are imported. The wrappers only pass on their arguments, except while a flipped bit is watched.
Then they record each checksum and, on request, undo the flip in their input.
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

CONTEXT_BYTES = 64
"""Number of bytes on each side of the flipped one that are compared to find the damage again."""

MIN_MATCH_BYTES = 9
"""Number of equal bytes that rules out a match by chance.

Fewer bytes suffice if they form a whole word, such as a price.
"""

MAX_MATCHES = 100
"""Maximum number of matches that are compared. Repetitive data has many."""

MAX_CHECKSUMS = 1_000
"""Maximum number of checksums that are recorded."""

CHUNK_BYTES = 1_048_576
"""Number of bytes that are searched at a time, so that a large body is never copied whole."""

_WORD = re.compile(rb"[\w.+-]+")

ContinueChecksum = Callable[[Callable[..., int], int, Any], int]
"""Takes a checksum function, the checksum so far and more data; returns the new checksum."""


def _continue_with_start_value(function: Callable[..., int], so_far: int, data: Any) -> int:  # noqa: ANN401 - any buffer
    return function(data, so_far)


def _continue_with_extend(_: Callable[..., int], so_far: int, data: Any) -> int:  # noqa: ANN401 - any buffer
    continued: int = extend(so_far, data)
    return continued


NUMERIC_CHECKSUMS: Mapping[str, ContinueChecksum | None] = {
    "zlib.crc32": _continue_with_start_value,
    "zlib.adler32": _continue_with_start_value,
    "binascii.crc32": _continue_with_start_value,
    "google_crc32c.value": _continue_with_extend,
    "google_crc32c.extend": _continue_with_extend,
    "crc32c.crc32c": _continue_with_start_value,
    "awscrt.checksums.crc32": _continue_with_start_value,
    "awscrt.checksums.crc32c": _continue_with_start_value,
    "awscrt.checksums.crc64nvme": _continue_with_start_value,
    "xxhash.xxh32_intdigest": None,
    "xxhash.xxh64_intdigest": None,
    "xxhash.xxh3_64_intdigest": None,
    "mmh3.hash": None,
}
"""Functions that return a checksum as a number, and how to continue it with more data.

None means that the function needs all data at once. Libraries that are not installed are skipped.
"""


class FlippedBytes(msgspec.Struct, frozen=True):
    """The bytes around a flipped bit, before and after the flip.

    `at` is the offset of the flipped byte in both.
    """

    before: bytes
    after: bytes
    at: int

    def reverse(self) -> FlippedBytes:
        """Return the flip that undoes this one."""
        return FlippedBytes(self.after, self.before, self.at)


class NextFlip(msgspec.Struct, frozen=True):
    """The damage of a flip whose bit the proxy has yet to choose."""


WatchedDamage = FlippedBytes | NextFlip | None

DamageLookup = Callable[[], FlippedBytes | None]
"""Returns the damage of a `NextFlip`, or None as long as it has not happened."""


def damage_in(data: bytes, byte: int, bit: int) -> FlippedBytes:
    """Return the bytes around that bit, before and after it is flipped."""
    start = max(0, byte - CONTEXT_BYTES)
    before = data[start : byte + CONTEXT_BYTES + 1]
    at = byte - start
    after = bytearray(before)
    after[at] ^= 1 << bit
    return FlippedBytes(before, bytes(after), at)


def word_around(data: bytes, at: int) -> re.Match[bytes] | None:
    """Return the word that contains the byte at `at`, such as a price."""
    return next((word for word in _WORD.finditer(data) if word.start() <= at < word.end()), None)


def find_damage(data: memoryview, context: bytes, at: int) -> int:
    """Return the offset in `data` of the byte `context[at]`, recognised by the bytes around it.

    Return -1 if the byte is not found. Of several partial matches, the longest wins.
    """
    best_length = 0
    best_offset = -1
    for start in range(0, len(data), CHUNK_BYTES):
        # Chunks overlap, so that a match on their border is found.
        chunk_start = max(0, start - CONTEXT_BYTES)
        chunk = bytes(data[chunk_start : start + CHUNK_BYTES + CONTEXT_BYTES])
        exact_match = chunk.find(context)
        if exact_match >= 0:
            return chunk_start + exact_match + at
        offsets = _find_by_context(chunk, context, at) or _find_by_neighbours(chunk, context, at)
        for offset in offsets:
            left, right = _equal_span(chunk, offset, context, at)
            length = right - left
            if length <= best_length:
                continue
            is_certain = length >= MIN_MATCH_BYTES or length == len(data)
            if is_certain or _has_word(chunk, offset, context, at, left, right):
                best_length = length
                best_offset = chunk_start + offset
    return best_offset


def _find_by_context(data: bytes, context: bytes, at: int) -> set[int]:
    """Return the offsets of `context[at]` in `data` where a long stretch on one side is equal.

    There are few of these, even in long lists.
    """
    start = at - CONTEXT_BYTES // 2
    stop = at + CONTEXT_BYTES // 2
    spans = []
    if start >= 0:
        spans.append((start, at + 1))
    if stop <= len(context):
        spans.append((at, stop))
    return _find_by_spans(data, context, at, spans)


def _find_by_neighbours(data: bytes, context: bytes, at: int) -> set[int]:
    """Return the offsets of `context[at]` in `data` where a few bytes or its word are equal."""
    first_start = max(0, at - MIN_MATCH_BYTES + 1)
    last_start = min(at, len(context) - MIN_MATCH_BYTES)
    spans = {(start, start + MIN_MATCH_BYTES) for start in range(first_start, last_start + 1)}
    if word := word_around(context, at):
        spans.add(word.span())
    if len(data) < MIN_MATCH_BYTES:
        # Data that is shorter than a span matches if all of it is in the context.
        start = context.find(data, max(0, at - len(data) + 1), at + len(data))
        if start >= 0:
            spans.add((start, start + len(data)))
    return _find_by_spans(data, context, at, spans)


def _find_by_spans(
    data: bytes, context: bytes, at: int, spans: Iterable[tuple[int, int]]
) -> set[int]:
    """Return the offsets of `context[at]` in `data`, one for each match of one of `spans`."""
    offsets = set()
    for start, stop in spans:
        for match in _find_all(data, context[start:stop]):
            offsets.add(match + at - start)
    return offsets


def _find_all(data: bytes, part: bytes) -> Iterator[int]:
    offset = data.find(part)
    for _ in range(MAX_MATCHES):
        if offset < 0:
            break
        yield offset
        offset = data.find(part, offset + 1)


def _equal_span(data: bytes, offset: int, context: bytes, at: int) -> tuple[int, int]:
    """Return how far `data` around `offset` equals `context` around `at`, as relative offsets."""
    left = 0
    right = 1
    while offset + left > 0 and at + left > 0 and data[offset + left - 1] == context[at + left - 1]:
        left -= 1
    while (
        offset + right < len(data)
        and at + right < len(context)
        and data[offset + right] == context[at + right]
    ):
        right += 1
    return left, right


def _has_word(data: bytes, offset: int, context: bytes, at: int, left: int, right: int) -> bool:
    """Return whether the equal span covers the word around `at`, and `data` does not extend it."""
    word = word_around(context, at)
    if word is None or left > word.start() - at or right < word.end() - at:
        return False
    start = offset + word.start() - at
    stop = offset + word.end() - at
    continues_left = start > 0 and _WORD.match(data, start - 1) is not None
    continues_right = _WORD.match(data, stop) is not None
    return not (continues_left or continues_right)


def _chunks_with_byte(data: memoryview, offset: int, byte: int) -> Iterator[bytes]:
    """Yield the data in chunks, with `byte` instead of the one at `offset`."""
    for start in range(0, len(data), CHUNK_BYTES):
        chunk = bytearray(data[start : start + CHUNK_BYTES])
        if 0 <= offset - start < CHUNK_BYTES:
            chunk[offset - start] = byte
        yield bytes(chunk)


class DigestOf(IntEnum):
    """The input of a checksum: the original value, the damaged one, or other data."""

    OTHER = 0
    ORIGINAL = 1
    DAMAGE = 2


class Digests(msgspec.Struct, frozen=True, kw_only=True):
    """The checksums that were computed while a damaged value was watched.

    `made` has all of them, and `of_original` those of data with the original value.
    `of_damage` has those of damaged data, in order. If checksums were computed as if the bit were
    intact, these equal the original ones.
    `by_product` says whether code other than the test's computed one of `of_damage`.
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
        ignores_flip: bool = False,
        is_test: Callable[[FrameType], bool] = lambda _: False,
    ) -> None:
        """Record checksums from now on, and watch for `damage` in their input.

        With `ignores_flip`, compute checksums as if the bit were intact.
        `is_test` says whether the caller of a checksum function belongs to the test.
        """
        self.is_on = True
        self._damage = damage
        self._look_up: DamageLookup | None = None
        self._undoes_damage = ignores_flip
        self._is_test = is_test
        self._by_product = False
        # The inner dictionaries serve as ordered sets.
        self._made: dict[DigestOf, dict[bytes, None]] = {origin: {} for origin in DigestOf}

    def await_damage(self, look_up: DamageLookup) -> None:
        """Until the next `begin`, call `look_up` before each checksum, until it has the damage."""
        self._look_up = look_up

    def digests(self) -> Digests:
        """Return the checksums recorded since `begin`."""
        return Digests(
            made=frozenset().union(*self._made.values()),
            of_original=frozenset(self._made[DigestOf.ORIGINAL]),
            of_damage=tuple(self._made[DigestOf.DAMAGE]),
            by_product=self._by_product,
        )

    def read(self, data: Any) -> tuple[Iterable[Any], DigestOf]:  # noqa: ANN401 - any buffer
        """Return the chunks to checksum in place of `data`, and their origin."""
        if self._damage is None and self._look_up is not None:
            self._damage = self._look_up()
        damage = self._damage
        if damage is None:
            return (data,), DigestOf.OTHER
        view = memoryview(data).cast("B")
        inherited = self._origin_of_digests_in(view)
        if inherited is not DigestOf.OTHER:
            return (data,), inherited

        offset = find_damage(view, damage.after, damage.at)
        if offset < 0:
            has_original = find_damage(view, damage.before, damage.at) >= 0
            return (data,), DigestOf.ORIGINAL if has_original else DigestOf.OTHER
        if not self._is_test(_caller()):
            self._by_product = True
        if not self._undoes_damage:
            return (data,), DigestOf.DAMAGE
        return _chunks_with_byte(view, offset, damage.before[damage.at]), DigestOf.DAMAGE

    def _origin_of_digests_in(self, data: memoryview) -> DigestOf:
        """Return the origin of a recorded checksum in `data`. An HMAC hashes such a checksum."""
        if len(data) > CHUNK_BYTES:
            return DigestOf.OTHER
        content = bytes(data)
        for origin in (DigestOf.DAMAGE, DigestOf.ORIGINAL):
            digests = tuple(self._made[origin])  # a copy, since other threads may add to it
            if any(digest in content for digest in digests):
                return origin
        return DigestOf.OTHER

    def origin_of(self, digest: bytes) -> DigestOf:
        """Return the kind of input that produced a recorded checksum."""
        origins = [origin for origin, digests in self._made.items() if digest in digests]
        return max(origins, default=DigestOf.OTHER)

    def note(self, digest: bytes, origin: DigestOf) -> None:
        """Record a checksum."""
        if self.is_on and len(self._made[origin]) < MAX_CHECKSUMS:
            self._made[origin][digest] = None


WATCH = ChecksumWatch()


def _caller() -> FrameType:
    """Return the frame that called a checksum function."""
    wrapping_modules = (__name__, "hashlib", "hmac")
    frame = sys._getframe()
    while frame.f_back is not None and frame.f_globals.get("__name__") in wrapping_modules:
        frame = frame.f_back
    return frame


class _Builtin:
    """A wrapper that behaves like a C function: as a class attribute, it is not a method."""

    def __init__(self, wrapper: Callable[..., Any], name: str) -> None:
        update_wrapper(self, wrapper)
        self._wrapper = wrapper
        self._name = name

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - any signature
        return self._wrapper(*arguments, **options)

    def __reduce__(self) -> tuple[object, ...]:
        return pkgutil.resolve_name, (self._name,)


class _Hash:
    """A wrapper of a hashlib object that routes its input through `WATCH`."""

    def __init__(self, real: Any, origin: DigestOf = DigestOf.OTHER) -> None:  # noqa: ANN401 - C types without a name
        self._real = real
        self._origin = origin
        self._bytes_hashed = 0

    def update(self, data: Any, /) -> None:  # noqa: ANN401 - any buffer
        chunks: Iterable[Any] = (data,)
        # The rest of a large body is not searched once the value was found in it.
        if self._origin is DigestOf.OTHER or self._bytes_hashed <= CHUNK_BYTES:
            chunks, origin = WATCH.read(data)
            self._origin = max(self._origin, origin)
        self._bytes_hashed += memoryview(data).nbytes
        for chunk in chunks:
            self._real.update(chunk)

    def digest(self, *size: int) -> bytes:
        digest: bytes = self._real.digest(*size)
        WATCH.note(digest, self._origin)
        return digest

    def hexdigest(self, *size: int) -> str:
        return self.digest(*size).hex()

    def copy(self) -> _Hash:
        return _Hash(self._real.copy(), self._origin)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - such as block_size
        return getattr(self._real, name)


def _wrap_number(
    real: Callable[..., int], continue_with: ContinueChecksum | None
) -> Callable[..., int]:
    """Wrap a function that returns a checksum as a number."""

    @wraps(real)
    def checksum(*arguments: Any, **options: Any) -> int:  # noqa: ANN401 - any signature
        index = _index_of_data(arguments)
        if not WATCH.is_on or index is None:
            return real(*arguments, **options)

        def compute(data: Any) -> int:  # noqa: ANN401 - any buffer
            return real(*arguments[:index], data, *arguments[index + 1 :], **options)

        chunks, origin = WATCH.read(arguments[index])
        if continue_with is None:
            result = compute(b"".join(chunks))
        else:
            remaining = iter(chunks)
            result = compute(next(remaining))
            for chunk in remaining:
                result = continue_with(real, result, chunk)

        # A numeric argument may be the checksum of earlier data, which this call continues.
        for argument in (*arguments, *options.values()):
            if isinstance(argument, int):
                origin = max(origin, WATCH.origin_of(_number_as_bytes(argument)))
        WATCH.note(_number_as_bytes(result), origin)
        return result

    return checksum


def _index_of_data(arguments: Iterable[object]) -> int | None:
    """Return the index of the first argument that is neither a number nor a string."""
    for index, argument in enumerate(arguments):
        if not isinstance(argument, int | str):
            return index
    return None


def _number_as_bytes(checksum: int) -> bytes:
    """Return a checksum of 32 or 64 bits, which may be negative, as bytes."""
    mask = 0xFFFF_FFFF_FFFF_FFFF if checksum > 0xFFFF_FFFF else 0xFFFF_FFFF
    unsigned = checksum & mask
    return unsigned.to_bytes(8 if unsigned > 0xFFFF_FFFF else 4)


def _wrap_object(real: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function that returns a hash object of hashlib."""
    # The first argument of `hashlib.new` is the name of the algorithm.
    data_index = 1 if real is hashlib.new else 0

    @wraps(real)
    def make(*arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - any signature
        if not WATCH.is_on:
            return real(*arguments, **options)
        initial_data = list(arguments[data_index:])
        for keyword in ("data", "string"):
            if keyword in options:
                initial_data.append(options.pop(keyword))
        hash_object = _Hash(real(*arguments[:data_index], **options))
        for data in initial_data:
            hash_object.update(data)
        return hash_object

    return make


def install() -> None:
    """Wrap the checksum functions wherever modules of this process refer to them."""
    wrappers: dict[int, Any] = {}
    for name, continue_with in NUMERIC_CHECKSUMS.items():
        with suppress(Exception):  # not installed, or broken
            real = pkgutil.resolve_name(name)
            wrappers.setdefault(id(real), _Builtin(_wrap_number(real, continue_with), name))
    for name in ("new", *hashlib.algorithms_guaranteed):
        real = getattr(hashlib, name, None)
        if real is not None:
            wrappers[id(real)] = _Builtin(_wrap_object(real), f"hashlib.{name}")
    _replace_in_modules(wrappers)
    _wrap_hmac()


def _replace_in_modules(wrappers: dict[int, Any]) -> None:
    """Replace functions in all loaded modules. `wrappers` maps the `id` of each to its wrapper."""
    skipped = {__name__, "random", "_hashlib", "_sha2", "_md5"}
    for module_name, module in list(sys.modules.items()):
        if module_name in skipped:
            continue
        with suppress(Exception):  # sys.modules may hold any object
            for name, value in list(vars(module).items()):
                if id(value) in wrappers:
                    setattr(module, name, wrappers[id(value)])


def _wrap_hmac() -> None:
    """Make hmac use the wrapped functions of hashlib, not OpenSSL's, while a value is watched."""
    real_new = hmac.new
    real_digest = hmac.digest

    def watched(algorithm: Any) -> Any:  # noqa: ANN401 - a name or a function
        if WATCH.is_on and isinstance(algorithm, str):
            return getattr(hashlib, algorithm.lower().replace("-", ""), algorithm)
        return algorithm

    @wraps(real_new)
    def new(key: Any, msg: Any = None, digestmod: Any = "") -> hmac.HMAC:  # noqa: ANN401 - as in hmac
        return real_new(key, msg, watched(digestmod))

    @wraps(real_digest)
    def digest_at_once(key: Any, msg: Any, digest: Any) -> bytes:  # noqa: ANN401 - as in hmac
        if not WATCH.is_on:
            return real_digest(key, msg, digest)
        return new(key, msg, digest).digest()

    _replace_in_modules({id(real_new): new, id(real_digest): digest_at_once})
