"""The wire `mongodb`, with messages as drivers and servers send them."""

from __future__ import annotations

import re
import struct

import pytest
from talks import heard, sides

from straybit.testing import check_wire
from straybit_faults.wire import FieldClass
from straybit_faults.wires import find_wire, recognise_wire


def document(**members: object) -> bytes:
    """BSON, with a type for each kind of value; bytes are an id."""
    body = b""
    for name, value in members.items():
        kind, data = {
            float: lambda one: (1, struct.pack("<d", one)),
            str: lambda one: (2, struct.pack("<i", len(one) + 1) + one.encode() + b"\0"),
            dict: lambda one: (3, document(**one)),
            list: lambda one: (4, document(**{str(place): each for place, each in enumerate(one)})),
            bytes: lambda one: (7, one),
            re.Pattern: lambda one: (11, one.pattern + b"\0i\0"),
            bool: lambda one: (8, bytes([one])),
            int: lambda one: (16, struct.pack("<i", one)),
        }[type(value)](value)
        body += bytes([kind]) + name.replace("_dollar_", "$").encode() + b"\0" + data
    return struct.pack("<i", len(body) + 5) + body + b"\0"


def message(number: int, to: int, body: bytes, *lists: bytes, flags: int = 0) -> bytes:
    """A command or a reply, with lists of documents behind it."""
    content = struct.pack("<i", flags) + b"\0" + body + b"".join(lists)
    return struct.pack("<iiii", 16 + len(content), number, to, 2013) + content


def several(name: str, *documents: bytes) -> bytes:
    """A list of documents."""
    content = name.encode() + b"\0" + b"".join(documents)
    return b"\1" + struct.pack("<i", 4 + len(content)) + content


ORDER = document(
    _id=b"k-\x0f\xe6\x1c\x1d{z\xe2g\xdbY", price=19.99, paid=True, lines=[{"name": "apple", "n": 3}]
)
INSERT = message(
    7,
    0,
    document(insert="orders", lsid={"id": b"x" * 12}, _dollar_db="shop"),
    several("documents", ORDER),
)


def reply(to: int, **members: object) -> bytes:
    """What the server answers."""
    return b"<" + message(90 + to, to, document(**members))


def test_documents_are_data() -> None:
    """Documents are data, but sessions and generated ids, which differ between runs, are not."""
    asked, answer = heard("mongodb", b">" + INSERT, reply(7, n=1, ok=1.0))
    assert asked.identity == answer.identity == "insert shop.orders"
    assert set(asked.values) == {"price", "paid", "lines.name", "lines.n"}
    assert {struct.unpack("<d", one)[0] for one in asked.flipped("price")} >= {23.99, 27.99, 18.99}
    assert asked.flipped("paid") == {b"\0"}
    assert set(answer.values) == {"count"}


def test_replies_name_their_request() -> None:
    """Replies get the identity of their request in any order,
    including getMore with its separate collection.
    """
    more = message(8, 0, document(getMore=5, collection="orders", _dollar_db="shop"))
    batch = {"firstBatch": [{"price": 19.99}], "id": 0}
    *_, second, first = heard(
        "mongodb", b">" + INSERT + more, reply(8, cursor=batch, ok=1.0), reply(7, n=1, ok=1.0)
    )
    assert (second.identity, first.identity) == ("getMore shop.orders", "insert shop.orders")
    assert set(second.values) == {"price"}


def test_streamed_replies_refer_to_the_previous_reply() -> None:
    """A driver watches its server with one question and many answers."""
    hello = b">" + message(3, 0, document(hello=1, _dollar_db="admin"))
    first = b"<" + message(50, 3, document(ok=1.0), flags=2)
    second = b"<" + message(51, 50, document(ok=1.0), flags=2)
    third = b"<" + message(52, 51, document(ok=1.0))
    assert {one.identity for one in heard("mongodb", hello, first, second, third)} == {
        "hello admin"
    }


@pytest.mark.parametrize(
    ("members", "code"),
    [
        ({"ok": 0.0, "code": 59}, "59"),
        ({"ok": 1.0, "writeErrors": [{"code": 11000}]}, "11000"),
        ({"ok": 1.0, "writeConcernError": {"code": 64}}, "64"),
        ({"ok": 1.0, "n": 1}, ""),
    ],
)
def test_errors(members: dict[str, object], code: str) -> None:
    """Errors are found, including those inside a reply that is `ok`."""
    assert heard("mongodb", b">" + INSERT, reply(7, **members))[-1].error == code


def test_a_checksum_at_the_end_is_no_document() -> None:
    """No driver sends one, but the server may answer with one."""
    body = struct.pack("<i", 1) + b"\0" + document(ok=1.0) + b"\1\0\0\0"
    sent = struct.pack("<iiii", 16 + len(body), 9, 7, 2013) + body
    assert heard("mongodb", b">" + INSERT, b"<" + sent)[-1].texts["ok"] == struct.pack("<d", 1)


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire`, and also reads the first query of older drivers."""
    content = bytes(4) + b"admin.$cmd\0" + bytes(8) + document(ismaster=1)
    question = struct.pack("<iiii", 16 + len(content), 1, 0, 2004) + content
    (one,) = heard("mongodb", b">" + question)
    assert one.identity == "ismaster"
    assert recognise_wire(question) == recognise_wire(INSERT) == "mongodb"
    check_wire(find_wire("mongodb"), *sides(b">" + question + INSERT, reply(7, n=1, ok=1.0)))


def test_values_behind_a_regular_expression() -> None:
    """A regular expression does not hide the members that follow it."""
    asked = message(
        7, 0, document(find="orders", filter={"name": re.compile(b"^app"), "price": 19.99})
    )
    assert set(heard("mongodb", b">" + asked)[0].values) == {"filter.price"}


def test_a_login_in_the_first_query_is_no_payload() -> None:
    """Random flips cannot hit the login that drivers send with their first query, or its answer."""
    login = document(ismaster=1, speculativeAuthenticate={"payload": "n,,n=bob,r=abc"})
    query, answer = bytes(4) + b"admin.$cmd\0" + bytes(8) + login, bytes(20) + login
    up, down = (
        struct.pack("<4i", 16 + len(query), 1, 0, 2004),
        struct.pack("<4i", 16 + len(answer), 2, 1, 1),
    )
    found = heard("mongodb", b">" + up + query, b"<" + down + answer)
    assert FieldClass.PAYLOAD not in {field.cls for one in found for field in one.fields}
