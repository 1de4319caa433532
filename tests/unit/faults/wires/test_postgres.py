"""PostgreSQL's protocol: which message belongs to which statement, and what is called what."""

from __future__ import annotations

from collections.abc import Iterable

import pytest
from talks import heard

from straybit.engine.capture.messages import is_setup
from straybit.testing import Connection, check_wire
from straybit_faults.proxy.reader import UnreadableError
from straybit_faults.wire import FieldClass, Message, Part
from straybit_faults.wires.pg_session import MAX_STATEMENTS
from straybit_faults.wires.postgres import WIRE
from straybit_faults.wires.sql import abridge

STARTUP = b"\0\0\0\x12\0\3\0\0user\0ann\0\0"
READY = b"Z\0\0\0\5I"


def packet(type_: bytes, *values: bytes | int) -> bytes:
    """A message: texts as they are, numbers in two bytes."""
    body = b"".join(
        value if isinstance(value, bytes) else value.to_bytes(2, "big") for value in values
    )
    return type_ + (4 + len(body)).to_bytes(4, "big") + body


def columns(*names: bytes) -> bytes:
    """The description of a result."""
    return packet(b"T", len(names), *(name + b"\0" + bytes(18) for name in names))


def row(*values: bytes | None) -> bytes:
    """One row, with None for NULL."""
    sized = (
        b"\xff" * 4 if value is None else len(value).to_bytes(4, "big") + value for value in values
    )
    return packet(b"D", len(values), *sized)


def said(events: Iterable[Message | Part]) -> list[tuple[str, str | None]]:
    """Kind and identity of each message."""
    return [(event.kind, event.identity) for event in events if isinstance(event, Message)]


def test_a_simple_query_names_all_that_answers_it() -> None:
    """Replies are named after their query;
    columns by name, or by number if it is repeated or unfit for an id.
    """
    connection = Connection(WIRE)
    assert said(
        connection.up.feed(STARTUP + packet(b"Q", b"select * from account where id = 7\0"))
    ) == [
        ("startup", "STARTUP"),
        ("query", "SELECT ... FROM account"),
    ]
    connection.down.feed(packet(b"R", bytes(4)) + READY)
    answer = (
        columns(b"id", b"balance", b"id", b"?column?")
        + row(b"7", b"19.99", None, b"")
        + packet(b"C", b"SELECT 1\0")
    )
    events = connection.down.feed(answer + READY)
    assert {identity for _, identity in said(events)} == {"SELECT ... FROM account"}
    found = events[1]
    assert isinstance(found, Message)
    names = ["column.id", "column.balance", "column3", "column4"]
    assert [field.name for field in found.fields[3:]] == [
        name for one in names for name in (f"{one}.length", one)
    ]
    assert [field.length for field in found.fields[4::2]] == [1, 5, 0, 0]


def test_a_prepared_statement_keeps_its_identity_and_columns() -> None:
    """It is described once, and executed later under its name, as asyncpg does."""
    connection = Connection(WIRE)
    connection.up.feed(STARTUP)
    assert said(connection.down.feed(packet(b"R", bytes(4)) + READY))[-1] == (
        "ready_for_query",
        "STARTUP",
    )
    connection.up.feed(packet(b"P", b"s1\0select balance from account where id = $1\0", 0))
    connection.up.feed(packet(b"D", b"Ss1\0") + packet(b"H"))
    connection.down.feed(packet(b"1") + packet(b"t", 1, bytes(4)) + columns(b"balance"))
    connection.up.feed(packet(b"P", b"s2\0insert into audit values (1)\0", 0) + packet(b"S"))
    connection.down.feed(packet(b"1") + READY)
    bind, *_ = connection.up.feed(
        packet(b"B", b"\0s1\0", 0, 1, b"\0\0\0\1", b"7", 0)
        + packet(b"E", b"\0", bytes(4))
        + packet(b"S")
    )
    assert isinstance(bind, Message)
    assert (bind.identity, bind.field("param1") is not None) == ("SELECT ... FROM account", True)
    _, found, *_ = connection.down.feed(
        packet(b"2") + row(b"5") + packet(b"C", b"SELECT 1\0") + READY
    )
    assert isinstance(found, Message)
    assert (found.identity, found.field("column.balance") is not None) == (
        "SELECT ... FROM account",
        True,
    )


