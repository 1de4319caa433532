"""The names and encodings that the database wires give to values."""

from __future__ import annotations

import struct
from decimal import Decimal

import bson
import pytest
from talks import Heard, heard, sides
from test_mysql import IN, PREPARED, execute, text
from test_mysql import packet as mysql_packet
from test_postgres import READY, packet, row

from straybit.engine.capture.messages import is_setup
from straybit.testing import UnreadableError, check_wire
from straybit_faults.about import Value
from straybit_faults.wire import FieldClass
from straybit_faults.wires import find_wire
from straybit_faults.wires.bson import fields_in
from straybit_faults.wires.sql import abridge
from straybit_faults.wires.sql_names import name_parameters

NUMERIC = struct.pack(">hhHH2H", 2, 0, 0, 2, 19, 9900)
TEXT, BINARY = 0, 1


def values(message: Heard) -> list[Value]:
    """Return the values as the wire yields them, before any is decoded."""
    return list(find_wire(message.wire).about.values(message))


def contents(message: Heard) -> list[tuple[str, bytes]]:
    """Return the name and the bytes of each value."""
    return [(value.name, message.data[value.at :][: value.length]) for value in values(message)]


def encodings(message: Heard) -> list[str]:
    """Return the encodings of the fields that hold values."""
    fields = {field.name: field for field in message.fields}
    return [fields[value.field].encoding for value in values(message)]


def query(sql: bytes) -> Heard:
    """Return a simple query of PostgreSQL."""
    return heard("postgres", b">" + packet(b"Q", sql + b"\0"))[0]


def oids(*types: int) -> bytes:
    """Return a list of types."""
    return struct.pack(f">H{len(types)}I", len(types), *types)


def parse(sql: bytes, *types: int, name: bytes = b"s") -> bytes:
    """Return a request to prepare a statement."""
    return b">" + packet(b"P", name + b"\0" + sql + b"\0", oids(*types))


def bind(*params: bytes | None, formats: tuple[int, ...] = (BINARY,), result: int = TEXT) -> bytes:
    """Return the requests that run the statement `s`."""
    bound = packet(b"B", b"\0s\0", len(formats), *formats, row(*params)[5:], 1, result)
    return b">" + bound + packet(b"E", b"\0", bytes(4))


def described(*types: int, format_: int = TEXT) -> bytes:
    """Return a `row_description`."""
    columns = [struct.pack(">3s6xI6xH", b"c%d" % at, oid, format_) for at, oid in enumerate(types)]
    return packet(b"T", len(types), *columns)


def of_kind(kind: str, *talk: bytes) -> list[Heard]:
    """Return PostgreSQL's messages of one kind."""
    return [message for message in heard("postgres", *talk) if message.kind == kind]


@pytest.mark.parametrize(
    ("oid", "content", "encoding"),
    [
        (21, bytes(2), "int-be"),
        (23, bytes(4), "int-be"),
        (20, bytes(8), "int-be"),
        (700, bytes(4), "float-be"),
        (701, bytes(8), "float-be"),
        (1700, NUMERIC, "pg-numeric"),
        (1082, bytes(4), "pg-date"),
        (1114, bytes(8), "pg-timestamp"),
        (1184, bytes(8), "pg-timestamp"),
        (2950, bytes(16), "uuid"),
        (25, b"1999", ""),
        (23, bytes(3), ""),
    ],
)
def test_binary_values_have_the_encoding_of_their_type(
    oid: int, content: bytes, encoding: str
) -> None:
    """The server describes a statement once, and it runs many times, as with asyncpg."""
    description = b"<" + packet(b"1") + packet(b"t", oids(oid)) + described(oid)
    run = bind(content, result=BINARY), b"<" + packet(b"2") + row(content) + packet(b"C", b"\0")
    talk = parse(b"SELECT $1"), b">" + packet(b"D", b"Ss\0"), description, *run, *run
    found = of_kind("bind", *talk) + of_kind("data_row", *talk)
    assert [encodings(message) for message in found] == [[encoding]] * 4
    assert [values(message)[0].encoding for message in found] == [encoding] * 4


def test_each_parameter_has_its_own_format() -> None:
    """The client may send the types itself, and only some values in binary, as psycopg does."""
    talk = (
        parse(b"INSERT INTO item (a, b, price) VALUES ($1, $2, $3)", 23, 23, 701),
        bind(b"1999", None, bytes(8), formats=(TEXT, BINARY, BINARY)),
    )
    (bound,) = of_kind("bind", *talk)
    assert encodings(bound) == ["", "", "float-be"]
    last = values(bound)[-1]
    assert (last.name, last.former, last.field) == ("price", "param3", "param3")
    check_wire(find_wire("postgres"), *sides(*talk))


