"""The first inputs of each fuzz target, made with the helpers of the unit tests."""

from __future__ import annotations

import base64
import gzip
import pickle
import struct
import sys
import zlib
from decimal import Decimal
from pathlib import Path
from random import Random

sys.path.append(str(Path(__file__).parents[1] / "support"))
sys.path.append(str(Path(__file__).parents[1] / "unit/faults/wires"))

import brotli
import bson
import kafka_calls
import mails
import memberlist_messages as memberlist
import msgpack
import sqs_calls
import test_database_values as databases
import test_mysql as mysql
import test_postgres as postgres
import test_websocket as websocket
import zstandard
from certificates import client_hello
from fuzz_targets import ENCODINGS, LAYERS, MASK, NEXT_TURN
from nestings import DOCUMENTS, multipart, nest
from test_unread_values import array

from straybit_faults.values.scalars import SCALARS

ORDER = {"id": 7, "items": [{"name": "Käse & Brot", "price": 19.99}, [-1, 1 << 40, None, b"\0"]]}
JSON = b'{"note": "K\\u00e4se for 19.99 \\ud83d\\ude00", "items": [{"cents": 1999}, -1e3, true]}'
DECIMAL = bson.Decimal128(Decimal("19.99"))
SCALAR_VALUES = [
    b"\7",
    struct.pack(">f", 19.99),
    (1999).to_bytes(8),
    databases.NUMERIC,
    DECIMAL.bid,
]
STATEMENTS = [
    b"BEGIN; SET x = 1; INSERT INTO t (a, \"b\") VALUES ($1::numeric, 'it''s'), (?, -1.5); COMMIT",
    b"UPDATE `t` SET a = CASE WHEN (id = $1) THEN E'\\'' ELSE $b$;$b$ END /* c */ -- d",
    b"SELECT pg_notify('a', $2) WHERE a BETWEEN 1 AND 2 OR b NOT IN (?, ?) LIMIT 1, 2 OFFSET 3",
    b"INSERT INTO t (a) SELECT * FROM UNNEST(ARRAY[$1]) FETCH FIRST 2; NOTIFY a, 'b'",
    b"CREATE FUNCTION f() BEGIN ATOMIC SELECT 1; END",
]


def turns(*talk: bytes) -> bytes:
    """Return a conversation in the form of `talks.heard` as one input."""
    joined, side = b"", b">"
    for piece in talk:
        joined += (b"" if piece[:1] == side else NEXT_TURN) + piece[1:]
        side = piece[:1]
    return joined


def bodies() -> list[bytes]:
    nested = [nest(Random(seed), 19.99)[0] for seed in range(40)]
    data_url = b"data:text/plain;base64," + base64.encodebytes(JSON)
    plain = [b"\0" + body for body in (JSON, data_url, b"pay 19.99 for these apples", *nested)]
    declared = [("br", brotli.compress(JSON)), ("deflate", zlib.compress(JSON))]
    declared += [("protobuf", DOCUMENTS["protobuf"].pack(19.99))]
    declared += [("mask deflate-stream", websocket.masked(*websocket.deflated(JSON), MASK))]
    declared += [("pg-numeric", databases.NUMERIC), ("decimal128", DECIMAL.bid)]
    return plain + [bytes([ENCODINGS.index(name)]) + body for name, body in declared]


def layers() -> list[bytes]:
    packed = {
        "base64": base64.b64encode(b"apples"),
        "mask": JSON,
        "gzip": gzip.compress(JSON, mtime=0),
        "zlib": zlib.compress(JSON),
        "deflate": zlib.compress(JSON, wbits=-15),
        "deflate-stream": websocket.deflated(JSON)[0],
        "br": brotli.compress(JSON),
        "zstd": zstandard.ZstdCompressor(write_checksum=True).compress(JSON),
        "lzw": memberlist.lzw(JSON),
        "snappy": b"\x0a\x04ab\x11\2",
        "lz4": b"\4\x22\x4d\x18\x60\x40\x82\7\0\0\0\x24ab\2\0\x10c\0\0\0\0",
    }
    return [bytes([number]) + packed[layer] for number, layer in enumerate(LAYERS)]


def postgres_talks() -> list[bytes]:
    typed = [(1700, databases.NUMERIC), (700, bytes(4)), (1114, bytes(8)), (3802, b"\1[7]")]
    typed += [(0, array(oid, content, None, content)) for oid, content in typed]
    talks = [turns(b">" + postgres.packet(b"Q", sql + b"\0")) for sql in STATEMENTS]
    for oid, content in typed:
        types = postgres.packet(b"t", databases.oids(oid)) + databases.described(oid)
        talk = (
            databases.parse(b"UPDATE t SET a = $1::int") + postgres.packet(b"D", b"Ss\0"),
            b"<" + postgres.packet(b"1") + types,
            databases.bind(content, result=databases.BINARY),
            b"<" + postgres.packet(b"2") + postgres.row(content),
            b"<" + postgres.packet(b"A", bytes(4), b"orders\0", b"19.99\0"),
        )
        talks.append(turns(*talk))
    return talks


