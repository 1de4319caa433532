"""Checksum functions that see damage:
where they find it, what they compute if they believe it, and what that costs.
"""

import hashlib
import tracemalloc
import zlib
from contextlib import contextmanager

import google_crc32c
import pytest

from straybit.apps.scan.tracing import digests
from straybit.apps.scan.tracing.digests import WATCH, damage_in, find_damage

MESSAGE = b'{"id": 4021, "price": 19.99, "note": "ring twice"}'
AT = MESSAGE.index(b"9.99")
LARGE = 12_000_000

NUMERIC_CHECKSUMS = [
    ("zlib.crc32", zlib.crc32, ()),
    ("zlib.adler32", zlib.adler32, ()),
    ("google_crc32c.value", google_crc32c.value, ()),
    ("google_crc32c.extend", google_crc32c.extend, (7,)),
    ("mmh3.hash", zlib.crc32, ()),
]


def damaged(data, at):
    """The same data with one flipped bit."""
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


@contextmanager
def believing(data, at):
    """While this lasts, checksum functions believe that damage."""
    WATCH.begin(damage_in(data, at, 0), ignores_flip=True)
    try:
        yield
    finally:
        WATCH.begin(None)
        WATCH.is_on = False


@pytest.mark.parametrize(
    ("data", "place"),
    [
        (MESSAGE, AT),
        (b"price=19.99;", 7),
        (b"19.99", 1),
        (b"119.99", -1),
        (b"19.98", -1),
        (b"order 4021", -1),
        (b"9", 0),
        (b"", -1),
        (b"19.99 " * 5000 + MESSAGE, 30_000 + AT),
        (b"x" * digests.CHUNK_BYTES + MESSAGE, digests.CHUNK_BYTES + AT),
        (b"x" * (digests.CHUNK_BYTES - AT - 1) + MESSAGE, digests.CHUNK_BYTES - 1),
    ],
)
def test_a_byte_is_found_by_its_surroundings(data, place):
    """A whole word is enough, and the longest equal part counts, however large the rest is."""
    assert find_damage(memoryview(data), MESSAGE, AT) == place


@pytest.mark.parametrize("at", [100, 1000])
def test_data_that_repeats_itself_is_searched_quickly(at, monkeypatch):
    """Repetitive data is searched with few comparisons,
    so hashing a large file does not seem to hang.
    """
    compared = []
    compare = digests._equal_span
    monkeypatch.setattr(
        digests, "_equal_span", lambda *places: compared.append(places) or compare(*places)
    )
    body = b"0123456789abcdef" * 100_000
    damage = damage_in(b"HTTP/1.1 200 OK\r\n" + b"a: b\r\n" * 13 + b"\r\n" + body, at, 0)
    find_damage(memoryview(body), damage.after, damage.at)
    find_damage(memoryview(body), damage.before, damage.at)
    assert len(compared) <= 8 * digests.MAX_MATCHES


@pytest.mark.parametrize(("name", "real", "before"), NUMERIC_CHECKSUMS)
def test_a_function_that_believes_the_damage_returns_the_old_checksum(name, real, before):
    """This is true even if the data is longer than what is searched at a time,
    and if it needs all data at once.
    """
    compute = digests._wrap_number(real, digests.NUMERIC_CHECKSUMS[name])
    body = MESSAGE * (digests.CHUNK_BYTES // len(MESSAGE)) + b'{"price": 4.50}' + MESSAGE
    changed = damaged(body, at := body.index(b"4.50"))
    with believing(body, at):
        assert compute(*before, changed) == real(*before, body)
        assert WATCH.digests().of_damage
    assert compute(*before, changed) == real(*before, changed) != real(*before, body)


@pytest.mark.parametrize("wrapped", ["md5", "crc32"])
def test_a_large_body_is_not_copied(wrapped):
    """A large body is not copied while the damage is searched for or undone."""
    md5 = digests._wrap_object(hashlib.md5)
    crc32 = digests._wrap_number(zlib.crc32, digests.NUMERIC_CHECKSUMS["zlib.crc32"])
    body = bytes(LARGE // 2) + MESSAGE + bytes(LARGE // 2)
    at = LARGE // 2 + AT
    wanted = {"md5": hashlib.md5(body).digest(), "crc32": zlib.crc32(body)}[wrapped]
    changed = damaged(body, at)
    tracemalloc.start()
    try:
        with believing(body, at):
            assert (md5(changed).digest() if wrapped == "md5" else crc32(changed)) == wanted
        assert tracemalloc.get_traced_memory()[1] < LARGE / 3
    finally:
        tracemalloc.stop()