def test_pipelined_runs_keep_their_formats() -> None:
    """JDBC changes to binary results after some runs, without a new description."""
    description = b"<" + packet(b"1") + described(23)
    answer = b"<" + packet(b"2") + row(b"1999") + packet(b"C", b"\0")
    prepare = parse(b"SELECT 1"), b">" + packet(b"D", b"Ss\0"), description
    rows = of_kind("data_row", *prepare, bind(), bind(result=BINARY), answer, answer)
    assert [encodings(message) for message in rows] == [[""], ["int-be"]]


def test_a_statement_that_is_prepared_again_keeps_its_types() -> None:
    """Without its cache, asyncpg has only the first of two equal statements described."""
    prepare = parse(b"SELECT $1")
    description = b"<" + packet(b"1") + packet(b"t", oids(23)) + described(23)
    run = bind(bytes(4), result=BINARY), b"<" + packet(b"1") + packet(b"2") + row(bytes(4))
    talk = prepare, b">" + packet(b"D", b"Ss\0"), description, prepare, *run
    assert encodings(of_kind("bind", *talk)[0]) == ["int-be"]
    (value,) = values(of_kind("data_row", *talk)[0])
    assert (value.name, value.field, value.encoding) == ("c0", "column1", "int-be")


def test_a_binary_cursor_has_the_format_of_its_description() -> None:
    """A simple query has no `bind`."""
    answer = b"<" + described(20, format_=BINARY) + row(bytes(8)) + READY
    (found,) = of_kind("data_row", b">" + packet(b"Q", b"FETCH c\0"), answer)
    assert encodings(found) == ["int-be"]


def test_jsonb_begins_after_its_version() -> None:
    """Only the binary format has a version byte."""
    talk = parse(b"SELECT $1", 3802), bind(b"\1[7]"), bind(b"[7]", formats=())
    assert [contents(bound) for bound in of_kind("bind", *talk)] == [[("param1", b"[7]")]] * 2


def test_a_cast_tells_a_type_that_was_not_sent() -> None:
    """A type that was sent takes precedence, and an array is not its element."""
    prepare = parse(b"SELECT $1::float8, $2::FLOAT8, $3::float8[]", 20)
    (bound,) = of_kind("bind", prepare, bind(bytes(8), bytes(8), bytes(8)))
    assert encodings(bound) == ["int-be", "float-be", ""]


def test_a_numeric_without_a_type_is_known_by_its_layout() -> None:
    """Other bytes of the same size are not mistaken for one."""
    (bound,) = of_kind("bind", parse(b"SELECT $1, $2, $3"), bind(NUMERIC, bytes(12), b"a" * 12))
    assert [value.encoding for value in values(bound)] == ["pg-numeric", "", ""]


@pytest.mark.parametrize(
    ("sql", "names"),
    [
        ('INSERT INTO s.t ("a", value) VALUES ($1, $2), ($3, $4)', "a value a value"),
        ("INSERT INTO t (a, b) VALUES ($1::NUMERIC(10, 2), CAST($2 AS int))", "a b"),
        ("INSERT INTO t (a, b, c) VALUES (f($1, 'x,'), DEFAULT, ARRAY[$2, $3])", "a c c"),
        ("INSERT INTO t (a) VALUES ($1) ON CONFLICT (k) DO UPDATE SET b = $2", "a b"),
        ("INSERT INTO t (a, b) SELECT $1, $2 FROM u WHERE c = $3", "a b c"),
        ("INSERT INTO t (a, b) SELECT * FROM UNNEST(($1)::int[], ($2)::text[])", "a b"),
        ("INSERT INTO t (a, b) SELECT p0, p1 FROM (VALUES ($1, $2, $3)) AS v(p0, p1, n)", "a b -"),
        ("INSERT INTO t VALUES ($1, $2)", "- -"),
        ("INSERT INTO t (SELECT a, $1 FROM u)", "-"),
        ("UPDATE t SET a = a - $2, b = $1 WHERE t.c >= $3", "b a c"),
        ("UPDATE t SET a = CASE WHEN (id = $1) THEN $2 ELSE $3 END, b = $4", "id a a b"),
        ("SELECT $1 FROM t WHERE a NOT IN ($2, $3) AND b = ANY($4) OR $5", "- a a b -"),
        ("SELECT 1 WHERE a BETWEEN $1 AND $2 AND $3", "a a -"),
        ("SELECT 1 WHERE upper(a::text) LIKE upper($1) AND (b, c) = ($2, $3)", "a - -"),
        ("SELECT 1 WHERE a = (SELECT $1) LIMIT $2 OFFSET $3", "- LIMIT OFFSET"),
        ("SELECT 1 FROM t OFFSET $1 ROWS FETCH FIRST $2 ROWS ONLY", "OFFSET LIMIT"),
        ("SELECT set_config('role', $1, true), pg_notify($2, $3)", "set_config channel payload"),
        ("SELECT 'a = $1', $$ b = $1 $$ /* c = $1 */ WHERE d = $1", "d"),
    ],
)
def test_parameters_are_named_after_their_columns(sql: str, names: str) -> None:
    """A parameter has no name, shown as `-`, unless the statement tells."""
    found = name_parameters(sql.encode(), standard=True)
    numbers = range(1, len(names.split()) + 1)
    assert [found.get(f"param{number}", "-") for number in numbers] == names.split()


