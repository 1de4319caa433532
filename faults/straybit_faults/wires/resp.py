"""The wire `resp`: the Redis protocols RESP2 and RESP3.

Source: https://redis.io/docs/latest/develop/reference/protocol-spec/

Kinds: `command` (up), `reply` and `push` (down).
A replica gets a `snapshot`,
then a `replicated` message for each command that its primary carried out.
Fields of a command: `count` (of its arguments), `name`, `arg1`, `arg2`, ...
Fields of a reply: `type`, and either `value` or `item0`, `item1`, ... in order;
a missing value counts, too.
Identity of a command: its name in capitals and its first argument, such as `SET order:7`.
`AUTH` with only a password is called `AUTH default`, after the user that it logs in.
A reply has the identity of its command, as long as each command has exactly one reply.
The identity of a push message consists of its first two items.

A message is recognised as soon as the length of its last part is known,
so a large last value is not held back.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping

from straybit_faults.about import COUNT, ProtocolInfo, Value, WholeMessage, whole
from straybit_faults.operation import ServerRole
from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Message,
    Part,
)
from straybit_faults.wires.bounded import Pending
from straybit_faults.wires.resp_operations import resp_operation, resp_part, resp_transaction
from straybit_faults.wires.resp_skimming import (
    is_exchange,
    is_one_reply,
    is_ordinary_command,
    split_array,
)
from straybit_faults.wires.resp_streams import name_arguments, name_items
from straybit_faults.wires.snapshot import values_at
from straybit_faults.wires.sql import rename_value

SMALL = 4_096
"""A last value of up to this many bytes is waited for,
because it may be the key that an identity needs.
"""

MAX_LINE = 65_536
MAX_DEPTH = 16
MAX_FIELDS = 256
"""Maximum number of named parts in a message; further parts cannot be aimed at."""

_INLINE = re.compile(rb"[A-Za-z\"' \r\n]")
"""Matches the first byte of a command typed by hand."""

MAX_PIPELINED = 16_384
"""Maximum number of commands without a reply; beyond that, replies have no identity."""

_UNPAIRED = re.compile("[PS]?(UN)?SUBSCRIBE|MONITOR|CLIENT REPLY", re.IGNORECASE)
"""Commands after which replies cannot be counted."""

_WORD = re.compile(rb"""(?:"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\S)+""")
"""Matches a word of a command typed by hand."""

_MARK = 40
"""Number of random bytes that end a snapshot whose length was unknown at its beginning."""

_SCALARS = b"+-:,(#_"
_BULKS = b"$!="
_SIZED = b"*~>%|"


class _Commands(Pending[str | list[bytes]]):
    """The commands that wait for a reply: their identities, or their first words if skimmed."""

    __slots__ = ("replicates", "unreadable")

    def __init__(self, limit: int = MAX_PIPELINED) -> None:
        super().__init__(limit)
        self.replicates = False
        """Whether the client asked to be a replica."""
        self.unreadable = ""
        """The reason why the server's side cannot be read; empty if it can."""


