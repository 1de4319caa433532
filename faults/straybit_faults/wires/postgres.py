"""The wire `postgres`: PostgreSQL's protocol 3.

Source: https://www.postgresql.org/docs/current/protocol-message-formats.html

Kinds have the documentation's names in lower case:
`query`, `parse`, `bind`, `row_description`, `data_row`, ...
The values of a `data_row` are called `column.NAME`, those of a `bind` `param1`,
`param2`, ..., each with a `.length`.
A column is called `column3` instead if its name has characters other than letters,
digits, `_` and `-`,
if an earlier column has the same name,
or if the wire began to read after the columns were described.
A parameter's label is its column, if the statement tells; see `pg_values` for binary values.
Identity: the statement without its details, such as `SELECT ... FROM account`,
for a request and all its answers;
`STARTUP` from the first packet until the server is ready.
See `pg_replication` for what replicas and subscribers get.
After a request for TLS was accepted, messages are those of the wire `tls`;
GSSAPI sends only `application_data`.
"""

from __future__ import annotations

import re

from straybit_faults.about import ProtocolInfo, WholeMessage
from straybit_faults.operation import (
    CallPart,
    OperationKind,
    ServerRole,
    TransactionStatus,
    WireOperation,
)
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Expected, Frames, Kind, Kinds, Part, Repeat, number
from straybit_faults.wires.pg_replication import COPIED
from straybit_faults.wires.pg_session import PostgresSession
from straybit_faults.wires.pg_shortcuts import PostgresWire
from straybit_faults.wires.pg_values import (
    data_in_postgres,
    unread_in_postgres,
)
from straybit_faults.wires.sql_operations import sql_operation, sql_text, sql_words
from straybit_faults.wires.tls import OPAQUE, RECORDS
from straybit_faults.wires.tls import SETUP as TLS_SETUP


def _list(name: str, *parts: Part) -> tuple[Part | Repeat, ...]:
    """Return the parts of a list: a count of two bytes, then `parts` that many times."""
    return number(name, 2, C.LENGTH), Repeat(name, parts)


def _values(name: str) -> tuple[Part | Repeat, ...]:
    return _list(
        f"{name}s",
        number(f"{name}{{}}.length", 4, C.LENGTH),
        Part(f"{name}{{}}", f"{name}{{}}.length"),
    )


_HEADER = (Part("type", 1, C.TYPE), number("length", 4, C.LENGTH))
_CODE = number("code", 4, C.TYPE)
_METHOD = number("method", 4, C.TYPE)
_SECRET = Part("secret", cls=C.PROTOCOL)
_KEY = (number("process", 4, C.PROTOCOL), _SECRET)
_OPTIONS = Repeat(b"\0", (Part("name{}", b"\0", C.PROTOCOL), Part("value{}", b"\0", C.PROTOCOL)))
_TYPES = _list("types", number("type{}", 4, C.TYPE))
_FORMATS = _list("formats", number("format{}", 2, C.FLAGS))
_COPY = Kind("copy_response", (Part("format", 1, C.FLAGS), *_FORMATS))
_REPORT = (Repeat(b"\0", (Part("field{}", 1, C.TYPE), Part("text{}", b"\0"))),)
_TARGET = (Part("what", 1, C.TYPE), Part("name", b"\0"))
_COLUMN = (
    Part("name{}", b"\0"),
    number("table{}", 4),
    number("attribute{}", 2),
    number("type{}", 4, C.TYPE),
    number("size{}", 2, C.LENGTH),
    number("modifier{}", 4),
    number("format{}", 2, C.FLAGS),
)

_BOTH: dict[bytes, Kind | Kinds | Expected] = {b"d": Expected(5, COPIED), b"c": Kind("copy_done")}