def test_question_marks_are_counted() -> None:
    """Those in quotes are not, and MySQL's LIMIT may begin with the offset."""
    sql = b"SELECT '?', \"?\", `?` FROM t # ?\n WHERE `a` = ? LIMIT ?, ?"
    assert list(name_parameters(sql, standard=False).values()) == ["a", "OFFSET", "LIMIT"]


def test_a_parameter_of_mysql_keeps_its_field_and_former_name() -> None:
    """Stored flip ids and baselines still find it."""
    prepare = b">" + mysql_packet(0, b"\x16INSERT INTO item (`price`) VALUES (?)")
    (value,) = values(heard("mysql", *IN, prepare, PREPARED, execute())[-1])
    assert (value.name, value.former, value.field) == ("price", "param1", "param1")


def test_literals_keep_their_former_names() -> None:
    """A literal that has the same name as before has no former one."""
    insert = query(b"INSERT INTO t (name, price) VALUES ('a', -1.5), ('b', 2)")
    named = [("name", "literal1"), ("price", "literal2")]
    assert [(value.name, value.former) for value in values(insert)] == named * 2
    select = query(b"SELECT 1 FROM t WHERE id = 7 LIMIT 21")
    named = [("literal1", ""), ("id", ""), ("LIMIT", "literal3")]
    assert [(value.name, value.former) for value in values(select)] == named


def test_notifications_are_data() -> None:
    """The payload is a value on its way to the server, and to the listener."""
    assert contents(query(b"notify orders, '19.99'")) == [("payload", b"19.99")]
    expected = [("channel", b"orders"), ("payload", b"19.99")]
    called = query(b"SELECT * FROM pg_notify('orders', '19.99')")
    assert (contents(called), is_setup(called)) == (expected, False)
    (received,) = heard("postgres", b"<" + packet(b"A", bytes(4), b"orders\0", b"19.99\0"))
    assert contents(received) == expected


def test_several_statements_in_one_query() -> None:
    """Those with data yield their literals."""
    found = query(b"BEGIN; SET x = 1; INSERT INTO t (a) VALUES (';'); UPDATE u SET b = 2; COMMIT")
    assert not is_setup(found)
    assert contents(found) == [("a", b";"), ("b", b"2")]


@pytest.mark.parametrize(
    "sql",
    [
        b"CREATE FUNCTION f() AS $b$ BEGIN NULL; UPDATE t SET a = 1; END $b$",
        b"CREATE FUNCTION f() BEGIN ATOMIC SELECT 1; UPDATE t SET a = 1; END",
    ],
)
def test_the_statements_of_a_stored_program_are_no_data(sql: bytes) -> None:
    """Their semicolons do not end the definition."""
    assert values(query(sql)) == []


def test_a_single_statement_keeps_its_identity() -> None:
    """Stored flip ids contain identities."""
    assert [abridge(sql) for sql in (b"BEGIN;", b"SET a = 1;")] == ["BEGIN;", "SET ..."]


@pytest.mark.timeout(10)
@pytest.mark.parametrize("piece", [b"(", b"$a", b"/*", b";", b" ", b"CASE ", b"LIMIT ", b'"', b"1"])
def test_naming_takes_linear_time(piece: bytes) -> None:
    """No repeated token makes the search slow."""
    found = query(b"UPDATE t SET id = 7, " + piece * 50_000)
    assert contents(found)[0] == ("id", b"7")


@pytest.mark.parametrize(
    "attributes",
    [
        b"\0\1",
        b"\1\1\0\1\xfe\0" + text(b"traceparent") + text(b"00-ab-01"),
        b"\2\1\2\1\x08\0" + text(b"n") + b"\6\0" + text(b"null") + bytes(8),
        b"\1\1\1\1\6\0" + text(b"null"),
    ],
    ids=["none", "text", "number and null", "null"],
)
def test_query_attributes_are_skipped(attributes: bytes) -> None:
    """They change neither the identity nor the values."""
    sent = mysql_packet(0, b"\3" + attributes + b"INSERT INTO t (price) VALUES (19.99)")
    (found,) = heard("mysql", b">" + sent)
    assert (found.identity, contents(found)) == ("INSERT INTO t", [("price", b"19.99")])
    check_wire(find_wire("mysql"), sent)


