"""The wire `mysql`: the protocol of MySQL and MariaDB.

Source: https://dev.mysql.com/doc/dev/mysql-server/latest/PAGE_PROTOCOL.html

Commands have the documentation's names: `query`, `prepare`, `execute`, ...
A result consists of `columns`, a `column` for each, rows, and `end` or `ok`.
Each value has the name `column.NAME`.
A parameter's label is its column, if the statement tells. Query attributes are skipped.
Identity: the statement without its details,
such as `SELECT ... FROM account`, also for the whole answer.
After the client has begun to use TLS, messages are those of the wire `tls`.
"""

from __future__ import annotations

import msgspec

from straybit_faults.about import COUNT, ProtocolInfo, WholeMessage
from straybit_faults.numbers import Form
from straybit_faults.operation import CallPart, ServerRole, TransactionStatus
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Expected, Framed, Frames, Kind, Kinds, Part, Repeat, number
from straybit_faults.wires.mysql_session import LONGEST, MysqlSession
from straybit_faults.wires.sql import data_in_sql
from straybit_faults.wires.sql_operations import sql_operation, sql_text, sql_words
from straybit_faults.wires.tls import OPAQUE, RECORDS
from straybit_faults.wires.tls import SETUP as TLS_SETUP


def _text(name: str, cls: C = C.PAYLOAD) -> tuple[Part, Part]:
    return number(f"{name}.length", cls=C.LENGTH, form=Form.LENENC), Part(
        name, f"{name}.length", cls
    )


_HEADER = (number("length", 3, C.LENGTH), number("sequence", 1, C.PROTOCOL))
_TYPE, _REST = Part("type", 1, C.TYPE), Part("rest", cls=C.PROTOCOL)
_ID, _SQL = Part("statement", 4, C.PROTOCOL), Part("sql")
_STATUS, _WARNINGS = number("status", 2, C.FLAGS), number("warnings", 2, C.FLAGS)
_AUTHENTICATION = Kind("authentication", (_REST,))
_NAMES = [
    part
    for name in ("catalog", "schema", "table", "source", "name", "column")
    for part in _text(name, C.TYPE)
]
_SIZES = (Part("more", -13, C.TYPE), Part("sizes", 7, C.TYPE))
_QUERY = Kind("query", (_TYPE, _SQL))

_OTHERS = {
    **{
        1: "quit",
        2: "init_db",
        4: "field_list",
        9: "statistics",
        13: "debug",
        14: "ping",
        17: "change_user",
    },
    **{25: "close", 26: "reset", 27: "set_option", 28: "fetch", 31: "reset_connection"},
}
_COMMANDS: dict[bytes, Kind | Kinds] = {
    **{
        bytes([code]): Kind(name, (_TYPE, _ID if code in (25, 26, 28) else _REST))
        for code, name in _OTHERS.items()
    },
    b"\x03": Kinds(
        5, {b"\0\1": Kind("query", (_TYPE, Part("attributes", 2, C.FLAGS), _SQL))}, _QUERY
    ),  # MySQL 8
    b"\x16": Kind("prepare", (_TYPE, _SQL)),
    b"\x17": Kind("execute", (_TYPE, _ID, Part("options", 5, C.FLAGS), Part("values"))),
    b"\x18": Kind("send_long_data", (_TYPE, _ID, number("number", 2, C.TYPE), Part("data"))),
}
_VERSION = (Part("version", b"\0", C.PROTOCOL), Part("challenge", 18, C.PROTOCOL))
_ANSWERS = (
    Kind("greeting", (_TYPE, *_VERSION, Part("high_flags", 2, C.FLAGS), _REST)),
    _AUTHENTICATION,
    Kind(
        "ok",
        (
            _TYPE,
            *(number(one, form=Form.LENENC) for one in (COUNT, "new_id")),
            _STATUS,
            _WARNINGS,
            _REST,
        ),
    ),
    Kind(
        "columns",
        (number("columns", cls=C.LENGTH, form=Form.LENENC), Part("described", 1, C.FLAGS), _REST),
    ),
    Kind("column", (*_NAMES, *_SIZES, _TYPE, number("flags", 1, C.FLAGS), _REST)),
    Kind("row", (Repeat(None, _text("column{}")),)),
    Kind("binary_row", (_TYPE, Part("values"))),
    Kind("end", (_TYPE, _WARNINGS, _STATUS)),
    Kind(
        "prepared",
        (_TYPE, _ID, number("columns", 2, C.LENGTH), number("params", 2, C.LENGTH), _REST),
    ),
    Kind("wants_file", (_TYPE, _REST)),
    Kind("text", (Part("text"),)),
)
_WHY = (_TYPE, number("code", 2, C.TYPE), Part("mark", 1, C.TYPE), Part("state", 5), _REST)
# MariaDB reports the progress of a long statement as an error with the code 65535.
_ERROR = Kinds(
    5, {b"\xff\xff": Kind("progress", (_TYPE, _REST))}, Kind("error", _WHY, error="state")
)


