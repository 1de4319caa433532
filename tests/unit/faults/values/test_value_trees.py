"""Values inside other values: they are found, flipped by one bit, and read within limits."""

import base64
import gzip
import json
import os
import pickle
import random
import struct
import time
import tracemalloc
import zlib
from decimal import Decimal

import brotli
import msgpack
import pytest
from nestings import REFUSALS, body, nest
from seeds import with_seeds

from straybit_faults.values import describe_flip, leaf_at, plausible_bits, ranked_flips, values_in
from straybit_faults.values.places import find_equal
from straybit_faults.values.scalars import SCALARS

EXAMPLES = int(os.environ.get("STRAYBIT_EXAMPLES", "150"))


def leaves(message):
    return list(values_in("http1", message))


def flipped(data, bit):
    changed = bytearray(data)
    changed[bit // 8] ^= 1 << bit % 8
    return bytes(changed)


def test_the_receiver_decodes_what_the_flip_says():
    """In random nestings, the price is found, and its own libraries decode the flipped one."""
    for seed in range(EXAMPLES):
        rng = random.Random(seed)
        price = Decimal(rng.randrange(101, 100_000)).scaleb(-2)
        data, names, codecs = nest(rng, price)
        message = body(data)
        matches = find_equal(data, leaves(message), str(price))
        assert len(matches) == 1, (seed, names)
        flips = ranked_flips(message, matches[0].leaf)
        assert flips, (seed, names)
        for flip in (flips[0], flips[-1]):
            received = flipped(data, flip.bit)
            try:
                for codec in reversed(codecs):
                    received = codec.unpack(received)
            except REFUSALS:
                assert flip.refused_by, (seed, names, flip)
            else:
                assert not flip.refused_by, (seed, names, flip)
                assert Decimal(str(received)) == Decimal(flip.became) != price, (seed, names)


@with_seeds(quick=30, total=EXAMPLES)
def test_damaged_data_never_makes_the_reader_fail(seeds):
    """Random changes to valid nestings are read, and flipped, without an exception."""
    for seed in seeds:
        rng = random.Random(seed)
        data = bytearray(nest(rng, Decimal("19.99"))[0])
        for _ in range(rng.randrange(1, 4)):
            at = rng.randrange(len(data))
            data[at : at + rng.randrange(3)] = rng.randbytes(rng.randrange(1, 3))
        encoding = rng.choice(["", "", "", "br", "deflate", "protobuf", "mask", *SCALARS])
        message = body(bytes(data), encoding, b"mask")
        for leaf in leaves(message)[:1]:
            assert 0 <= leaf.at <= leaf.at + leaf.length <= len(data), seed
            assert all(flip.bit < 8 * len(data) for flip in ranked_flips(message, leaf)), seed


ORDER = b'{"item": "apples", "price": 19.99}'


def raw_deflate(data, window=b"", mode=zlib.Z_FINISH):
    compressor = zlib.compressobj(wbits=-15, zdict=window)
    return compressor.compress(data) + compressor.flush(mode)


def masked(data):
    return bytes(byte ^ b"mask"[at % 4] for at, byte in enumerate(data))


@pytest.mark.parametrize(
    ("data", "encoding", "context"),
    [
        (brotli.compress(ORDER), "br", b""),
        (zlib.compress(ORDER), "deflate", b""),
        (raw_deflate(ORDER), "deflate", b""),
        (masked(ORDER), "mask", b"mask"),
        (
            masked(raw_deflate(ORDER, b'{"item": "apples", ', zlib.Z_SYNC_FLUSH)[:-4]),
            "mask deflate-stream",
            b'mask{"item": "apples", ',
        ),
        (base64.encodebytes(b" " * 99 + ORDER), "", b""),
        (b"data:application/json;base64," + base64.b64encode(ORDER), "", b""),
    ],
)
def test_declared_encodings_and_variants_of_base64_are_read(data, encoding, context):
    """The flip changes the price, and `leaf_at` leads back to it."""
    message = body(data, encoding, context)
    _, price = leaves(message)
    assert (price.path, price.type, price.text, price.former) == (
        "body/price",
        "number",
        "19.99",
        "body",
    )
    bit = next(plausible_bits(message, price))
    changed = leaves(body(flipped(data, bit), encoding, context))[1]
    assert changed.text == describe_flip(message, price, bit).became != "19.99"
    assert leaf_at("http1", message, "body", bit) == price


@pytest.mark.parametrize(
    ("encoding", "data", "text", "largest"),
    [
        ("pg-numeric", struct.pack(">6h", 2, 0, 0, 2, 19, 9900), "19.99", "147.99"),
        ("pg-numeric", struct.pack(">5h", 1, -1, 0x4000, 2, 5000), "-0.50", "-0.09"),
        ("decimal128", (1999 | 6174 << 113).to_bytes(16, "little"), "19.99", "14.87"),
        ("float-be", struct.pack(">d", 19.99), "19.99", "27.99"),
        ("int-be", struct.pack(">i", 1999), "1999", "1487"),
        ("pg-timestamp", bytes(8), "2000-01-01 00:00:00", "2000-01-01 00:00:01.048576"),
        ("pg-date", struct.pack(">i", 31), "2000-02-01", "2000-01-31"),
    ],
)
def test_binary_values_are_shown_as_text(encoding, data, text, largest):
    """A flip leaves a valid value of the same type."""
    message = body(data, encoding)
    (leaf,) = leaves(message)
    assert (leaf.text, ranked_flips(message, leaf)[0].became) == (text, largest)


@pytest.mark.parametrize(
    ("value", "document", "found"),
    [
        ("19.90", {"a": 19.9, "b": "19,90", "c": "costs 19.9 EUR", "d": 119.9}, ["a", "b", "c"]),
        ("19.99", {"year": 1999}, ["year"]),
        ("19.99", {"year": 1999, "price": 19.99, "cents": 1999}, ["price", "cents"]),
        ("1999", {"price": 19.99, "id": "a1999"}, ["price"]),
        ("ok", {"a": "Cookie", "b": "it is ok.", "c": "okay"}, ["b"]),
        ("19.99", {"query": "mutation { pay(amount: 19.99) }"}, ["query"]),
    ],
)
def test_values_are_equal_however_they_are_written(value, document, found):
    """Whole values and whole words match. Cents match unless they may be something else."""
    message = body(json.dumps(document).encode())
    assert [match.leaf.name for match in find_equal(message.data, leaves(message), value)] == found


class Trap:
    """Loading its pickle would raise."""

    def __reduce__(self):
        return int, ("19.99",)


def test_a_pickle_is_never_loaded():
    """Its arguments are values, and the names of its classes are not."""
    found = leaves(body(pickle.dumps({"total": Trap()})))
    assert [(leaf.name, leaf.text) for leaf in found] == [("total", "19.99")]


def gigabyte_of_zeros():
    """A gzip file of 1 MB. After a full flush, deflate's blocks can be repeated."""
    block = raw_deflate(bytes(1 << 20), mode=zlib.Z_FULL_FLUSH)
    return gzip.compress(b"")[:10] + block * 1024


def nested(wrap, depth):
    data = ORDER
    for _ in range(depth):
        data = wrap(data)
    return data


HOSTILE = {
    "gzip bomb": lambda: (gigabyte_of_zeros(), ""),
    "bomb in a bomb": lambda: (gzip.compress(gigabyte_of_zeros()), ""),
    "zstd bomb": lambda: (b"\x28\xb5\x2f\xfd\x00\x38" + b"\x02\x00\x10\x00" * 8192, ""),
    "brotli bomb": lambda: (brotli.compress(bytes(1 << 27), quality=1), "br"),
    "many bombs": lambda: (msgpack.packb([zlib.compress(b"[" + b"1," * 99_999)] * 200), ""),
    "nested gzip": lambda: (nested(gzip.compress, 200), ""),
    "nested JSON": lambda: (b"[" * 60_000, ""),
    "nested msgpack": lambda: (b"\x91" * 60_000 + b"\1", ""),
    "nested pickle": lambda: (b"\x80\x04K\1" + b"\x85" * 60_000 + b".", ""),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_data_costs_little_and_counts_as_unread(name):
    """Processor time is measured, so a busy machine does not matter."""
    message = body(*HOSTILE[name]())
    began = time.process_time()
    found = leaves(message)
    assert time.process_time() - began < 1
    assert any(leaf.unread for leaf in found)
    tracemalloc.start()
    try:
        leaves(message)
        assert tracemalloc.get_traced_memory()[1] < 100_000_000
    finally:
        tracemalloc.stop()
