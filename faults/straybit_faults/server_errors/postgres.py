"""The errors of PostgreSQL.

Any error aborts the transaction, and makes the server skip requests up to the next `sync`.
The server sends an error at once, so a connection can break between it and `ready_for_query`.
There is no `read_only`: a primary restarts to become a standby, which closes its connections.
"""

from __future__ import annotations

import re

from straybit_faults.about import WholeMessage
from straybit_faults.server_errors.model import MARKER, ErrorRecipe, StandIn, changes_rows
from straybit_faults.wire import Parser

_COMPLAINT = re.compile(
    rb"E\0\0..S(?:[^\0]+\0){2,3}M[^\0]*%s[^\0]*\0(?:[^\0]+\0)*\0" % MARKER, re.DOTALL
)


def _message(type_: bytes, content: bytes) -> bytes:
    return type_ + (4 + len(content)).to_bytes(4) + content


def _error(state: str, text: str) -> bytes:
    return _message(b"E", f"SERROR\0VERROR\0C{state}\0M{text}\0\0".encode())


def _failing_request(kind: str, _: Parser) -> StandIn:
    """Return a query with a syntax error, or the use of an unknown statement or portal."""
    if kind == "query":
        return StandIn(_message(b"Q", MARKER + b"\0"), _COMPLAINT)
    if kind == "parse":
        return StandIn(_message(b"P", b"\0" + MARKER + b"\0" + bytes(2)), _COMPLAINT)
    if kind == "bind":
        return StandIn(_message(b"B", b"\0" + MARKER + b"\0" + bytes(6)), _COMPLAINT)
    return StandIn(_message(b"E", MARKER + b"\0" + bytes(4)), _COMPLAINT)


def _is_sent_for_each_write(request: WholeMessage) -> bool:
    """Leave out the `parse` of a named statement, which a driver may send only once."""
    is_named = any(field.name == "statement" and field.length for field in request.fields)
    return changes_rows(request) and not (request.kind == "parse" and is_named)


ERRORS = (
    ErrorRecipe(
        name="deadlock",
        kinds=("query", "execute"),
        applies=changes_rows,
        reply=_error("40P01", "deadlock detected"),
        stand_in=_failing_request,
    ),
    ErrorRecipe(
        name="error_and_close",
        kinds=("query", "parse", "bind"),
        applies=_is_sent_for_each_write,
        reply=_error("57014", "canceling statement due to user request"),
        stand_in=_failing_request,
        hangs_up=True,
    ),
)