class RespParser(BaseParser):
    """Parses one direction; see the module."""

    def __init__(self, commands: _Commands, kind: str) -> None:
        self.commands = commands
        # a client sends `command`; a server `reply`, and to a replica `snapshot`, then `replicated`
        self._kind = kind
        self._mark = b""  # ends the current snapshot
        self.skim = self._skim_command if kind == "command" else self._skim_reply
        self._begin()

    @property
    def unanswered(self) -> int | None:
        """Return the number of commands whose reply has not begun, or None if it is unknown."""
        return None if self.commands.lost or self.commands.replicates else len(self.commands)

    def _begin(self) -> None:
        self._pos = 0  # how much of the message has been read
        self._stack = [1]  # number of missing parts at each depth
        self._parts: list[tuple[int, int]] = []  # offset and length of each value

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next message, a part of a snapshot, or an empty command between messages."""
        if self._kind != "command":
            if self.commands.unreadable:
                raise ValueError(self.commands.unreadable)
            if self.commands.replicates and data[:1] == b"\n" and not self._mark:
                return Part(1)  # the primary sends line ends while it prepares a snapshot
            if self.commands and self.commands[0] == "SYNC" and data[:1] != b"-":
                self.commands.popleft()
                self._kind = "snapshot"
            if self._kind == "snapshot":
                return self._snapshot(data)
        while any(self._stack):
            need = self._part(data)
            if need:
                return need
            while len(self._stack) > 1 and not self._stack[-1]:
                self._stack.pop()
        found = self._message(data) if self._parts or self._kind == "reply" else Part(self._pos)
        self._begin()
        return found

    def _skim_command(self, data: bytes) -> bool:
        """Take `data` if it is one ordinary command."""
        lines = split_array(data)
        if lines is None or not is_ordinary_command(lines[2]):
            return False
        self.commands.add(lines[2:5:2])
        return True

    def _skim_reply(self, data: bytes) -> bool:
        """Take `data` if it is one reply to a command that was skimmed."""
        commands = self.commands
        if commands.replicates or commands.unreadable or self._kind != "reply":
            return False
        if not commands or isinstance(commands[0], str) or not is_one_reply(data):
            return False
        commands.popleft()
        return True

    def exchange_skimmer(self) -> Callable[[bytes, bytes], bool] | None:
        """Return the check for an ordinary exchange, if all earlier ones are complete."""
        commands = self.commands
        is_special = commands.replicates or commands.unreadable or commands.lost
        return None if commands or is_special else is_exchange

    def _snapshot(self, data: bytes) -> Message | Part | int:
        """Return the next part of a snapshot."""
        if self._mark:
            end = data.find(self._mark)
            if end == 0:
                self._mark, self._kind = b"", "replicated"
                return Part(_MARK, last=True)
            size = end if end > 0 else len(data) - _MARK + 1
            return Part(size, "value", 0, size) if size > 0 else _MARK
        stop = data.find(b"\r\n")
        if data[:1] != b"$" or (stop < 0 and len(data) > MAX_LINE):
            raise ValueError(f"{data[:20]!r} where a snapshot should be")
        if stop < 0:
            return len(data) + 1
        if data.startswith(b"$EOF:") and stop == 5 + _MARK:
            self._mark = data[5:stop]
            return Message("snapshot", stop + 2, (Field("value", stop + 2, None),), open=True)
        length = _number(data, 0, stop)
        self._kind = "replicated"
        return Message("snapshot", stop + 2 + length, (Field("value", stop + 2, length),))

    def _part(self, data: bytes) -> int:
        """Read one part, or the header of a nested one.

        Return how many bytes that needs, 0 if it is done.
        """
        pos, kind = self._pos, data[self._pos : self._pos + 1]
        if not kind:
            return len(data) + 1
        if self._kind == "command" and not pos and kind != b"*":
            return self._inline(data)
        if kind not in _SCALARS + _BULKS + _SIZED:
            raise ValueError(f"{data[pos : pos + 20]!r} where a type should be")
        stop = data.find(b"\r\n", pos)
        if stop < 0:
            if len(data) - pos > MAX_LINE:
                raise ValueError(f"a line of more than {MAX_LINE} bytes")
            return len(data) + 1
        if kind in _SIZED:
            self._read_count(kind, data, stop)
            return 0
        start, length = (
            (stop + 2, _number(data, pos, stop)) if kind in _BULKS else (pos + 1, stop - pos - 1)
        )
        after = stop + 2 if kind in _SCALARS or length < 0 else start + length + 2
        if after > len(data) and (sum(self._stack) > 1 or length <= SMALL):
            return after
        self._stack[-1] -= 1
        self._parts.append((start, max(0, length)))
        self._pos = after
        return 0

    def _inline(self, data: bytes) -> int:
        """Read a command typed by hand: words on one line, with an optional carriage return."""
        stop = data.find(b"\n")
        if _INLINE.match(data) is None or (stop < 0 and len(data) > MAX_LINE):
            raise ValueError(f"{data[:20]!r} where a command should be")
        if stop < 0:
            return len(data) + 1
        self._parts = [(word.start(), len(word[0])) for word in _WORD.finditer(data, 0, stop)]
        self._pos = stop + 1
        self._stack = [0]
        return 0

    def _read_count(self, kind: bytes, data: bytes, stop: int) -> None:
        count = _number(data, self._pos, stop) * (2 if kind in b"%|" else 1)
        if len(self._stack) >= MAX_DEPTH:
            raise ValueError(f"nested deeper than {MAX_DEPTH}")
        self._pos = stop + 2
        if kind != b"|":  # an attribute precedes the value it describes
            self._stack[-1] -= 1
        if count > 0:
            self._stack.append(count)
        elif count < 0 and len(self._stack) > 1:  # a list that is missing, among other items
            self._parts.append((self._pos, 0))

    def _message(self, data: bytes) -> Message:
        is_reply, is_list = self._kind == "reply", data[0] in _SIZED
        kind = "push" if is_reply and data[:1] == b">" else self._kind
        identity = self._identity(kind, data)
        is_login = kind == "command" and (identity or "").startswith(("AUTH ", "HELLO "))
        fields = [Field("type", 0, 1, FieldClass.TYPE)] if is_reply else []
        if is_list:
            fields.append(Field("count", 1, data.index(b"\r\n") - 1, FieldClass.LENGTH))
        for index, (at, length) in enumerate(self._parts[:MAX_FIELDS]):
            if is_reply:
                fields.append(Field(f"item{index}" if is_list else "value", at, length))
            elif index:
                fields.append(
                    Field(
                        f"arg{index}",
                        at,
                        length,
                        FieldClass.PROTOCOL if is_login else FieldClass.PAYLOAD,
                    )
                )
            else:
                fields.append(Field("name", at, length, FieldClass.TYPE))
        return Message(
            kind,
            self._pos,
            tuple(fields),
            identity,
            unnamed="" if identity else self.commands.lost,
            is_empty=is_reply and self._is_empty(data, identity or ""),
        )

    def _is_empty(self, data: bytes, command: str) -> bool:
        """Return whether a reply is null, an empty list, or a list of streams without entries.

        After MULTI, replies are empty too: the results come with that to EXEC.
        """
        if not self._parts or data.startswith((b"$-1", b"_", b"+QUEUED\r")):
            return True
        if command.startswith("XREAD") and data[0] in _SIZED:
            streams = _number(data, 0, data.index(b"\r\n"))
            return len(self._parts) == streams
        return False

    def _identity(self, kind: str, data: bytes) -> str | None:
        if kind == "reply":
            command = self.commands.popleft() if self.commands else None
            identity = _name_command(command) if isinstance(command, list) else command
            if identity is not None and identity.startswith("PSYNC") and data[:1] == b"+":
                self._kind = "snapshot" if data.startswith(b"+FULLRESYNC") else "replicated"
            return identity
        words = [data[at : at + length] for at, length in self._parts[:2] if length <= SMALL]
        identity = _name_command(words)
        if kind == "command":
            if len(self._parts) == 2 and identity.startswith("AUTH "):
                identity = "AUTH default"
            self._await_reply(identity)
        return identity

    def _await_reply(self, command: str) -> None:
        if _UNPAIRED.match(command):
            self.commands.lose(f"after {command}, replies cannot be matched to commands")
        elif command.upper() == "REPLCONF ACK":  # has no reply
            if not self.commands.replicates:
                self.commands.unreadable = "the connection of a replica, which was open already"
        else:
            self.commands.replicates = self.commands.replicates or command.partition(" ")[0] in (
                "SYNC",
                "PSYNC",
            )
            self.commands.add(command)


def _name_command(words: list[bytes]) -> str:
    """Return the identity of a command that begins with these words."""
    texts = [word.decode(errors="backslashreplace") for word in words if len(word) <= SMALL]
    return " ".join([text.upper() for text in texts[:1]] + texts[1:])


def _number(data: bytes, pos: int, stop: int) -> int:
    text = data[pos + 1 : stop]
    if not (text.removeprefix(b"-").isdigit() and len(text) < 16):
        raise ValueError(f"{text[:20]!r} where a length should be")
    return int(text)


# -- what the messages mean ------------------------------------------------------------------------

_OPTIONS = frozenset(
    b"EX PX EXAT PXAT KEEPTTL NX XX GT LT CH INCR GET ANY MATCH COUNT TYPE LIMIT WITHSCORES "
    b"WITHVALUES WITHDIST "
    b"BYSCORE BYLEX REV BY ASC DESC ALPHA STORE WEIGHTS AGGREGATE MAXLEN MINID NOMKSTREAM STREAMS "
    b"BLOCK GROUP NOACK "
    b"FIELDS REPLACE ABSTTL IDLE TIME RETRYCOUNT FORCE JUSTID LEFT RIGHT BEFORE AFTER ASYNC SYNC "
    b"* ~ = $ > + -".split()
)
"""Words of commands; a flip there is a syntax error, whatever the data."""

_CODE = frozenset({"EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "FCALL", "FCALL_RO"})
"""Commands whose first two arguments are a program, or its name, and a number of keys."""

_ABOUT_SERVERS = frozenset(
    {
        "ACL",
        "CLUSTER",
        "COMMAND",
        "CONFIG",
        "DEBUG",
        "FUNCTION",
        "INFO",
        "LATENCY",
        "MEMORY",
        "MODULE",
        "PING",
    }
    | {"REPLCONF", "SCRIPT", "SENTINEL", "WAIT"}
)
"""Commands without data."""

_HASHES = {"HSET": 1, "HMSET": 1, "HSETNX": 1, "HGETALL": 0, "MSET": 0, "MSETNX": 0}
"""Commands with pairs of a name and a value, and where these begin."""

_EVENT = re.compile(rb"[ps]?message|invalidate|(?P<confirms>[ps]?(?:un)?subscribe)")
"""Matches the first item of what a subscriber gets."""


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield keys, arguments and replies, but not a status such as `OK`."""
    if message.kind == "snapshot":
        start = next(field.at for field in message.fields)
        yield from (
            Value(name, "value", at, end - at)
            for name, at, end in values_at(message.data, start)
            if end > at
        )
        return
    command = message.identity.partition(" ")[0]
    if command in _ABOUT_SERVERS or message.data[:1] == b"!":
        return
    fields = [field for field in message.fields if field.cls is FieldClass.PAYLOAD]
    texts = [message.data[field.at : field.at + (field.length or 0)] for field in fields]
    if message.kind in ("reply", "push"):
        is_unasked = (
            message.kind == "push" or message.identity == "reply"
        )  # in RESP2, events are unnamed replies
        event = _EVENT.fullmatch(texts[0]) if is_unasked and len(texts) > 1 else None
        if event is not None and event["confirms"]:
            return
        entries = name_items(message, fields, texts)
        for index, field in enumerate(fields):
            if _type_of(message, field) not in (b"+", b"-") and (index or event is None):
                value = whole(message, field, _reply_name(message, texts, index))
                yield rename_value(value, entries.get(index, ""))
        return
    entries = name_arguments(texts) if command == "XADD" else {}
    options = _options(message, command, texts) - entries.keys()
    for index, field in enumerate(fields):
        if index not in options and (name := _argument_name(command, texts, index)):
            yield rename_value(whole(message, field, name), entries.get(index, ""))


