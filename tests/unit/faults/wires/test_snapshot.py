"""Where a snapshot of Redis or Valkey has its data."""

from __future__ import annotations

from straybit_faults.wires.snapshot import data_at, values_at

ABOUT = b"REDIS0011\xfa\x05ctime\xc2\x63\xe0\x2c\x6b\xfa\x0aredis-bits\xc0\x40"
DATA = (
    b"\xfe\x00\xfb\x05\x01"  # database 0, the numbers of keys
    b"\x00\x07order:7\x0519.99"
    b"\xfc\x01\x02\x03\x04\x05\x06\x07\x08\x00\x04sold\xc1\x39\x30"  # expires, and has a number
    b"\x04\x04cart\x01\x04item\x05table"  # a hash with one field
    b"\x05\x04rank\x01\x03ann" + bytes(8) + b"\x12\x01q\x01\x02\x03a,b"  # a sorted set, a list
)


def values(snapshot):
    """The keys and values in it."""
    return [(name, snapshot[start:stop]) for name, start, stop in values_at(snapshot, 0)]


def test_keys_and_values_are_data():
    """Keys and values are data, but the server's metadata,
    which differs in each snapshot, is not.
    """
    found = values(ABOUT + DATA + b"\xff" + bytes(8))
    assert [text for name, text in found if name == "key"] == [
        b"order:7",
        b"sold",
        b"cart",
        b"rank",
        b"q",
    ]
    assert [text for name, text in found if name == "value"] == [
        *(b"19.99", b"\x39\x30", b"item", b"table", b"ann", bytes(8), b"a,b"),
    ]
    assert (ABOUT + DATA)[data_at(ABOUT + DATA) :] == DATA


def test_a_set_without_elements_is_skipped():
    """Its number of elements is not taken for the type of the next key."""
    found = values(ABOUT + b"\x02\x04none\x00" + b"\x00\x05price\x0519.99\xff")
    assert found == [("key", b"none"), ("key", b"price"), ("value", b"19.99")]


def test_what_is_unknown_ends_the_list():
    """Reading stops at a type from a later version, or where the snapshot is truncated."""
    assert values(ABOUT + b"\x00\x01a\x01b\x63\x01c") == [
        ("key", b"a"),
        ("value", b"b"),
        ("key", b"c"),
    ]
    assert values(ABOUT + b"\x00\x01a\x01b\x00\x05c") == [("key", b"a"), ("value", b"b")]
    assert values(b"19.99") == []
    assert data_at(b"19.99") == 0


def test_snapshots_of_valkey_9_and_of_a_cluster():
    """Valkey 9 begins with its own name,
    and a node of a Redis cluster describes each slot before its keys.
    """
    pair = b"\x00\x01a\x01b"
    assert data_at(b"VALKEY080" + ABOUT[9:] + DATA) == len(ABOUT)
    assert values(ABOUT + b"\xf4\x7c\x87\x01\x00" + pair + b"\xff") == [
        ("key", b"a"),
        ("value", b"b"),
    ]
