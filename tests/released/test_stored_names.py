"""Flip ids and baselines of 0.3 contain the names of database messages and of their values.

The expected names are those that the wires of 0.3 give to the same bytes.
"""

import pytest

from straybit.apps.scan.baseline import read_baseline
from straybit.engine.capture.candidates import planned_flips_of
from straybit.engine.capture.messages import TrafficReader, is_setup
from straybit.engine.capture.recording import record
from straybit_faults.flip import Flip
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


def postgres(type_, body):
    return type_ + (4 + len(body)).to_bytes(4) + body


def mysql(number, body):
    return len(body).to_bytes(3, "little") + bytes([number]) + body


PRICE = (
    postgres(b"T", b"\0\1price\0" + bytes(18))
    + postgres(b"D", b"\0\1\0\0\0\00519.99")
    + postgres(b"C", b"SELECT 1\0")
    + postgres(b"Z", b"I")
)


def captured(wire, *queries):
    """Return the traffic of these queries. PostgreSQL answers each with a price."""
    talk = []
    for sql in queries:
        if wire == "postgres":
            talk += [(Direction.UP, postgres(b"Q", sql + b"\0")), (Direction.DOWN, PRICE)]
        else:
            ok = mysql(1, b"\0\0\0\2\0\0\0")
            talk += [(Direction.UP, mysql(0, b"\3" + sql)), (Direction.DOWN, ok)]
    events = [
        TrafficEvent(
            seq=at, t=at, proxy="app:db", connection=0, event="data", direction=side, data=data
        )
        for at, (side, data) in enumerate(talk)
    ]
    return TrafficReader({"app:db": wire}).read(events)


def targets(*queries):
    return record("test", [(captured("postgres", *queries), 0.1)] * 3).targets


@pytest.mark.parametrize("wire", ["postgres", "mysql"])
@pytest.mark.parametrize(
    ("sql", "identity"),
    [
        (b"BEGIN; INSERT INTO t (a) VALUES (1); COMMIT", "BEGIN; ... INTO t"),
        (b"BEGIN; UPDATE t SET a = 1", "BEGIN; ..."),
        (b"START TRANSACTION; DELETE FROM t WHERE a = 1", "START ... FROM t"),
        (b"SET x = 1; SELECT a FROM t WHERE b = 1", "SET ... FROM t"),
        (b"SET x = 1; UPDATE t SET a = 1", "SET ..."),
        (b"NOTIFY orders, '19.99'", "NOTIFY ..."),
    ],
)
def test_a_query_keeps_its_identity(wire, sql, identity):
    """Its answers have it too, and none of them counts as set-up, whatever the first word."""
    messages = captured(wire, sql).messages
    assert {message.identity for message in messages} == {identity}
    assert not any(map(is_setup, messages))
    assert messages[0].leaves


@pytest.mark.parametrize("sql", [b"SET x = 1; SET y = 2", b"SET x = 1; SELECT a FROM pg_class"])
def test_several_statements_without_data_are_still_setup(sql):
    """They are never flipped."""
    assert all(map(is_setup, captured("postgres", sql).messages))


@pytest.mark.parametrize(
    ("flip", "turn"),
    [
        ("2/app:db/down/data_row=BEGIN~3B+...+FROM+t/0/column.price/1", 2),
        ("2/app:db/down/data_row=SELECT+...+FROM+t/0/column.price/1", 7),
    ],
)
def test_a_flip_id_names_the_same_message(flip, turn):
    """A query with several statements is not counted among those with one."""
    found = targets(b"BEGIN; SELECT price FROM t", b"SELECT price FROM t")
    (planned,) = planned_flips_of(Flip.parse(flip), found)
    (target,) = (target for target in found if target.key == planned.message_key)
    assert (target.sent.turn, planned.value) == (turn, "price")


@pytest.mark.parametrize(
    ("sql", "stored", "name"),
    [
        (b"BEGIN; SELECT price FROM t", ("BEGIN; ... FROM t", "down", "price"), "price"),
        (
            b"INSERT INTO t (a) VALUES (1); SET x = 2; INSERT INTO u (b) VALUES (3)",
            ("INSERT INTO t", "up", "literal3"),
            "b",
        ),
        (b"DELETE FROM t; SET x = 2", ("DELETE FROM t", "up", "x"), "x"),
    ],
)
def test_a_baseline_finds_its_value(tmp_path, sql, stored, name):
    """Literals are numbered through all statements of a query."""
    path = tmp_path / "baseline.json"
    entry = '{{"message": "{}", "direction": "{}", "value": "{}"}}'.format(*stored)
    path.write_text(f'{{"values": [{entry}], "schema": 2}}')
    found = targets(sql)
    (value,) = read_baseline(path)(found)
    keys = [(*target.row, leaf.name) for target in found for leaf in target.all_values]
    assert [key[1:] for key in keys if value.matches(key)] == [(*stored[:2], name)]
