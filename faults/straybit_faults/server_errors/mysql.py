"""The errors of MySQL and MariaDB.

A deadlock rolls back the whole transaction. A refused write leaves it open.
"""

from __future__ import annotations

import re

from straybit_faults.server_errors.model import ErrorRecipe, StandIn, changes_rows
from straybit_faults.wire import Parser
from straybit_faults.wires.framed import FramedParser
from straybit_faults.wires.mysql_session import MysqlSession

_QUERY, _PING = b"\x03", b"\x0e"
_QUERY_ATTRIBUTES = 0x800_0000  # with this flag of the login, each query has a list of them
_NO_ATTRIBUTES = b"\0\1"

_OK = re.compile(rb"\A.\0\0\x01\0\0\0.{4,}", re.DOTALL)
"""The reply to both stand-ins. It has no marker, so no other reply may be on its way."""


def _packet(number: int, content: bytes) -> bytes:
    return len(content).to_bytes(3, "little") + bytes((number,)) + content


def _error(code: int, state: str, text: str) -> bytes:
    return _packet(1, b"\xff" + code.to_bytes(2, "little") + f"#{state}{text}".encode())


def _idle_session(parser: Parser) -> MysqlSession:
    """Return the parser's session. Raises ValueError if more than one request is unanswered."""
    session = parser.session if isinstance(parser, FramedParser) else None
    if not isinstance(session, MysqlSession) or len(session.waiting) > 1:
        raise ValueError("another request on its connection still waits for its reply")
    return session


def _roll_back(_: str, parser: Parser) -> StandIn:
    has_attributes = _idle_session(parser).flags & _QUERY_ATTRIBUTES
    head = _QUERY + _NO_ATTRIBUTES if has_attributes else _QUERY
    return StandIn(_packet(0, head + b"ROLLBACK"), _OK)


def _do_nothing(_: str, parser: Parser) -> StandIn:
    _idle_session(parser)
    return StandIn(_packet(0, _PING), _OK)


_DEADLOCK = "Deadlock found when trying to get lock; try restarting transaction"
_READ_ONLY = (
    "The MySQL server is running with the --read-only option so it cannot execute this statement"
)

ERRORS = (
    ErrorRecipe(
        name="deadlock",
        kinds=("query", "execute"),
        applies=changes_rows,
        reply=_error(1213, "40001", _DEADLOCK),
        stand_in=_roll_back,
    ),
    ErrorRecipe(
        name="read_only",
        kinds=("query", "execute"),
        applies=changes_rows,
        reply=_error(1290, "HY000", _READ_ONLY),
        stand_in=_do_nothing,
        follows_failover=True,
    ),
)