def mysql_talks() -> list[bytes]:
    attributes = b"\2\1\2\1\xfe\0" + mysql.text(b"trace") + b"\6\0\0" + mysql.text(b"00-ab")
    prepare = b">" + mysql.packet(0, b"\x16INSERT INTO item (`price`) VALUES (?)")
    return [
        turns(mysql.query(attributes + STATEMENTS[0]), mysql.result(mysql.ROW)),
        turns(*mysql.IN, prepare, mysql.PREPARED, mysql.execute()),
    ]


def mongodb_talks() -> list[bytes]:
    operations = b"ops\0" + bson.encode({"insert": 0, "document": {"price": DECIMAL, **ORDER}})
    sequence = b"\1" + struct.pack("<I", 4 + len(operations)) + operations
    request = bytes(5) + bson.encode({"bulkWrite": 1, "$db": "admin"}) + sequence
    reply = bytes(5) + bson.encode({"cursor": {"firstBatch": [ORDER]}, "ok": 1.0})
    messages = [struct.pack("<4I", 16 + len(body), 1, 1, 2013) + body for body in (request, reply)]
    return [NEXT_TURN.join(messages)]


def resp_talks() -> list[bytes]:
    entries = databases.ENTRIES
    exchanges = [
        (b"XADD orders NOMKSTREAM MAXLEN ~ 9 * amount 19.99", b"17-0"),
        (b"XREAD STREAMS orders 0", [[b"orders", entries]]),
        (b"XRANGE orders - +", entries),
        (b"EXEC", [entries]),
    ]
    return [
        databases.resp(command.split()) + NEXT_TURN + databases.resp(reply)
        for command, reply in exchanges
    ]


def smtp_talks() -> list[bytes]:
    contents = [mails.PLAIN, *map(mails.multipart_mail, ("quoted-printable", "base64"))]
    talks = [mails.sending(content) for content in contents]
    talks.append((*mails.ENVELOPE, b">BDAT 2\r\nabBDAT 1 LAST\r\nc", mails.OK, mails.OK))
    talks.append((b">AUTH LOGIN YQ==\r\n", b"<334\r\n", b">Yg==\r\n\x17\3\3\0\1a"))
    return [turns(*mails.HELLO, *talk) for talk in talks]


def sqs_talks() -> list[bytes]:
    in_json = sqs_calls.json_request(b"ReceiveMessage", b', "VisibilityTimeout": 4')
    in_form = sqs_calls.query_request(b"ReceiveMessage")
    calls = [(in_json, sqs_calls.JOB), (in_json, b"{}"), (in_form, sqs_calls.NO_JOB_IN_XML)]
    return [turns(request, reply) for request, body in calls for reply in sqs_calls.replies(body)]


def make_seeds() -> dict[str, list[bytes]]:
    """Return the seeds by the name of their target."""
    documents = {name: codec.pack(19.99) for name, codec in DOCUMENTS.items()}
    texts = [JSON, documents["form"], documents["xml"], b"<a>&amp;&#228;</a> %C3%A4+\xc3\xa4\r\n"]
    frames = [websocket.random_frames(Random(seed)) for seed in range(30)]
    frames.append(websocket.frame(websocket.CLOSE, b"\3\xea", MASK))
    return {
        "text_containers": [*texts, multipart(JSON)],
        "binary_containers": [
            msgpack.packb(ORDER),
            bson.encode(ORDER),
            documents["protobuf"] + b"\x1a\x0b\x08\xf5" + b"\xff" * 8 + b"\1",  # a nested -11
        ],
        "pickles": [pickle.dumps((ORDER, {7}, Decimal(7)), protocol) for protocol in (2, 3, 4, 5)],
        "layers": layers(),
        "scalars": [bytes([at]) + value for at in range(len(SCALARS)) for value in SCALAR_VALUES],
        "escapes": texts,
        **dict.fromkeys(("tree", "flips", "places"), bodies()),
        "websocket": [b"\1" + stream for stream in frames if len(stream) < 1_000],
        "tls_hello": [client_hello()],
        "sql": STATEMENTS,
        "postgres": postgres_talks(),
        "mysql": mysql_talks(),
        "mongodb": mongodb_talks(),
        "resp": resp_talks(),
        "kafka": [turns(*call) for calls in kafka_calls.CALLS.values() for call in calls.values()],
        "smtp": smtp_talks(),
        "sqs": sqs_talks(),
        "memberlist": [NEXT_TURN.join(exchange) for exchange in memberlist.EXCHANGES.values()],
        "memberlist_packets": memberlist.PACKETS,
    }