def test_pipelined_statements_are_told_apart_also_behind_an_error() -> None:
    """The server answers in order, and skips what is left of a batch after an error."""
    connection = Connection(WIRE)

    def ask(table: bytes) -> bytes:
        head = packet(b"P", b"\0select a from " + table + b"\0", 0) + packet(b"B", b"\0\0", 0, 0, 0)
        return head + packet(b"D", b"P\0") + packet(b"E", b"\0", bytes(4))

    connection.up.feed(
        ask(b"one")
        + ask(b"two")
        + ask(b"three")
        + packet(b"S")
        + packet(b"Q", b"delete from four\0")
    )
    done = packet(b"1") + packet(b"2") + columns(b"a") + row(b"1") + packet(b"C", b"SELECT 1\0")
    events = connection.down.feed(
        done + packet(b"E", b"SERROR\0Mno\0\0") + READY + packet(b"C", b"DELETE 1\0") + READY
    )
    first, second, last = "SELECT ... FROM one", "SELECT ... FROM two", "DELETE FROM four"
    assert [identity for _, identity in said(events)] == [first] * 5 + [second] * 2 + [last] * 2


def test_encryption_is_asked_for_and_refused_or_begun() -> None:
    """One byte answers; after an `S` both sides speak TLS."""
    request, hello = b"\0\0\0\x08\x04\xd2\x16\x2f", b"\x16\3\1\0\5hello"
    refused = Connection(WIRE)
    assert said(refused.up.feed(request)) == [("ssl_request", None)]
    assert said(refused.down.feed(b"N")) == [("encryption_refused", None)]
    assert said(refused.up.feed(STARTUP)) == [("startup", "STARTUP")]
    assert said(refused.down.feed(packet(b"S", b"a\0b\0") + packet(b"N", b"\0"))) == [
        ("parameter_status", "STARTUP"),
        ("notice_response", "STARTUP"),
    ]
    begun = Connection(WIRE)
    begun.up.feed(request)
    assert said(begun.down.feed(b"S")) == [("encryption_accepted", None)]
    assert said(begun.up.feed(hello)) == said(begun.down.feed(hello)) == [("handshake", None)]


def test_a_wire_that_joins_later_reads_from_the_next_message() -> None:
    """A wire that joins an open connection,
    as in a pool, reads on without guessing earlier statements.
    """
    connection = Connection(WIRE)
    assert said(
        connection.up.feed(packet(b"B", b"\0s1\0", 0, 0, 0) + packet(b"E", b"\0", bytes(4)))
    ) == [
        ("bind", None),
        ("execute", None),
    ]
    (found,) = connection.down.feed(row(b"5"))
    assert isinstance(found, Message)
    assert found.field("column1") is not None


@pytest.mark.parametrize(
    "stream",
    [
        b"GET / HTTP/1.1\r\n",
        packet(b"?"),
        packet(b"B", b"\0\0", 0, 2, b"\0\0\0\1", b"7"),
        b"\0\0\0\x08\0\2\0\0",
    ],
)
def test_what_is_not_the_protocol_is_lost(stream: bytes) -> None:
    """Another protocol, an unknown type, a missing value and protocol version 2 are unreadable."""
    with pytest.raises(UnreadableError):
        Connection(WIRE).up.feed(stream)


def test_a_large_value_is_not_held_back() -> None:
    """Neither a large last column nor a long statement is held back."""
    connection = Connection(WIRE)
    start = packet(b"D", 1)[:5] + b"\0\1"
    start = (
        b"D" + (4 + 2 + 4 + 9_000_000).to_bytes(4, "big") + b"\0\1" + (9_000_000).to_bytes(4, "big")
    )
    assert said(connection.down.feed(start)) == [("data_row", None)]
    assert connection.down.known > len(start)
    query = b"Q" + (4 + 9_000_001).to_bytes(4, "big") + b"insert into blobs values ('" + b"x" * 5000
    assert said(connection.up.feed(query)) == [("query", "INSERT INTO blobs")]
    assert connection.up.known > len(query)


def test_statements_that_are_never_closed_are_forgotten() -> None:
    """If too many statements stay open, the oldest are forgotten first."""
    connection = Connection(WIRE)
    for number in range(2 * MAX_STATEMENTS + 1):
        connection.up.feed(packet(b"P", b"s%d\0select a from t%d\0" % (number, number), 0))
    events = connection.up.feed(packet(b"B", b"\0s0\0", 0, 0, 0) + packet(b"B", b"\0s9\0", 0, 0, 0))
    assert said(events) == [("bind", None), ("bind", "SELECT ... FROM t9")]