_REPLIES: dict[bytes, Kind | Kinds | Expected] = {
    b"R": Kinds(
        5,  # the method: 0 is success
        {b"\0\0\0\0": Kind("authentication_ok", (_METHOD,))},
        other=Kind("authentication", (_METHOD, Part("data", cls=C.PROTOCOL))),
    ),
    b"K": Kind("backend_key_data", _KEY),
    b"S": Kind("parameter_status", (Part("name", b"\0"), Part("value", b"\0"))),
    b"v": Kind("negotiate_protocol_version", (number("version", 4, C.PROTOCOL), Part("options"))),
    b"Z": Kind("ready_for_query", (Part("status", 1, C.FLAGS),)),
    b"T": Kind("row_description", _list("columns", *_COLUMN)),
    b"D": Kind("data_row", _values("column"), lazy=True),
    b"C": Kind("command_complete", (Part("tag", b"\0"),)),
    b"E": Kind("error_response", _REPORT),
    b"N": Kind("notice_response", _REPORT),
    b"A": Kind(
        "notification_response",
        (number("process", 4), Part("channel", b"\0"), Part("payload", b"\0")),
    ),
    b"t": Kind("parameter_description", _TYPES),
    b"1": Kind("parse_complete"),
    b"2": Kind("bind_complete"),
    b"3": Kind("close_complete"),
    b"I": Kind("empty_query_response"),
    b"n": Kind("no_data"),
    b"s": Kind("portal_suspended"),
    b"V": Kind(
        "function_call_response",
        (number("value.length", 4, C.LENGTH), Part("value", "value.length")),
    ),
    **dict.fromkeys((b"G", b"H", b"W"), _COPY),
    **_BOTH,
}

_REQUESTS: dict[bytes, Kind | Kinds | Expected] = {
    b"Q": Kind("query", (Part("sql", -1),)),  # up to the zero byte at its end
    b"P": Kind("parse", (Part("statement", b"\0"), Part("sql", b"\0"), *_TYPES)),
    b"B": Kind(
        "bind",
        (
            Part("portal", b"\0"),
            Part("statement", b"\0"),
            *_FORMATS,
            *_values("param"),
            *_list("results", number("result{}", 2, C.FLAGS)),
        ),
    ),
    b"D": Kind("describe", _TARGET),
    b"C": Kind("close", _TARGET),
    b"E": Kind("execute", (Part("portal", b"\0"), number("rows", 4))),
    b"S": Kind("sync"),
    b"H": Kind("flush"),
    b"X": Kind("terminate"),
    b"F": Kind(
        "function_call",
        (number("function", 4), *_FORMATS, *_values("param"), number("result", 2, C.FLAGS)),
    ),
    b"f": Kind("copy_fail", (Part("reason", b"\0"),)),
    b"p": Kind("password", (_SECRET,)),
    **_BOTH,
}


def _typed_frames(kinds: dict[bytes, Kind | Kinds | Expected]) -> Frames:
    return Frames(length_at=1, length_adds=1, largest=1 << 30, parts=_HEADER, kinds=Kinds(0, kinds))


_DOWN = _typed_frames(_REPLIES)
# https://www.postgresql.org/docs/current/protocol-flow.html, "GSSAPI Session Encryption"
_SEALED = Frames(
    largest=16_384,
    parts=(number("length", 4, C.LENGTH), Part("fragment")),
    kinds=Kind("application_data"),
)


def _encryption(accepted: bytes, then: Frames) -> Frames:
    """Return the one byte that answers a request for encryption.

    An old server sends an error instead.
    """
    return Frames(
        first=accepted + b"N",
        length_size=0,
        length_adds=1,
        parts=(Part("answer", 1, C.FLAGS),),
        kinds=Kinds(
            0, {accepted: Kind("encryption_accepted", then=then)}, other=Kind("encryption_refused")
        ),
        otherwise=_DOWN,
    )


_UP = Frames(  # the first packet has no type, so it begins with a zero of its length
    first=b"\0",
    length_adds=0,
    largest=10_000,  # MAX_STARTUP_PACKET_LENGTH in PostgreSQL's source
    parts=(number("length", 4, C.LENGTH),),
    kinds=Kinds(
        4,
        {
            b"\x00\x03": Kind("startup", (number("version", 4, C.PROTOCOL), _OPTIONS)),
            b"\x04\xd2": Kinds(
                6,
                {
                    b"\x16\x2e": Kind("cancel_request", (_CODE, *_KEY)),
                    b"\x16\x2f": Kind("ssl_request", (_CODE,), answer=_encryption(b"S", RECORDS)),
                    b"\x16\x30": Kind(
                        "gssenc_request", (_CODE,), answer=_encryption(b"G", _SEALED)
                    ),
                },
            ),
        },
    ),
    otherwise=_typed_frames(_REQUESTS),
)


