"""The wire `mysql`, with conversations as MariaDB and its clients have them."""

from __future__ import annotations

import struct

import pytest
from talks import heard, sides

from straybit.engine.capture.messages import is_setup
from straybit.testing import UnreadableError, check_wire
from straybit_faults.numbers import read_number
from straybit_faults.wires import find_wire, recognise_wire
from straybit_faults.wires.mysql_session import MAX_STATEMENTS
from straybit_faults.wires.sql import abridge


def packet(number: int, content: bytes) -> bytes:
    """One packet."""
    return len(content).to_bytes(3, "little") + bytes([number]) + content


def text(content: bytes) -> bytes:
    """A short text behind its length."""
    return bytes([len(content)]) + content


def column(number: int, name: bytes, type_: int = 0xFD, more: bytes = b"") -> bytes:
    """The description of a column; MariaDB's own client asks for `more`."""
    names = b"".join(map(text, (b"def", b"shop", b"account", b"account", name, name)))
    return packet(number, names + more + b"\x0c\x2d\0" + bytes(4) + bytes([type_]) + bytes(5))


GREETING = b"<" + packet(0, b"\x0a5.5.5-10.11.19-MariaDB\0" + bytes(60))
MYSQL_8 = b"<" + packet(0, b"\x0a8.4.0\0" + bytes(13) + b"\xff\xff\xff\2\0\xff\xdf" + bytes(40))
LOGIN = b">" + packet(1, b"\x0d\xa2\x3a\0" + bytes(28) + b"root\0")
OK = packet(1, b"\0\0\0\2\0\0\0")
IN = (GREETING, LOGIN, b"<" + packet(2, b"\0\0\0\2\0\0\0"))
END = b"\xfe\0\0\2\0"


def query(sql: bytes) -> bytes:
    """What a client sends."""
    return b">" + packet(0, b"\3" + sql)


def result(
    *rows: bytes, ends: bool = True, names: tuple[bytes, ...] = (b"owner", b"balance")
) -> bytes:
    """The answer to a query; since MySQL 5.7,
    clients may ask for one without the end of the descriptions.
    """
    head = [bytes([len(names)]), *(column(0, name)[4:] for name in names), *([END] if ends else [])]
    packets = [*head, *rows, END if ends else b"\xfe\0\0\2\0\0\0"]
    return b"<" + b"".join(packet(number % 256, one) for number, one in enumerate(packets, 1))


def kinds(*talk: bytes) -> list[str]:
    """The kinds of all messages after the login."""
    return [one.kind for one in heard("mysql", *IN, *talk)[len(IN) :]]


SELECT = query(b"SELECT `owner`, `balance` FROM `account` WHERE id > 7")
ROW = text(b"bob") + text(b"19.99")


def test_a_statement_names_its_whole_answer() -> None:
    """Backticks around names do not hide the table, as Django writes them."""
    asked, *_, row, end = heard("mysql", *IN, SELECT, result(ROW))[len(IN) :]
    assert {asked.identity, row.identity, end.identity} == {"SELECT ... FROM account"}
    assert row.values == {"owner": b"bob", "balance": b"19.99"}
    assert b"39.99" in row.flipped("balance")
    assert asked.values == {"id": b"7"}


def test_rows_that_begin_like_another_message() -> None:
    """Rows are recognised even if an empty first column looks like OK,
    or a NULL like a file request.
    """
    for first in (b"\0", b"\xfb"):
        found = kinds(SELECT, result(first + text(b"19.99"), ROW), SELECT)
        assert found[-4:] == ["row", "row", "end", "query"]


def test_descriptions_are_counted() -> None:
    """Column descriptions are counted, whether or not the server marks their end."""
    for ends in (True, False):
        for rows in ((), (ROW,)):
            found = kinds(SELECT, result(*rows, ends=ends), query(b"DO 1"), b"<" + OK)
            assert found.count("column") == 2
            assert found.count("row") == len(rows)
            assert found[-2:] == ["query", "ok"]