def _type_of(message: WholeMessage, field: Field) -> bytes:
    """Return the type of an item that is written on one line; for other items, a line feed."""
    return message.data[field.at - 1 : field.at]


def _options(message: WholeMessage, command: str, texts: list[bytes]) -> set[int]:
    """Return the places of the arguments that are keywords of the command.

    go-redis writes them all in lower case.
    """
    if command in _HASHES:
        return set()
    name = next(
        (message.data[field.at : field.at + 1] for field in message.fields if field.name == "name"),
        b"",
    )
    words = [text.upper() for text in texts] if name.islower() and len(texts) > 2 else texts
    first = 0 if command.startswith("XREAD") else 1  # other commands begin with a key
    return {index for index in range(first, len(words)) if words[index] in _OPTIONS}


def _reply_name(message: WholeMessage, texts: list[bytes], index: int) -> str:
    if message.data[:1] == b":":
        return COUNT
    return _hash_name(message.identity.partition(" ")[0], texts, index) or (
        "value" if len(texts) == 1 else "item"
    )


def _argument_name(command: str, texts: list[bytes], index: int) -> str:
    """Return what to call an argument; an empty string if it is not data."""
    if command in _CODE and index < 2:
        return ""
    name = _hash_name(command, texts, index)
    if name or index == 0:
        return name or "key"
    return "value" if len(texts) == 2 else f"arg{index + 1}"


