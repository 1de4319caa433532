"""The wire `memcached`: Memcached's text protocol.

Source: https://github.com/memcached/memcached/blob/master/doc/protocol.txt

Kinds: `command` and `login` (up), `value` and `reply` (down).
Identity: a command with its first key, such as `set order:7`;
each `value` has its own key, as in `get order:7`.
A login looks like the first `set` of a connection,
so such a `set` counts as one if its value is a name and a word.
"""

from __future__ import annotations

import re
from collections.abc import Callable

import msgspec

from straybit_faults.about import ProtocolInfo, WholeMessage
from straybit_faults.operation import CallPart, OperationKind, ServerRole, WireOperation
from straybit_faults.wire import Direction, Field, FieldClass, Message
from straybit_faults.wires.bounded import Pending
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.lines import LineKind, Lines

MAX_LOGIN = 512
"""Number of bytes in which a name and a password fit."""

_KEY = rb" (?P<key>\S+)"
_QUIET = rb"(?P<quiet> noreply)?"
_STORE = rb"(?P<name>set|add|replace|append|prepend|cas)" + _KEY
_UP = (
    LineKind(
        "command",
        _STORE + rb" (?P<flags>\d+) (?P<exptime>-?\d+) (?P<size>\d{1,10})(?P<cas> \d+)?" + _QUIET,
    ),
    LineKind("command", rb"(?P<name>ms)" + _KEY + rb" (?P<size>\d{1,10})(?P<options>( .*)?)"),
    LineKind(
        "command", rb"(?P<name>delete|incr|decr|touch)" + _KEY + rb"(?: (?P<value>\d+))?" + _QUIET
    ),
    LineKind("command", rb"(?P<name>gats?) (?P<exptime>-?\d+)" + _KEY + rb"(?: (?P<keys>.*))?"),
    LineKind("command", rb"(?P<name>gets?)" + _KEY + rb"(?: (?P<keys>.*))?"),
    LineKind("command", rb"(?P<name>m[gdan])" + _KEY + rb"(?P<options>( .*)?)"),
    LineKind("command", rb"(?P<name>[a-z_]+)(?P<options>( .*?)??)" + _QUIET),
)
_DOWN = (
    LineKind("value", rb"VALUE" + _KEY + rb" (?P<flags>\d+) (?P<size>\d{1,10})(?P<cas> \d+)?"),
    LineKind("value", rb"VA (?P<size>\d{1,10})(?P<options>( .*)?)"),
    LineKind(
        "reply", rb"(?P<status>ERROR|CLIENT_ERROR|SERVER_ERROR)(?P<text>( .*)?)", error="status"
    ),
    LineKind("reply", rb"(?P<status>HD|EN|NF|NS|EX)(?P<options>( .*)?)"),
    LineKind("reply", rb"(?P<value>\d+)"),
    LineKind("reply", rb"(?P<status>[A-Z_]+)(?P<text>( .*)?)"),
)


class _Session(BaseSession):
    """Matches each reply to its command, since the server answers in order."""

    def __init__(self) -> None:
        self.waiting: Pending[str] = Pending()
        self.is_new = True

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Name a message after its command and key."""
        words = {
            one.name: text(one).decode(errors="backslashreplace")
            for one in message.fields
            if one.name in _WORDS
        }
        if message.kind == "command":
            return self._ask(message, words, text)
        identity = self.waiting[0] if self.waiting else None
        if "key" in words:  # one of several
            return msgspec.structs.replace(
                message, identity=f"{(identity or 'get').split(' ')[0]} {words['key']}"
            )
        echo, status = _ECHO.search(words.get("options", "")), words.get("status")
        if echo and not (identity or "").endswith(f" {echo[1]}"):
            identity = f"mg {echo[1]}" if message.kind == "value" else None  # of a quiet command
        elif identity == "mn" and status not in ("MN", "ERROR"):
            identity = None  # of a quiet command that does not ask for its key
        elif self.waiting and status != "STAT":
            self.waiting.popleft()
        return msgspec.structs.replace(message, identity=identity, unnamed=self.waiting.lost)

    def _ask(
        self, message: Message, words: dict[str, str], text: Callable[[Field], bytes]
    ) -> Message:
        name = words["name"]
        identity = f"{name} {words['key']}" if "key" in words else name
        value = message.fields[-1]
        if (
            self.is_new
            and name == "set"
            and (value.length or 0) < MAX_LOGIN
            and _LOGIN.fullmatch(text(value))
        ):
            fields = tuple(one.with_class(FieldClass.PROTOCOL) for one in message.fields)
            message = msgspec.structs.replace(message, kind="login", layout=fields)
        self.is_new = False
        is_quiet = "quiet" in words or (name in _META and " q" in words["options"])
        if not is_quiet and name != "quit":
            self.waiting.add(identity)
        return msgspec.structs.replace(message, identity=identity)


_WORDS = frozenset({"name", "key", "quiet", "options", "status"})
_LOGIN = re.compile(rb"[\w.@+-]+ \S+")
_ECHO = re.compile(r" k(\S+)")
"""The key in the reply to a meta command.

Quiet ones are not waited for, but reply to a hit or a failure.
"""
_META = frozenset({"mg", "ms", "md", "ma", "mn"})
_PROTOCOL = dict.fromkeys(
    ("name", "status", "cas", "quiet", "options", "text"), FieldClass.PROTOCOL
)

_WRITES = frozenset(
    {"set", "add", "replace", "append", "prepend", "cas", "delete", "incr", "decr", "touch"}
    | {"ms", "md", "ma", "flush_all"}
)
_RETRIEVALS = frozenset({"get", "gets", "gat", "gats"})


def _operation(message: WholeMessage) -> WireOperation:
    command = message.identity.partition(" ")[0]
    if command in ("get", "gets"):
        return WireOperation(OperationKind.READ)
    if command in _WRITES:
        return WireOperation(OperationKind.WRITE)
    return WireOperation()  # `gat` and `mg` may change a lifetime, or create an item


def _part(message: WholeMessage) -> CallPart:
    """Return the place of a message. The values of one retrieval have different identities."""
    command = message.identity.partition(" ")[0]
    if command not in _RETRIEVALS:
        return CallPart()
    if message.direction is Direction.UP:
        return CallPart(key=command, begins=True, awaits_reply=True)
    return CallPart(key=command, ends_reply=message.kind == "reply")


WIRE = Lines(
    "memcached",
    (*_UP, LineKind("login", _UP[0].pattern)),
    _DOWN,
    session=_Session,
    identity="set order:7",
    opening=rb"(set|add|replace|append|prepend|cas) \S+ \d+ -?\d+ \d+|(gets?|gats?|delete|incr|"
    rb"decr|touch|"
    rb"m[gsda]) \S+|"
    rb"(version|stats|flush_all|verbosity|mn)\b[^\r\n]*\r\n",
    setup=("login", "version", "verbosity", "stats", "quit"),
    classes={"flags": FieldClass.FLAGS, **_PROTOCOL},
    about=ProtocolInfo(
        schemes={"memcached": 11211},
        remedy=(
            "memcached has no checksum on the wire: use TLS, or store a checksum with each value"
        ),
        role=ServerRole.STORE,
        operation=_operation,
        part=_part,
    ),
)