def test_the_number_of_a_packet_begins_again_after_255() -> None:
    """A packet number that wraps after 255 within a result does not start a new command."""
    found = kinds(SELECT, result(*[ROW] * 300))
    assert found.count("row") == 300


def test_several_results_for_one_command() -> None:
    """A flag says that another one follows."""
    more = b"\xfe\0\0\x0a\0"
    first = result(ROW)[: -len(END)] + more
    both = heard("mysql", *IN, SELECT, first, result(ROW), query(b"DO 1"), b"<" + OK)
    assert {one.identity for one in both[len(IN) : -2]} == {"SELECT ... FROM account"}
    assert both[-1].identity == "DO ..."


def test_an_error_has_its_sqlstate() -> None:
    """An error has its SQLSTATE and ends the answer."""
    error = b"<" + packet(1, b"\xff\x7a\x04#42S02Table 'shop.nothing' doesn't exist")
    *_, failed, _, done = heard(
        "mysql", *IN, query(b"SELECT * FROM nothing"), error, query(b"DO 1"), b"<" + OK
    )
    assert (failed.error, failed.identity) == ("42S02", "SELECT ... FROM nothing")
    assert (done.error, done.identity) == ("", "DO ...")


def prepared() -> tuple[bytes, ...]:
    """A statement with two parameters is prepared and executed twice."""
    sql = b"INSERT INTO account VALUES (?, ?)"
    head = b"\x17\7\0\0\0\0\1\0\0\0\0"
    values = text(b"bob") + struct.pack("<d", 19.99)
    return (
        b">" + packet(0, b"\x16" + sql),
        b"<"
        + packet(1, b"\0\7\0\0\0\0\0\2\0\0\0\0")
        + column(2, b"?")
        + column(3, b"?")
        + packet(4, END),
        b">" + packet(0, head + b"\1\xfe\0\5\0" + values),
        b"<" + packet(1, b"\0\1\xfc\x2c\1\2\0\0\0"),
        b">" + packet(0, head + b"\0" + values),  # without the types
        b"<" + OK,
    )


def test_prepared_statements() -> None:
    """Only the first execution has the types of the parameters.

    The server names the statement by a number.
    """
    *_, first, done, second, _ = heard("mysql", *IN, *prepared())
    for one in (first, second):
        assert (one.kind, one.identity) == ("execute", "INSERT INTO account")
        assert one.values["param1"] == b"bob"
        assert struct.pack("<d", 23.99) in {data[:-1] + data[-1:] for data in one.flipped("param2")}
    assert {name: read_number(data) for name, data in done.values.items() if name == "count"} == {
        "count": 1
    }


def test_rows_in_binary_form() -> None:
    """Positions depend on the types, and on which values are missing."""
    select = b">" + packet(0, b"\x16SELECT id, price, owner FROM account")
    types = ((b"id", 3), (b"price", 5), (b"owner", 0xFD))
    columns = b"".join(column(0, *one) for one in types)
    answer = b"<" + packet(1, b"\0\7\0\0\0\3\0\0\0\0\0\0") + columns + packet(5, END)
    run = b">" + packet(0, b"\x17\7\0\0\0\0\1\0\0\0")
    row = packet(6, b"\0\0" + struct.pack("<i", 300) + struct.pack("<d", 19.99) + text(b"bob"))
    gap = packet(7, b"\0" + bytes([0b1000]) + struct.pack("<i", 7) + text(b"ann"))
    *_, one, other, _ = heard(
        "mysql",
        *IN,
        select,
        answer,
        run,
        b"<" + packet(1, b"\3") + columns + packet(5, END) + row + gap + packet(8, END),
    )
    assert one.values == {
        "id": struct.pack("<i", 300),
        "price": struct.pack("<d", 19.99),
        "owner": b"bob",
    }
    assert other.values == {"id": struct.pack("<i", 7), "owner": b"ann"}