# -- what the messages mean ------------------------------------------------------------------------

_CATALOGUE = re.compile(r"\b(?:pg_(?!notify\b)|information_schema\b)", re.IGNORECASE)
_SETTING = re.compile(rb"\bset_config\(\s*'search_path'|\bpg_is_in_recovery\(", re.IGNORECASE)
"""Matches the statements with which a restore begins."""


def _is_setup(message: WholeMessage) -> bool:
    """Return whether a message explores the server or has the effect of SET.

    Drivers explore the server to look up types.
    """
    asks = message.kind in ("query", "parse") and _SETTING.search(message.data, 0, 200)
    return bool(asks or _CATALOGUE.search(message.identity))


def _error(message: WholeMessage) -> str:
    """Return the SQLSTATE of an error."""
    code = _SQLSTATE.search(message.data) if message.kind == "error_response" else None
    return code[1].decode() if code is not None else ""


_SQLSTATE = re.compile(rb"\0C([0-9A-Z]{5})\0")


def _operation(message: WholeMessage) -> WireOperation:
    if message.kind == "notification_response":
        return WireOperation(OperationKind.DELIVER)
    if message.kind == "function_call":  # it has the identity of the statement before it
        return WireOperation()
    return sql_operation(message, standard=True)


_OPTIONAL = frozenset(
    {"parse", "describe", "close", "flush", "sync"}
    | {"parse_complete", "parameter_description", "close_complete", "notice_response"}
)


def _part(message: WholeMessage) -> CallPart:
    kind = message.kind
    return CallPart(
        is_optional=kind in _OPTIONAL,
        is_preamble=kind in ("bind_complete", "no_data"),
        is_main=kind in ("bind", "command_complete"),
    )


def _transaction(reply: WholeMessage) -> TransactionStatus | None:
    """Return the status. The COMMIT of a failed transaction gets no error, but the tag ROLLBACK."""
    if reply.kind == "error_response":
        return TransactionStatus.FAILED
    if reply.kind == "command_complete" and reply.content_of("tag") == b"ROLLBACK":
        return TransactionStatus.FAILED
    if reply.kind != "ready_for_query":
        return None
    return TransactionStatus.IDLE if reply.content_of("status") == b"I" else TransactionStatus.OPEN


_SETUP = (
    "STARTUP SET SHOW KEEPALIVE STATUS FEEDBACK gssenc_request encryption_accepted "
    "encryption_refused terminate"
)
WIRE = PostgresWire(
    "postgres",
    _UP,
    down=_DOWN,
    opening=rb"\x00\x00..(\x00\x03\x00.[a-z_]|\x04\xd2\x16[\x2e-\x30])",
    setup={*_SETUP.split(), *TLS_SETUP},
    session=PostgresSession,
    identity="SELECT ... FROM account",
    renamed={
        "column{}": "column.NAME",
        "column{}.length": "column.NAME.length",
        "rows": (
            "column.NAME",
            "column.NAME.length",
            "columnN",
            "old.NAME",
            "old.NAME.length",
            "oldN",
        ),
    },
    about=ProtocolInfo(
        values=data_in_postgres,
        error=_error,
        is_setup=_is_setup,
        opaque=OPAQUE,
        unread=unread_in_postgres,
        schemes={"postgres": 5432, "postgresql": 5432},
        usual=("query", "data_row"),
        state="straybit.engine.state.sources:postgres_state",
        readable=(
            "add sslmode=disable to the database's URL, or set PGSSLMODE=disable (not for JDBC)"
        ),
        remedy="PostgreSQL has no checksum on the wire: connect with sslmode=require",
        role=ServerRole.STORE,
        operation=_operation,
        query_words=lambda message: sql_words(message, standard=True),
        query_text=lambda message: sql_text(message, standard=True),
        part=_part,
        transaction=_transaction,
        has_tables=True,
        reset_command="psql -U postgres -c 'delete from {}'",
        row_reader="straybit.engine.state.readers.postgres:PostgresReader",
    ),
)