@pytest.mark.parametrize(
    ("sql", "name"),
    [
        (b"SELECT a, b FROM account WHERE c = 'x from y'", "SELECT ... FROM account"),
        (
            b'/* by hand */ select extract(year from t) -- from here\n from "Order" o',
            'SELECT ... FROM "Order"',
        ),
        (b"insert into public.account (id) select 1", "INSERT INTO public.account"),
        (b"update account set a = 1 from other", "UPDATE account"),
        (b"delete from only account", "DELETE FROM account"),
        (b"create table if not exists account (id int)", "CREATE TABLE account"),
        (b"with x as (select 1 from y) select * from x", "WITH ... FROM x"),
        (b"copy account from stdin", "COPY account"),
        (b"table account", "TABLE account"),
        (b"SELECT 1", "SELECT ..."),
        (b"begin", "BEGIN"),
        (b"set timezone to 'UTC'", "SET ..."),
        (b"", ""),
        (b"\xff(((", "\N{REPLACEMENT CHARACTER}((("),
    ],
)
def test_a_statement_without_its_details(sql: bytes, name: str) -> None:
    """A statement is abridged to its verb and table, whatever its values are."""
    assert abridge(sql) == name


def test_a_sync_between_copied_data_has_no_answer() -> None:
    """libpq sends one with the statement, before it knows that data will follow,
    and another after the data.
    """
    connection = Connection(WIRE)
    connection.up.feed(packet(b"P", b"\0copy t from stdin\0", 0) + packet(b"B", b"\0\0", 0, 0, 0))
    connection.up.feed(packet(b"E", b"\0", bytes(4)) + packet(b"S"))
    connection.down.feed(packet(b"1") + packet(b"2") + packet(b"G", b"\0", 0))
    assert said(connection.up.feed(packet(b"d", b"1\n") + packet(b"c") + packet(b"S")))[0] == (
        "copy_data",
        "COPY t",
    )
    connection.down.feed(packet(b"C", b"COPY 1\0") + READY)
    connection.up.feed(packet(b"Q", b"select a from account\0"))
    assert said(connection.down.feed(row(b"1"))) == [("data_row", "SELECT ... FROM account")]


def test_a_notification_belongs_to_no_statement() -> None:
    """The server may send it at any time."""
    connection = Connection(WIRE)
    connection.up.feed(packet(b"Q", b"select a from account\0"))
    assert said(connection.down.feed(packet(b"A", bytes(4), b"news\0", b"7\0"))) == [
        ("notification_response", None)
    ]


def test_gssapi_is_accepted_with_another_letter() -> None:
    """Then both sides send tokens and encrypted data, each with its length."""
    connection = Connection(WIRE)
    connection.up.feed(b"\0\0\0\x08\x04\xd2\x16\x30")
    assert said(connection.down.feed(b"G")) == [("encryption_accepted", None)]
    sealed = b"\0\0\0\5token"
    assert (
        said(connection.up.feed(sealed))
        == said(connection.down.feed(sealed))
        == [("application_data", None)]
    )


def wal(*content: bytes | int) -> bytes:
    """A piece of the log: where it begins and ends, and when it was sent."""
    return packet(b"d", b"w", bytes(23) + b"\7", *content)


def sized(*values: bytes) -> bytes:
    """A row as subscribers get it; `~` stands for a value that did not change and is not sent."""
    return len(values).to_bytes(2, "big") + b"".join(
        b"u" if value == b"~" else b"t" + len(value).to_bytes(4, "big") + value for value in values
    )


def fields(message: Message | Part) -> list[str]:
    """The names of the fields that a subscriber gets."""
    assert isinstance(message, Message)
    return [field.name for field in message.fields if not field.name.endswith(".length")][3:]


LOGICAL = packet(
    b"Q",
    b"START_REPLICATION SLOT \"s\" LOGICAL 0/0 (proto_version '2', publication_names '\"p\"')\0",
)
BOTH = packet(b"W", b"\0", 0)
RELATION = b"R", b"\0\0\0\7shop\0account\0d", 2, b"\1id\0" + bytes(8), b"\0balance\0" + bytes(8)
STREAMED = RELATION[0] + b"\0\0\0\1" + RELATION[1], *RELATION[2:]
STATUS = packet(b"d", b"r", bytes(33))


def test_changes_for_a_subscriber_have_the_names_of_their_table_and_columns() -> None:
    """The old row, or its key, is only there if the server sends it."""
    connection = Connection(WIRE)
    connection.up.feed(LOGICAL)
    connection.down.feed(BOTH)
    changes = [
        (b"B", bytes(20)),
        RELATION,
        (b"I\0\0\0\7N", sized(b"8", b"19.99")),
        (b"U\0\0\0\7K", sized(b"8"), b"N", sized(b"9", b"~")),
        (b"D\0\0\0\7O", sized(b"9", b"19.99")),
        (b"C", bytes(25)),
    ]
    events = connection.down.feed(b"".join(wal(*one) for one in changes))
    table = "shop.account"
    names = [
        "BEGIN",
        f"RELATION {table}",
        f"INSERT INTO {table}",
        f"UPDATE {table}",
        f"DELETE FROM {table}",
        "COMMIT",
    ]
    assert said(events) == [("copy_data", name) for name in names]
    where = ["what", "wal_start", "wal_end", "sent_at", "change"]
    assert fields(events[0]) == [*where, "final_lsn", "committed_at", "transaction"]
    assert fields(events[2]) == [*where, "relation", "column.id", "column.balance"]
    assert fields(events[3]) == [*where, "relation", "old.id", "column.id"]
    assert fields(events[4]) == [*where, "relation", "old.id", "old.balance"]
    assert said(connection.up.feed(STATUS)) == [("copy_data", "STATUS")]