def _hash_name(command: str, texts: list[bytes], index: int) -> str:
    """Return the name that stands before a value in a hash; `name` for the name itself."""
    start = _HASHES.get(command)
    if start is None or index < start:
        return ""
    return (
        "name" if (index - start) % 2 == 0 else texts[index - 1].decode(errors="backslashreplace")
    )


def _error(message: WholeMessage) -> str:
    """Return the first word of an error, such as `WRONGTYPE`.

    The reply to EXEC has errors among its items.
    """
    if message.data[:1] in (b"-", b"!"):
        line = message.data.split(b"\r\n")[message.data[:1] == b"!"]
    else:
        errors = (field for field in message.fields if _type_of(message, field) == b"-")
        line = next(
            (message.data[field.at : field.at + (field.length or 0)] for field in errors), b""
        )
    return line.lstrip(b"-").split(b" ")[0].decode("latin-1")


_ABOUT = ProtocolInfo(
    values=_data,
    error=_error,
    schemes={"redis": 6379, "rediss": 6379, "valkey": 6379, "valkeys": 6379},
    state="straybit.engine.state.sources:redis_state",
    remedy=(
        "Redis and Valkey have no checksum on the wire: "
        "use TLS (rediss://), or store a checksum with each value"
    ),
    role=ServerRole.STORE,
    operation=resp_operation,
    part=resp_part,
    transaction=resp_transaction,
    member_names=frozenset({"name"}),
    reset_command="redis-cli flushdb",
    row_reader="straybit.engine.state.readers.redis:RedisReader",
)


class RespWire(BaseWire):
    """Redis' protocol."""

    name = "resp"
    kinds: Mapping[str, Direction | None] = {
        "command": Direction.UP,
        **dict.fromkeys(("reply", "push", "snapshot", "replicated"), Direction.DOWN),
    }
    identity = "SET key"
    setup = frozenset({"AUTH", "CLIENT", "HELLO", "READONLY", "SELECT"})
    about = _ABOUT
    unasked = b">"  # the first byte of a message that answers no command
    opening = rb"\*[1-9][0-9]*\r\n\$[1-9][0-9]*\r\n"

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        commands = _Commands(MAX_PIPELINED)
        return Conversation(RespParser(commands, "command"), RespParser(commands, "reply"))

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return a command's name and arguments, or a reply's type and its value or items."""
        if kind == "snapshot":
            return (("value", FieldClass.PAYLOAD, None),)
        names = (
            ("name", "argN") if kind in ("command", "replicated") else ("type", "value", "itemN")
        )
        classes = {"count": FieldClass.LENGTH, "name": FieldClass.TYPE, "type": FieldClass.TYPE}
        return tuple(
            (name, classes.get(name, FieldClass.PAYLOAD), None) for name in ("count", *names)
        )


WIRE = RespWire()