def test_query_attributes_that_do_not_end_are_unreadable() -> None:
    """The wire does not guess where the statement begins."""
    with pytest.raises(UnreadableError, match="query attributes"):
        heard("mysql", b">" + mysql_packet(0, b"\3\1\1\0\1\xfe\0\1a\x70short"))


def mongodb(opcode: int, body: bytes) -> Heard:
    """Return a request of MongoDB."""
    return heard("mongodb", b">" + struct.pack("<4I", 16 + len(body), 1, 0, opcode) + body)[0]


def test_documents_of_a_bulk_write_are_data() -> None:
    """A decimal has its encoding, and the numbers of namespaces are not data."""
    insert = {"insert": 0, "document": {"price": bson.Decimal128(Decimal("19.99"))}}
    update = {"update": 0, "filter": {"n": "a"}, "updateMods": {"$set": {"n": "b"}}, "multi": False}
    ops = b"ops\0" + bson.encode(insert) + bson.encode(update)
    command = bson.encode({"bulkWrite": 1, "$db": "admin"})
    found = mongodb(2013, bytes(5) + command + b"\1" + struct.pack("<I", 4 + len(ops)) + ops)
    assert [(value.name, value.encoding) for value in values(found)] == [
        ("price", "decimal128"),
        ("filter.n", ""),
        ("updateMods.$set.n", ""),
    ]


def test_a_compressed_message_of_mongodb_is_unread() -> None:
    """The reason names the setting."""
    (value,) = values(mongodb(2012, bytes(20)))
    assert value.encoding == "unread: MongoDB's compression; connect without compressors="


@pytest.mark.timeout(5)
def test_a_document_ends_with_the_one_around_it() -> None:
    """Documents that claim to extend further are not read again and again."""
    overlapping = b"\3a\0" + struct.pack("<I", 11) + b"\3b\0" + struct.pack("<I", 1 << 20)
    data = struct.pack("<I", 1 << 20) + overlapping * 200
    assert list(fields_in(data, 0, lambda _: FieldClass.PAYLOAD)) == []


def resp(item: bytes | list | None) -> bytes:
    """Return a text or nested lists in RESP2."""
    if item is None:
        return b"*-1\r\n"
    if isinstance(item, bytes):
        return b"$%d\r\n%s\r\n" % (len(item), item)
    return b"*%d\r\n" % len(item) + b"".join(map(resp, item))


@pytest.mark.parametrize("options", [b"", b"NOMKSTREAM MAXLEN ~ 100 LIMIT 5", b"minid 7"])
def test_the_values_of_a_new_entry_are_named_by_its_fields(options: bytes) -> None:
    """A value is data even if it looks like an option."""
    command = b"XADD orders %s * amount 19.99 side LEFT" % options
    added, reply = heard("resp", b">" + resp(command.split()), b"<" + resp(b"17-0"))
    assert contents(added)[-4:] == [
        ("field_name", b"amount"),
        ("amount", b"19.99"),
        ("field_name", b"side"),
        ("side", b"LEFT"),
    ]
    assert [(value.name, value.former) for value in values(reply)] == [("entry_id", "value")]


ENTRIES = [[b"16-0", None], [b"17-0", [b"amount", b"19.99", b"id", b"1-1"]]]


@pytest.mark.parametrize(
    ("command", "reply"),
    [
        (b"XRANGE", resp(ENTRIES)),
        (b"XCLAIM", resp(ENTRIES)),
        (b"XAUTOCLAIM", resp([b"0-0", ENTRIES, []])),
        (b"XREAD", resp([[b"orders", ENTRIES]])),
        (b"XREADGROUP", b"%1\r\n" + resp(b"orders") + resp(ENTRIES)),
        (b"EXEC", resp([ENTRIES])),
    ],
)
def test_entries_in_a_reply_are_named_by_their_fields(command: bytes, reply: bytes) -> None:
    """The generated id is a value of its own, also next to a field called `id`."""
    _, found = heard("resp", b">" + resp([command]), b"<" + reply)
    assert contents(found)[-5:] == [
        ("entry_id", b"17-0"),
        ("field_name", b"amount"),
        ("amount", b"19.99"),
        ("field_name", b"id"),
        ("id", b"1-1"),
    ]
    assert values(found)[-3].former == "item"