def _packets(kinds: Kinds | Expected) -> Frames:
    return Frames(
        length_size=3, length_adds=4, little=True, largest=LONGEST, parts=_HEADER, kinds=kinds
    )


_DOWN = _packets(Expected(4, {"error": _ERROR, **{kind.name: kind for kind in _ANSWERS}}))
_TLS = Kind(
    "ssl_request", (_REST,), then=msgspec.structs.replace(RECORDS, otherwise=_DOWN)
)  # after the greeting
_COMMAND = Kinds(4, _COMMANDS, other=Kind("command", (_TYPE, _REST)))
_CONTINUED: dict[str, Kind | Kinds] = {
    "login": Kinds(0, {b"\x20\0\0": _TLS}, other=Kind("login", (Part("flags", 4, C.FLAGS), _REST))),
    "authentication": _AUTHENTICATION,
    "data": Kind("data", (Part("data"),)),
}

_IN_TRANSACTION = 0x01  # SERVER_STATUS_IN_TRANS
_OPTIONAL = frozenset({"prepare", "send_long_data", "reset", "close", "prepared", "progress"})


def _transaction(reply: WholeMessage) -> TransactionStatus | None:
    if reply.kind == "error":
        return TransactionStatus.FAILED
    status = reply.content_of("status")
    if not status:
        return None
    return TransactionStatus.OPEN if status[0] & _IN_TRANSACTION else TransactionStatus.IDLE


_SETUP = "LOGIN SET SHOW USE ROLLBACK INIT_DB PING CHANGE_USER RESET_CONNECTION SET_OPTION QUIT"
WIRE = Framed(
    "mysql",
    _packets(Kinds(3, {b"\0": _COMMAND}, Expected(3, _CONTINUED))),  # each command is number 0
    down=_DOWN,
    greeting=rb".{3}\0(\x0a[\d.]+[^\0]{0,60}\0|\xff..[\x20-\x7e])",
    setup={*_SETUP.split(), *TLS_SETUP},
    session=MysqlSession,
    identity="SELECT ... FROM account",
    renamed={
        "column{}": "column.NAME",
        "column{}.length": "column.NAME.length",
        "values": ("column.NAME", "columnN", "paramN"),
    },
    about=ProtocolInfo(
        values=data_in_sql,
        is_setup=lambda message: (
            "@@" in message.identity or "information_schema" in message.identity.lower()
        ),
        opaque=OPAQUE,
        schemes={"mysql": 3306, "mariadb": 3306},
        usual=("query", "row"),
        readable=(
            "connect with ssl_disabled=True (PyMySQL), "
            "sslMode=DISABLED&allowPublicKeyRetrieval=true (JDBC) "
            "or --ssl-mode=DISABLED --get-server-public-key (mysql)"
        ),
        remedy="MySQL has no checksum on the wire: use TLS",
        role=ServerRole.STORE,
        operation=sql_operation,
        query_words=sql_words,
        query_text=sql_text,
        part=lambda message: CallPart(is_optional=message.kind in _OPTIONAL),
        transaction=_transaction,
        has_tables=True,
        reset_command="mysql -e 'delete from {}'",
        row_reader="straybit.engine.state.readers.mysql:MysqlReader",
    ),
)
