"""Which bytes of a message are data,
and which of their bits can flip without breaking the format.
"""

import gzip
import io
import json
import zlib

import msgspec
import pytest
from talks import heard

from straybit_faults.about import ProtocolInfo
from straybit_faults.values import LARGEST, about_wire, plausible_bits, values_in
from straybit_faults.wire import Direction, Field
from straybit_faults.wires import find_wire, wire_names


class Whole(msgspec.Struct, frozen=True):
    """One message, as its sender sent it."""

    kind: str
    identity: str
    direction: Direction
    data: bytes
    fields: tuple


def read(wire, *conversation):
    """The last message of a conversation.

    Each part of it is from the client (`>`) or from the server (`<`).
    """
    parsers = find_wire(wire).open()
    for text in conversation:
        direction, data = Direction.UP if text[:1] == b">" else Direction.DOWN, text[1:]
        while data:
            message = (parsers.up if direction is Direction.UP else parsers.down).read(data)
            size = message.size or len(data)
            whole = Whole(
                message.kind,
                message.identity or message.kind,
                direction,
                data[:size],
                message.fields,
            )
            data = data[size:]
    return whole


def values(wire, *conversation):
    """Names and contents of the values in the last message."""
    whole = read(wire, *conversation)
    return [
        (one.name, whole.data[one.at : one.at + one.length].decode())
        for one in values_in(wire, whole)
    ]


def command(*words):
    """A command for Redis."""
    return b">*%d\r\n" % len(words) + b"".join(
        b"$%d\r\n%s\r\n" % (len(word), word) for word in words
    )


def statement(sql):
    """A simple query for PostgreSQL."""
    return b">Q" + (len(sql) + 5).to_bytes(4, "big") + sql + b"\0"


STARTED = b">\0\0\0\x09\0\x03\0\0\0"


@pytest.mark.parametrize(
    ("conversation", "found"),
    [
        (
            [command(b"SET", b"order:7", b"19.99", b"EX", b"60")],
            {"key": "order:7", "arg2": "19.99", "arg4": "60"},
        ),
        (
            [command(b"SET", b"order:7", b'1f {"price": 19.99}')],
            {"key": "order:7", "value": "1f ", "price": "19.99"},
        ),
        (
            [command(b"HSET", b"order:7", b"price", b"19.99")],
            {"key": "order:7", "name": "price", "price": "19.99"},
        ),
        ([command(b"EVAL", b"return 7", b"1", b"order:7")], {"arg3": "order:7"}),
        ([command(b"CONFIG", b"GET", b"save")], {}),
        ([command(b"GET", b"order:7"), b"<$5\r\n19.99\r\n"], {"value": "19.99"}),
        (
            [command(b"HGETALL", b"a"), b"<*2\r\n$5\r\nprice\r\n$2\r\n19\r\n"],
            {"name": "price", "price": "19"},
        ),
        ([command(b"SET", b"order:7", b"1"), b"<+OK\r\n"], {}),
    ],
)
def test_arguments_and_replies_of_redis_are_data(conversation, found):
    """Redis arguments and replies are data;
    statuses, options and scripts are not, as a flip breaks the syntax.
    """
    assert dict(values("resp", *conversation)) == found


def test_bodies_and_queries_of_http_are_data():
    """HTTP bodies and queries are data, but headers and URL signatures are not."""
    post = (
        b">POST /orders?shop=berlin&X-Amz-Date=2026 HTTP/1.1\r\nContent-Length: 15\r\n\r\n"
        b'{"price":19.99}'
    )
    assert values("http1", post) == [("shop", "berlin"), ("price", "19.99")]


def test_a_text_with_an_ampersand_is_no_form():
    """The result is the same on every version of Python."""
    post = b">POST /notes HTTP/1.1\r\nContent-Length: 11\r\n\r\nx=salt&oil."
    assert values("http1", post) == [("body", "x=salt&oil.")]


@pytest.mark.parametrize(
    ("sql", "found"),
    [
        (
            b"INSERT INTO account VALUES ('ann', 19.99, $1)",
            {"literal1": "ann", "literal2": "19.99"},
        ),
        (b"UPDATE account SET balance = 1.00 WHERE name='ann'", {"balance": "1.00", "name": "ann"}),
        (b"INSERT INTO account VALUES (1,'ann'), (2,'bob')", {"literal1": "2", "literal2": "bob"}),
        (b"CREATE TABLE account (balance numeric(10, 2) DEFAULT 1.00)", {}),
    ],
)
def test_literals_of_a_statement_are_data(sql, found):
    """The literals of a statement are data, but keywords and column names are not."""
    assert dict(values("postgres", STARTED, statement(sql))) == found


def test_queries_about_the_catalogue_are_no_data():
    """Catalogue queries, which drivers send to learn about types, count as setup."""
    about = about_wire("postgres")
    asked, plain = (
        read("postgres", STARTED, statement(b"SELECT 1 FROM " + name))
        for name in (b"pg_type", b"account")
    )
    assert about.is_setup(asked)
    assert not about.is_setup(plain)


def test_restores_begin_with_settings():
    """The settings at the start of a restore are setup, but continuing a sequence is data."""
    about = about_wire("postgres")
    sent = [
        read("postgres", STARTED, statement(b"SELECT pg_catalog." + call))
        for call in (
            b"set_config('search_path', '', false)",
            b"setval('public.account_id_seq', 20, true)",
        )
    ]
    assert [about.is_setup(one) for one in sent] == [True, False]