def test_changes_that_are_sent_before_their_transaction_ends() -> None:
    """Each of them begins with the number of the transaction."""
    connection = Connection(WIRE)
    connection.up.feed(LOGICAL)
    insert = b"I\0\0\0\1\0\0\0\7N", sized(b"8", b"19.99")
    stream = wal(b"S\0\0\0\1\1") + wal(*STREAMED) + wal(*insert) + wal(b"E")
    _, *events = connection.down.feed(BOTH + stream + wal(b"I\0\0\0\7N", sized(b"8", b"19.99")))
    row = "INSERT INTO shop.account"
    names = ["STREAM START", "RELATION shop.account", row, "STREAM STOP", row]
    assert [name for _, name in said(events)] == names
    assert fields(events[2])[-2:] == fields(events[4])[-2:] == ["column.id", "column.balance"]


def test_a_replica_gets_the_log() -> None:
    """WAL is read in pieces with their positions,
    and so is the output of plugins other than pgoutput.
    """
    for sql in (
        b"START_REPLICATION 0/1000000 TIMELINE 1\0",
        b"START_REPLICATION SLOT s LOGICAL 0/0\0",
    ):
        connection = Connection(WIRE)
        connection.up.feed(packet(b"Q", sql))
        keepalive = packet(b"d", b"k", bytes(17))
        _, log, alive = connection.down.feed(BOTH + wal(b"I\0\0") + keepalive)
        assert said([log, alive]) == [("copy_data", "WAL"), ("copy_data", "KEEPALIVE")]
        assert fields(log) == ["what", "wal_start", "wal_end", "sent_at", "wal"]


def test_replication_is_read_soundly() -> None:
    """A replication stream passes `check_wire` however it is cut or damaged."""
    down = BOTH + wal(*RELATION) + wal(b"U\0\0\0\7K", sized(b"8"), b"N", sized(b"9", b"~"))
    check_wire(WIRE, LOGICAL, down + wal(b"S\0\0\0\1\1") + wal(*STREAMED))


@pytest.mark.parametrize(
    ("condition", "values"),
    [
        (rb"a LIKE 'x' ESCAPE '\' AND b = 'y'", {"a": b"x", "literal2": b"\\", "b": b"y"}),
        (rb"a = 'C:\' AND b = 7", {"a": b"C:\\", "b": b"7"}),
        (rb"a = E'it\'s' AND b = 'it''s'", {"a": rb"it\'s", "b": b"it''s"}),
        (rb"a LIKE'x\' AND b = 7", {"a": b"x\\", "b": b"7"}),
    ],
)
def test_a_backslash_escapes_only_after_an_e(condition: bytes, values: dict[str, bytes]) -> None:
    """A text may end in a backslash, and what follows it is no text."""
    (query,) = heard("postgres", b">" + packet(b"Q", b"SELECT * FROM t WHERE " + condition + b"\0"))
    assert query.values == values


def test_a_login_has_no_payload() -> None:
    """Random flips hit no user, database, password or key."""
    talk = (
        b">" + STARTUP,
        b"<" + packet(b"R", b"\0\0\0\5salt"),
        b">" + packet(b"p", b"secret\0"),
        b"<" + packet(b"R", bytes(4)) + packet(b"K", bytes(8)),
    )
    login = [
        *heard("postgres", *talk),
        *heard("postgres", b">\0\0\0\x10\x04\xd2\x16\x2e" + bytes(8)),
    ]
    assert [
        field.name for one in login for field in one.fields if field.cls is FieldClass.PAYLOAD
    ] == []


@pytest.mark.parametrize(
    "sql",
    [
        b"show transaction isolation level",
        b"WITH RECURSIVE typeinfo_tree(oid) AS (SELECT 1 FROM (TABLE a) AS ti",
    ],
)
def test_what_drivers_ask_about_the_server_is_setup(sql: bytes) -> None:
    """Settings and asyncpg's search for types are no data, and neither are the answers."""
    talk = heard("postgres", b">" + packet(b"P", b"\0" + sql + b"\0", 0), b"<" + row(b"1"))
    assert [is_setup(one) for one in talk] == [True, True]
