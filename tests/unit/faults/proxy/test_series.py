"""Rows that no toxic needs are only counted, and a sampling observer leaves most of them out."""

from contextlib import ExitStack
from itertools import accumulate
from random import Random

import pytest
from seeds import with_seeds
from small_talk import DONE, READY, columns, packet, row

from straybit_faults.proxy import tcp
from straybit_faults.proxy.errors import ApiError
from straybit_faults.sampling import rows_to_omit
from straybit_faults.wires.framed import FramedParser
from straybit_faults.wires.pg_shortcuts import PostgresParser

from .test_stream import TurnedLink

COPY_OUT = packet(b"H", bytes(3))
ROWS = {"data_row": row, "copy_data": lambda text: packet(b"d", text)}
FIELDS = {"data_row": "column.c", "copy_data": "data"}


def result(kind, texts):
    """Return the reply to a query, message by message."""
    rows = [*map(ROWS[kind], texts)]
    if kind == "data_row":
        return [columns(b"c"), *rows, DONE, READY]
    return [COPY_OUT, *rows, packet(b"c"), DONE, READY]


def toxic_for(draw, kind):
    """Return the type and the attributes of a toxic that may need rows."""
    aim = {"wire": "postgres", "message": kind, "ordinal": draw.randrange(60)}
    aim["identity"] = draw.choice([None, None, "* t1"])
    flip = {**aim, "field": FIELDS[kind], "bit": 0}
    by_value = {"text": f"<{draw.randrange(50)}>", "bit": 8}
    return draw.choice(
        [
            *[("bitflip", flip)] * 4,
            ("bitflip", {**flip, "group": "both"}),
            ("bitflip", {**flip, "count": 3}),
            ("bitflip", {**flip, "every": 7, "until": 70}),
            ("bitflip", {**flip, "ordinal": None, "rate": 0.1}),
            ("bitflip", {**flip, "ordinal": 2, "min_size": 100}),
            ("bitflip", {**flip, "message": "command_complete", "field": "tag", "ordinal": 1}),
            ("bitflip", by_value),
            ("bitflip", {**by_value, "decoded": True}),
            ("bitflip", {"offset": draw.randrange(9000), "bit": 0}),
            ("loss", aim),
            ("duplicate", aim),
            ("stale", aim),
        ]
    )


def play(seed):
    """Send results through a proxy while toxics come and go; return all that can be observed."""
    draw, counts, arrived = Random(seed), [], b""
    kind = draw.choice([*ROWS])
    with ExitStack() as stack:
        link = TurnedLink(stack, "postgres")
        armed = link.connection.proxy.armed
        for table in range(3):
            link.fill(link.client, packet(b"Q", b"SELECT * FROM t%d\0" % table))
            texts = [b"<%d>" % number + b"x" * draw.choice([0, 9, 200]) for number in range(50)]
            reply = b"".join(result(kind, texts))
            while reply:
                toxic, attributes = toxic_for(draw, kind)
                if toxic not in armed and not draw.randrange(3):
                    link.add(toxic, attributes, "downstream")
                elif toxic in armed and not draw.randrange(8):
                    link.shared.remove_toxic("a:b", toxic)
                size = draw.choice([3, 100, 1500, 1500])
                link.fill(link.server, reply[:size])
                reply = reply[size:]
            counts.append({name: toxic.matched for name, toxic in armed.items()})
        link.server.close()
        arrived = link.read(link.client, 10**6)
        receipts = [
            (one.flip, one.identity, one.offset, one.bytes) for one in link.shared.book.records
        ]
    return arrived, counts, receipts


@with_seeds(quick=12, total=60)
def test_toxics_hit_the_same_rows_as_if_each_row_were_read(seeds, monkeypatch):
    """Bytes, counts and receipts are the same, wherever reads end and toxics are added."""
    monkeypatch.setattr(tcp, "find_caller", lambda _: None)  # local sockets have no ports
    passing = [play(seed) for seed in seeds]
    monkeypatch.setattr(PostgresParser, "row_kinds", frozenset())
    for seed, found in zip(seeds, passing, strict=True):
        assert found == play(seed), seed
    assert sum(len(receipts) for *_, receipts in passing) > len(seeds)


@pytest.mark.parametrize("kind", ROWS)
def test_a_long_result_costs_few_messages_and_records(kind, monkeypatch):
    """A flip hits a late row, and the record has every sampled row at its place."""
    reads, read = [], FramedParser.read
    monkeypatch.setattr(FramedParser, "read", lambda *both: reads.append(1) or read(*both))
    messages = result(kind, [b"row %d" % number for number in range(30_000)])
    starts = [0, *accumulate(map(len, messages))]
    sent, arrived = b"".join(messages), b""
    with ExitStack() as stack:
        link = TurnedLink(stack, "postgres")
        link.add("observe", {"brief": True, "sample": True}, "downstream")
        aim = {"wire": "postgres", "message": kind, "field": FIELDS[kind], "bit": 0}
        link.add("bitflip", {**aim, "ordinal": 20_480}, "downstream")
        link.fill(link.client, packet(b"Q", b"SELECT * FROM t\0"))
        for at in range(0, len(sent), 8192):
            link.fill(link.server, sent[at : at + 8192])
            arrived += link.client.recv(10**6)
        assert link.connection.proxy.armed["bitflip"].matched == 30_000
        events = link.shared.traffic.since(0)
    assert arrived == sent.replace(b"row 20480", b"sow 20480")
    assert len(reads) < 100

    at, omitted = 0, []
    for event in events:
        assert event.data == sent[at : at + len(event.data)]
        at += len(event.data)
        if event.omitted:
            first = starts.index(at)
            assert starts[first + event.omitted_rows] == at + event.omitted
            omitted += range(first - 1, first - 1 + event.omitted_rows)
            at += event.omitted
    assert at == len(sent)
    assert all(map(rows_to_omit, omitted))
    assert len(omitted) > 29_000


def test_rows_that_a_client_copies_are_counted():
    """A flip hits a late row of COPY FROM STDIN."""
    sent = b"".join(packet(b"d", b"row %d" % number) for number in range(1000))
    with ExitStack() as stack:
        link = TurnedLink(stack, "postgres")
        aim = {"wire": "postgres", "message": "copy_data", "identity": "COPY t", "field": "data"}
        link.add("bitflip", {**aim, "ordinal": 777, "bit": 0})
        query = packet(b"Q", b"COPY t FROM STDIN\0")
        link.fill(link.client, query)
        link.fill(link.server, packet(b"G", bytes(3)))
        link.fill(link.client, sent)
        assert link.read(link.server, len(query + sent)) == query + sent.replace(
            b"row 777", b"sow 777"
        )


def test_sampling_needs_a_brief_record():
    """An observer that records everything cannot sample."""
    with ExitStack() as stack, pytest.raises(ApiError, match="sample needs brief"):
        TurnedLink(stack, "postgres").add("observe", {"sample": True})


def test_wide_rows_get_the_smaller_sample():
    """The pieces in which psql sends a table are recorded as `sampling` says."""
    piece = packet(b"d", bytes(8192))
    with ExitStack() as stack:
        link = TurnedLink(stack, "postgres")
        link.add("observe", {"brief": True, "sample": True})
        for _ in range(200):
            link.client.sendall(piece)
            assert link.read(link.server, len(piece)) == piece
        omitted = sum(event.omitted_rows for event in link.shared.traffic.since(0))
    assert omitted == sum(rows_to_omit(number, len(piece)) > 0 for number in range(200)) > 100