def test_mariadb_describes_columns_in_more_detail() -> None:
    """Its client asks for another text in each description."""
    select = b">" + packet(0, b"\x16SELECT id FROM account")
    described = column(2, b"id", 3, more=b"\0")
    answer = b"<" + packet(1, b"\0\7\0\0\0\1\0\0\0\0\0\0") + described + packet(3, END)
    run, row = (
        b">" + packet(0, b"\x17\7\0\0\0\0\1\0\0\0"),
        packet(4, b"\0\0" + struct.pack("<i", 300)),
    )
    *_, last, _ = heard(
        "mysql",
        *IN,
        select,
        answer,
        run,
        b"<" + packet(1, b"\1") + described + packet(3, END) + row + packet(5, END),
    )
    assert last.values == {"id": struct.pack("<i", 300)}


def test_tls_begins_after_the_greeting() -> None:
    """TLS begins after the client's request, without an answer from the server."""
    request = b">" + packet(1, b"\x0d\xaa\x3a\0" + bytes(28))
    found = heard(
        "mysql", GREETING, request, b">\x16\3\1\0\5\1....", b"<\x16\3\3\0\5\2....\x17\3\3\0\3abc"
    )
    assert [one.kind for one in found] == [
        "greeting",
        "ssl_request",
        "handshake",
        "handshake",
        "application_data",
    ]
    check_wire(
        find_wire("mysql"), *sides(GREETING, request, b">\x16\3\1\0\5\1....", b"<\x17\3\3\0\3abc")
    )