def test_in_an_unknown_protocol_digits_and_text_are_data():
    """In an unknown protocol, digits and text are data,
    but short runs in binary data are ignored as chance.
    """
    assert values("turns", b">\x03\x00price\x009.99 7\x00ab\x00") == [
        ("text", "price"),
        ("numbers", "9.99"),
        ("numbers", "7"),
    ]


def body(data):
    """A message that is one body."""
    return Whole("data", "data", Direction.UP, data, (Field("body", 0, len(data)),))


DOCUMENT = {
    "id": 4021,
    "items": [{"name": 'Äpfel \u0007 "x"', "price": -19.99}, {"name": "b", "price": 10}],
    "paid": True,
}


@pytest.mark.parametrize(
    "text", [json.dumps(DOCUMENT), json.dumps(DOCUMENT, ensure_ascii=False, indent=1)]
)
def test_a_plausible_flip_leaves_the_form_of_json(text):
    """A plausible flip changes a JSON value, and keeps the members and types."""
    whole = body(text.encode())
    find = values_in("http1", whole)
    flips = [(one.name, bit) for one in find for bit in plausible_bits(whole, one)]
    assert {name for name, _ in flips} == {"id", "items.name", "items.price"}
    for _, bit in flips:
        data = bytearray(whole.data)
        data[bit // 8] ^= 1 << bit % 8
        changed = json.loads(data)
        assert changed != DOCUMENT
        assert str(changed["id"]).isdigit()
        assert len(str(changed["items"][0]["price"])) <= 6


def test_every_bit_of_binary_data_is_plausible():
    """Every bit of binary data is plausible, up to a limit that keeps large uploads cheap."""
    (value,) = values_in("http1", body(b"\0\xff" * LARGEST))
    assert list(plausible_bits(body(b"\0\xff" * LARGEST), value)) == list(range(8 * LARGEST))


def gzip_file(data):
    """What the program gzip writes: with a name, and a time."""
    with io.BytesIO() as file:
        with gzip.GzipFile("prices", "wb", fileobj=file) as packed:
            packed.write(data)
        return file.getvalue()


@pytest.mark.parametrize(
    ("pack", "unpack"),
    [
        (gzip.compress, gzip.decompress),
        (gzip_file, gzip.decompress),
        (zlib.compress, zlib.decompress),
    ],
)
def test_bits_of_compressed_data_that_nobody_reads_are_not_flipped(pack, unpack):
    """Bits that decompression ignores are not flipped, since such a flip has no effect."""
    packed = pack(b"19.99" * 20)
    (value,) = values_in("http1", body(packed))
    assert list(plausible_bits(body(packed), value))
    for bit in plausible_bits(body(packed), value):
        damaged = bytearray(packed)
        damaged[bit // 8] ^= 1 << bit % 8
        with pytest.raises((OSError, EOFError, zlib.error)):
            unpack(damaged)


def test_the_payload_is_data_by_default():
    """If a wire does not describe its values, its payload is data."""

    line = Whole("line", "line", Direction.UP, b"SET 19.99", (Field("value", 4, 5),))
    assert [one.name for one in ProtocolInfo().values(line)] == ["value"]


def test_every_reader_of_stored_state_exists():
    """A wire names it, and the harness imports it."""
    found = [about_wire(name).state for name in wire_names()]
    for where in filter(None, found):
        module, _, function = where.partition(":")
        assert callable(getattr(__import__(module, fromlist=[function]), function))
    assert len(list(filter(None, found))) >= 2


@pytest.mark.parametrize("text", ["YXBwbGU=", "<3 apples", '<item price="19.99"/>'])
def test_text_that_only_resembles_a_form_or_xml_is_one_value(text):
    """Text that only resembles a form or XML is one value.

    Otherwise it would silently never be flipped.
    """
    assert values("resp", command(b"SET", b"a", text.encode()))[1:] == [("value", text)]


@pytest.mark.parametrize("text", ["яблоки", "苹果"])
def test_letters_of_any_script_have_plausible_flips(text):
    """Plausible flips of letters in any script produce letters in valid UTF-8."""
    (message,) = heard("resp", command(b"SET", b"a", text.encode()))
    assert {one.decode().isalpha() for one in message.flipped("value")} == {True}


@pytest.mark.parametrize("wire", ["nats", "memcached", "mysql", "postgres"])
def test_a_wire_that_can_switch_to_tls_says_what_is_encrypted(wire):
    """A wire that can switch to TLS marks encrypted messages,
    on which the advice to avoid TLS depends.
    """
    assert "application_data" in about_wire(wire).opaque


@pytest.mark.parametrize("text", ["19,99\N{NO-BREAK SPACE}€", "ok 👩\N{ZERO WIDTH JOINER}💻 ok"])
def test_text_with_invisible_characters_stays_text(text):
    """A no-break space or a joiner does not make text binary, so its flips keep JSON valid."""
    (message,) = heard(
        "resp", command(b"SET", b"a", json.dumps({"note": text}, ensure_ascii=False).encode())
    )
    assert {len(json.loads(b'"%s"' % one)) for one in message.flipped("note")} == {len(text)}