@pytest.mark.parametrize("flags", [b"\x2d\xa2\x3a\0", b"\x0d\xa2\x3a\4"], ids=["zlib", "zstd"])
def test_a_compressed_connection_is_left_alone(flags: bytes) -> None:
    """A compressed connection is unreadable, and the reason says what to do."""
    with pytest.raises(UnreadableError, match="compression: connect without compress=True"):
        heard("mysql", MYSQL_8, b">" + packet(1, flags + bytes(28) + b"root\0"))


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire` however the stream is cut or damaged."""
    check_wire(find_wire("mysql"), *sides(*IN, SELECT, result(ROW, b"\xfb\0"), *prepared()))


def test_the_server_speaks_first() -> None:
    """The server's greeting identifies the protocol, even if it only refuses the client."""
    assert recognise_wire(b"", GREETING[1:]) == "mysql"
    assert recognise_wire(b"", packet(0, b"\xff\x10\x04Too many connections")) == "mysql"
    assert recognise_wire(b"", b"SSH-2.0-OpenSSH\r\n") is None


@pytest.mark.parametrize(
    ("sql", "name"),
    [
        (b"SELECT `a`.`id` FROM `account` AS `a`", "SELECT ... FROM account"),
        (b"INSERT INTO `shop`.`order` (`id`) VALUES (1)", "INSERT INTO shop.order"),
    ],
)
def test_names_in_backticks(sql: bytes, name: str) -> None:
    """Names in backticks are treated like other names."""
    assert abridge(sql) == name


DONE = (query(b"DO 1"), b"<" + OK)


def last(*talk: bytes) -> tuple[str, str]:
    """The kind and the identity of the last message."""
    found = heard("mysql", *IN, *talk)[-1]
    return found.kind, found.identity


@pytest.mark.parametrize(
    "secret", [b"\2", b"\xff" * 32, b"password\0"], ids=["key", "hash", "clear"]
)
def test_a_login_in_several_steps(secret: bytes) -> None:
    """The later packets of a login may have any content, and none of it is data."""
    steps = (
        b"<" + packet(2, b"\xfecaching_sha2_password\0" + bytes(21)),
        b">" + packet(3, secret),
        IN[-1],
    )
    for before in ((MYSQL_8, LOGIN), (*IN, b">" + packet(0, b"\x11root\0"))):
        *login, _, done = heard("mysql", *before, *steps, *DONE)
        assert all(is_setup(one) and not one.values for one in login)
        assert (done.kind, done.identity) == ("ok", "DO ...")


@pytest.mark.parametrize("end", [END, END + bytes(2)])
@pytest.mark.parametrize("command", [b"\x1b\0\0", b"\4account\0"], ids=["set_option", "field_list"])
def test_commands_that_are_answered_with_an_end(command: bytes, end: bytes) -> None:
    """Both forms of the end complete an answer that has no rows."""
    assert last(b">" + packet(0, command), b"<" + packet(1, end), *DONE) == ("ok", "DO ...")


def test_a_result_with_more_than_250_columns() -> None:
    """The number of columns may take several bytes."""
    columns = b"".join(column(0, b"c%d" % number) for number in range(251))
    answer = (
        b"<" + packet(1, b"\xfc\xfb\0") + columns + packet(0, END) + packet(0, text(b"7") * 251)
    )
    assert heard("mysql", *IN, SELECT, answer)[-1].values["c250"] == b"7"


PREPARE = b">" + packet(0, b"\x16SELECT id FROM account WHERE id > ?")
PREPARED = b"<" + packet(1, b"\0\7\0\0\0\1\0\1\0\0\0\0") + column(2, b"?") + column(3, b"id", 3)
NUMBER = struct.pack("<i", 300)
BINARY_ROW = packet(2, b"\0\0" + NUMBER)


def execute(values: bytes = b"\0\1\3\0" + NUMBER, statement: bytes = b"\7\0\0\0") -> bytes:
    """The execution of `PREPARE`."""
    return b">" + packet(0, b"\x17" + statement + b"\0\1\0\0\0" + values)


def test_mariadb_leaves_out_descriptions_that_the_client_has() -> None:
    """Rows without descriptions have the columns of their prepared statement."""
    again = (execute(), b"<" + packet(1, b"\1\0") + BINARY_ROW + packet(3, END + bytes(2)))
    found = heard("mysql", *IN, PREPARE, PREPARED, *again, *again)
    assert [one.values for one in found if one.kind == "binary_row"] == [{"id": NUMBER}] * 2


def test_mariadb_executes_a_statement_before_it_has_a_number() -> None:
    """The number -1 stands for the statement that was prepared last."""
    talk = (
        PREPARE,
        execute(statement=b"\xff" * 4),
        PREPARED,
        b"<" + packet(1, b"\1\0") + BINARY_ROW,
    )
    row = heard("mysql", *IN, *talk)[-1]
    assert (row.identity, row.values) == ("SELECT ... FROM account", {"id": NUMBER})


@pytest.mark.parametrize(
    ("greeting", "values"),
    [
        (MYSQL_8, b"\1\0\1\3\0\0" + NUMBER),
        (MYSQL_8, b"\2\0\1\3\0\0\xfe\0" + text(b"traceparent") + NUMBER + text(b"00-ab")),
        (GREETING, b"\0\1\3\0" + NUMBER),
    ],
)
def test_parameters_with_query_attributes(greeting: bytes, values: bytes) -> None:
    """Parameters are found behind their count and names,
    which a client sends only if the server supports that.
    """
    login = b">" + packet(1, b"\x0d\xa2\x3a\x08" + bytes(28) + b"root\0")
    assert heard("mysql", greeting, login, IN[-1], PREPARE, PREPARED, execute(values))[
        -1
    ].values == {"id": NUMBER}


def test_the_last_fetch_of_a_cursor_has_one_row() -> None:
    """The end after a single row completes the answer."""
    opened = b"<" + packet(1, b"\1") + column(2, b"id", 3) + packet(3, b"\xfe\0\0\x42\0")
    fetch = (
        b">" + packet(0, b"\x1c\7\0\0\0\x0a\0\0\0"),
        b"<" + BINARY_ROW + packet(2, b"\xfe\0\0\x82\0"),
    )
    assert last(PREPARE, PREPARED, execute(), opened, *fetch, *DONE) == ("ok", "DO ...")


def test_closed_statements_make_room() -> None:
    """A statement stays known while many others are prepared and closed,
    as Go does for each query.
    """
    talk = [PREPARE, PREPARED]
    for number in range(8, 8 + MAX_STATEMENTS):
        name = struct.pack("<I", number)
        talk += [
            b">" + packet(0, b"\x16DO 1"),
            b"<" + packet(1, b"\0" + name),
            b">" + packet(0, b"\x19" + name),
        ]
    assert last(*talk, execute()) == ("execute", "SELECT ... FROM account")


def test_the_packets_of_a_file_are_no_commands() -> None:
    """The packets of an uploaded file are data, also after their number has wrapped to 0."""
    load = query(b"LOAD DATA LOCAL INFILE 'a' INTO TABLE account"), b"<" + packet(1, b"\xfba")
    file = b">" + b"".join(packet(number, b"7," * 16) for number in (255, 0, 1)) + packet(2, b"")
    assert kinds(*load, file)[2:] == ["data"] * 4
    assert last(*load, file, b"<" + OK, *DONE) == ("ok", "DO ...")


def test_a_progress_report_is_no_error() -> None:
    """MariaDB's progress reports neither count as errors nor end the answer."""
    progress = b"<" + packet(1, b"\xff\xff\xff\1\1\2\0\0\0" + text(b"copy to tmp table"))
    *_, report, done, _ = heard(
        "mysql", *IN, query(b"ALTER TABLE a FORCE"), DONE[0], progress, DONE[1], DONE[1]
    )
    assert (report.error, done.identity) == ("", "ALTER TABLE a")


def test_a_connection_that_is_already_open() -> None:
    """Rows are found on a connection whose login was not seen."""
    assert heard("mysql", SELECT, result(ROW))[-2].values == {"owner": b"bob", "balance": b"19.99"}


def test_server_variables_are_setup() -> None:
    """A query for server variables is setup with its whole answer,
    but data that contains `@@` is not.
    """
    asked = query(
        b"/* driver */SELECT  @@session.auto_increment_increment AS a, @@max_allowed_packet AS b"
    )
    assert all(map(is_setup, heard("mysql", *IN, asked, result(ROW))))
    found = heard(
        "mysql",
        *IN,
        query(b"SELECT * FROM patch WHERE a = '@@x'"),
        result(text(b"@@ -1") + text(b"7")),
    )
    assert not any(map(is_setup, found[len(IN) :]))


@pytest.mark.parametrize(
    "sql",
    [
        b"-- name: GetAccount :one\nSELECT * FROM account WHERE id = 7",
        b"/* load Account */ SELECT * FROM account WHERE id = 7",
        b"SELECT * FROM account WHERE id = 7 /*action='show',traceparent='00-5b-01'*/",
        b"SELECT * FROM account -- the owner's\nWHERE id = 7 AND a = ''",
        b"SELECT nextval('ids'::regclass) FROM account WHERE id = 7 AND a = ''",
    ],
)
def test_comments_and_names_of_tables_are_no_data(sql: bytes) -> None:
    """Comments and names of tables neither hide the literals of a statement nor count
    as literals.
    """
    assert heard("mysql", *IN, query(sql))[-1].values == {"id": b"7"}


@pytest.mark.timeout(5)
@pytest.mark.parametrize(
    "value", [b"0x" + b"AB" * 20_000, b"'" + b"a\\'" * 20_000], ids=["hexadecimal", "cut off"]
)
def test_literals_next_to_a_large_value(value: bytes) -> None:
    """A large value does not make the search for literals take quadratic time."""
    assert (
        heard("mysql", *IN, query(b"UPDATE file SET id = 7, content = " + value))[-1].values["id"]
        == b"7"
    )
