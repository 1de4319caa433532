"""Random conversations in HTTP, RESP and PostgreSQL's protocol,
written down with the owner of every byte.

Both sides are played here, so it is known what each of them means:
whether bytes after a refused upload are its body or the next request,
and which statement a reply belongs to.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from lines import Choices

from straybit_faults.wire import Direction

UP, DOWN = Direction.UP, Direction.DOWN


@dataclass(eq=False)
class Said:
    """A message, and where the bytes of its fields are in the stream."""

    direction: Direction
    kind: str
    identity: str | None
    start: int
    fields: dict[str, list[int]] = field(default_factory=dict)


class Script:
    """A conversation: what was sent, in order, and the messages that it consists of."""

    def __init__(self) -> None:
        self.sends: list[tuple[Direction, bytes]] = []
        self.sizes = {UP: 0, DOWN: 0}
        self.messages: list[Said] = []
        self.doubts = ""
        """Why an observer cannot know every owner, if that is so."""

    def begin(self, direction: Direction, kind: str, identity: str | None) -> Said:
        """Begin a message; nothing of it is sent yet."""
        self.messages.append(Said(direction, kind, identity, self.sizes[direction]))
        return self.messages[-1]

    def put(self, said: Said, *pieces: bytes | tuple[str, bytes]) -> Said:
        """Send bytes of a message; a pair is a field's name and its value."""
        sent = b""
        for piece in pieces:
            name, text = piece if isinstance(piece, tuple) else ("", piece)
            at = self.sizes[said.direction]
            if name:
                said.fields.setdefault(name, []).extend(range(at, at + len(text)))
            self.sizes[said.direction] += len(text)
            sent += text
        self.sends.append((said.direction, sent))
        return said

    def say(
        self,
        direction: Direction,
        kind: str,
        identity: str | None,
        *pieces: bytes | tuple[str, bytes],
    ) -> Said:
        """Send a whole message."""
        return self.put(self.begin(direction, kind, identity), *pieces)

    def noise(self, direction: Direction, text: bytes) -> None:
        """Send bytes that belong to no message."""
        self.sends.append((direction, text))
        self.sizes[direction] += len(text)


# -- HTTP ------------------------------------------------------------------------------------------

REFUSALS = (b"404 Not Found", b"401 Unauthorized", b"307 Temporary Redirect")


def http(choices: Choices) -> Script:
    """Requests, some of them pipelined, and uploads that are refused before they are sent."""
    script = Script()
    waiting: deque[tuple[bytes, str]] = deque()
    for number in range(1 + choices.below(5)):
        while waiting and choices.below(4):
            http_reply(script, choices, *waiting.popleft())
        if choices.below(5) == 1:
            script.noise(UP, choices.of((b"\r\n", b"\n", b"\r\n\r\n")))
        method = choices.of((b"GET", b"PUT", b"POST", b"HEAD", b"PUT", b"DELETE"))
        if method in (b"PUT", b"POST") and choices.below(2):
            while waiting:
                http_reply(script, choices, *waiting.popleft())
            if not expecting(script, choices, method, number):
                return script
        else:
            waiting.append(http_request(script, choices, method, number))
    while waiting and choices.below(8):
        http_reply(script, choices, *waiting.popleft())
    return script


def http_request(script: Script, choices: Choices, method: bytes, number: int) -> tuple[bytes, str]:
    """A request that is sent at once."""
    said, name = http_head(script, choices, method, number)
    text = body_of(choices) if method in (b"PUT", b"POST") else b""
    if text and choices.below(3) == 1:
        script.put(said, b"Transfer-Encoding: chunked\r\n\r\n", *chunked(choices, text))
    else:
        script.put(
            said, b"Content-Length: %d\r\n\r\n" % len(text) if text else b"\r\n", ("body", text)
        )
    return method, name


def http_head(script: Script, choices: Choices, method: bytes, number: int) -> tuple[Said, str]:
    """The start of a request, up to the headers that describe its body."""
    target = b"/%d/%s" % (number, choices.of((b"a", b"k" * 30, b"q" * 1500)))
    name = f"{method.decode()} {target.decode()}"
    said = script.begin(UP, "request", name)
    script.put(
        said,
        ("method", method),
        b" ",
        ("target", target),
        b" ",
        ("version", b"HTTP/1.1"),
        b"\r\nHost: shop:80\r\n",
    )
    if choices.below(2):
        script.put(
            said,
            b"X_Time : ",
            ("header.x_time", b"noon"),
            b"\r\nX-Fold: ",
            ("header.x-fold", b"a,\r\n b"),
            b"\r\n",
        )
    return said, name


def body_of(choices: Choices) -> bytes:
    """A text, or one that looks like part of the protocol."""
    looks = (
        b"GET / HTTP/1.1\r\n\r\n",
        b"PUT",
        b"5\r\nabcde\r\n",
        b"\r\n",
        b"HTTP/1.1 200 OK\r\n\r\n",
    )
    text = bytes(97 + at % 26 for at in range(1 + choices.below(60)))
    return choices.of(looks) if choices.below(3) == 1 else text


def chunked(choices: Choices, text: bytes) -> Iterator[bytes | tuple[str, bytes]]:
    """A body in one or two chunks."""
    cut = choices.below(len(text))
    for part in (text[:cut], text[cut:]):
        if part:
            yield choices.of((b"%x\r\n", b"%X;a=b\r\n", b"%016x\r\n")) % len(part)
            yield "body", part
            yield b"\r\n"
    yield choices.of((b"0\r\n\r\n", b"0\r\nX-Sum: 1\r\n\r\n"))


def expecting(script: Script, choices: Choices, method: bytes, number: int) -> bool:
    """An upload whose client waits for `100 Continue`.

    Return whether the connection is still of use.
    """
    said, name = http_head(script, choices, method, number)
    text = body_of(choices)
    pieces = [*chunked(choices, text)] if choices.below(3) == 1 else [("body", text)]
    length = (
        b"Content-Length: %d" % len(text) if len(pieces) == 1 else b"Transfer-Encoding: chunked"
    )
    script.put(
        said,
        length
        + b"\r\n"
        + choices.of((b"Expect: 100-continue", b"expect:100-Continue"))
        + b"\r\n\r\n",
    )
    match choices.below(6):
        case 0 | 1:
            script.say(
                DOWN,
                "continue",
                name,
                ("version", b"HTTP/1.1"),
                b" ",
                ("status", b"100"),
                b" Go on\r\n\r\n",
            )
            script.put(said, *pieces)
            http_reply(script, choices, method, name)
        case 2:  # the client lost patience
            script.put(said, *pieces)
            http_reply(script, choices, method, name)
        case 3:
            http_refusal(script, choices, name)
        case 4:  # the client lost patience while the refusal was on its way
            http_refusal(script, choices, name)
            script.put(said, *pieces)
            script.doubts = (
                "a body that looks like a request, after a refusal"
                if text[:3] in (b"GET", b"PUT", b"\r\n")
                else ""
            )
        case _:
            http_refusal(script, choices, name)
            return False
    return not script.doubts


def http_refusal(script: Script, choices: Choices, name: str) -> None:
    """A final reply to a request whose body did not come."""
    status, _, reason = choices.of(REFUSALS).partition(b" ")
    text = choices.of((b"", b"no"))
    head = ("version", b"HTTP/1.1"), b" ", ("status", status), b" ", ("reason", reason)
    script.say(
        DOWN, "reply", name, *head, b"\r\nContent-Length: %d\r\n\r\n" % len(text), ("body", text)
    )


def http_reply(script: Script, choices: Choices, method: bytes, name: str) -> None:
    """A final reply, perhaps after a hint."""
    if choices.below(6) == 1:
        script.say(
            DOWN,
            "continue",
            name,
            ("version", b"HTTP/1.1"),
            b" ",
            ("status", b"103"),
            b" Hint\r\n\r\n",
        )
    status = choices.of((b"200", b"200", b"404", b"204", b"304"))
    said = script.begin(DOWN, "reply", name)
    script.put(
        said, ("version", b"HTTP/1.1"), b" ", ("status", status), b" ", ("reason", b"Well"), b"\r\n"
    )
    text = body_of(choices)
    if method == b"HEAD" or status in (b"204", b"304"):
        script.put(said, b"Content-Length: 500\r\n\r\n")
    elif choices.below(3) == 1:
        script.put(said, b"Transfer-Encoding: chunked\r\n\r\n", *chunked(choices, text))
    else:
        script.put(said, b"Content-Length: %d\r\n\r\n" % len(text), ("body", text))


# -- RESP ------------------------------------------------------------------------------------------


def resp(choices: Choices) -> Script:
    """Commands and their replies, with values that are missing and lines that nobody answers."""
    script = Script()
    waiting: deque[tuple[str, int]] = deque()
    mode = b""
    for _ in range(1 + choices.below(8)):
        while waiting and choices.below(3):
            resp_reply(script, choices, *waiting.popleft())
        if choices.below(4) == 1:
            script.noise(UP, choices.of((b"\r\n", b"\n", b"*0\r\n", b"  \r\n", b"*-1\r\n")))
        if choices.below(20) == 1:
            mode = choices.of((b"skip", b"OFF"))
            command(script, (b"client", b"reply", mode))
            script.doubts = "commands without a reply"
        name = choices.of((b"GET", b"get", b"MGET", b"SET", b"EXEC", b"PING"))
        keys = [
            choices.of((b"a", b"order:7", b"k" * 5000))
            for _ in range({b"MGET": 3, b"SET": 2}.get(name, 1))
        ]
        words = (name,) if name in (b"EXEC", b"PING") else (name, *keys)
        one = command(script, words, by_hand=choices.below(6) == 1)
        if not mode:
            waiting.append((one, len(keys)))
        mode = b"" if mode == b"skip" else mode
    while waiting:
        resp_reply(script, choices, *waiting.popleft())
    return script


def command(script: Script, words: tuple[bytes, ...], *, by_hand: bool = False) -> str:
    """Send a command; return its identity."""
    shown = [word.decode() for word in words[:2] if len(word) <= 4096]
    name = " ".join([shown[0].upper(), *shown[1:]])
    names = ["name", *(f"arg{index}" for index in range(1, len(words)))]
    pieces: list[bytes | tuple[str, bytes]] = []
    for one, word in zip(names, words, strict=True):
        pieces += [(one, word), b" "] if by_hand else [b"$%d\r\n" % len(word), (one, word), b"\r\n"]
    script.say(
        UP,
        "command",
        name,
        b"" if by_hand else b"*%d\r\n" % len(words),
        *pieces,
        b"\r\n" if by_hand else b"",
    )
    return name


def resp_reply(script: Script, choices: Choices, name: str, count: int) -> None:
    """Reply to a command; in RESP3, a push may come before."""
    if choices.below(6) == 1:
        pieces = (
            b"$10\r\n",
            ("item0", b"invalidate"),
            b"\r\n*1\r\n$1\r\n",
            ("item1", b"a"),
            b"\r\n",
        )
        script.say(DOWN, "push", "INVALIDATE a", (("type", b">")), b"2\r\n", *pieces)
    said = script.begin(DOWN, "reply", name)
    if name.startswith(("MGET", "EXEC")):
        script.put(said, ("type", b"*"), b"%d\r\n" % count)
        for index in range(count):
            script.put(said, *value(choices, f"item{index}"))
        return
    (kind, *rest) = value(choices, "value", nested=False)
    first = kind if isinstance(kind, bytes) else kind[1]
    script.put(said, ("type", first[:1]), first[1:], *rest)


def value(choices: Choices, name: str, *, nested: bool = True) -> list[bytes | tuple[str, bytes]]:
    """One value, which may be missing."""
    text = choices.of((b"19.99", b"", b"$5\r\n", b"v" * 5000))
    options: list[list[bytes | tuple[str, bytes]]] = [
        [b"$%d\r\n" % len(text), (name, text), b"\r\n"],
        [b"$-1\r\n"],
        [b"_\r\n"],
        [b":", (name, b"7"), b"\r\n"],
        [b"+", (name, b"OK"), b"\r\n"],
        [b"$%d\r\n" % len(text), (name, text), b"\r\n"],
        [b"*-1\r\n"],
    ]
    return choices.of(options if nested else options[:-1])


# -- PostgreSQL ------------------------------------------------------------------------------------


def packet(
    type_: bytes, *pieces: bytes | tuple[str, bytes]
) -> tuple[bytes | tuple[str, bytes], ...]:
    """A message's pieces after its type and length."""
    size = sum(len(piece if isinstance(piece, bytes) else piece[1]) for piece in pieces)
    return ("type", type_), (4 + size).to_bytes(4, "big"), *pieces


class Server:
    """PostgreSQL's side: what it still has to send, in order."""

    def __init__(self, script: Script, choices: Choices) -> None:
        self.script = script
        self.choices = choices
        self.left: deque[Callable[[], Any]] = deque()
        self.taken = ""
        """What the statement called `same` does, if there is one."""

    def owe(self, kind: str, name: str | None, *pieces: bytes | tuple[str, bytes]) -> None:
        """Add a message to send later."""
        self.left.append(lambda: self.script.say(DOWN, kind, name, *pieces))

    def go_on(self, *, to_the_end: bool = False) -> None:
        """Send some of it, or all."""
        while self.left and (to_the_end or self.choices.below(4)):
            self.left.popleft()()

    def done(self, name: str, tag: bytes) -> None:
        self.owe("command_complete", name, *packet(b"C", ("tag", tag), b"\0"))

    def ready(self, name: str) -> None:
        self.owe("ready_for_query", name, *packet(b"Z", ("status", b"I")))

    def failed(self, name: str) -> None:
        self.owe("error_response", name, *packet(b"E", b"SERROR\0Mno\0\0"))

    def rows(self, name: str, *, described: bool = True) -> None:
        """Two columns, and up to two rows in which values may be NULL."""
        if described:
            titles = (b"id", b"price")
            self.owe(
                "row_description",
                name,
                *packet(b"T", b"\0\2", *(title + b"\0" + bytes(18) for title in titles)),
            )
        for _ in range(self.choices.below(3)):
            texts = [self.choices.of((b"19.99", b"", None)) for _ in "12"]
            pieces: list[bytes | tuple[str, bytes]] = []
            for column, text in zip(("column.id", "column.price"), texts, strict=True):
                pieces += (
                    [b"\xff" * 4]
                    if text is None
                    else [len(text).to_bytes(4, "big"), (column, text)]
                )
            self.owe("data_row", name, *packet(b"D", b"\0\2", *pieces))
        self.done(name, b"SELECT 1")


def postgres(choices: Choices) -> Script:
    """Simple and prepared statements, pipelined, failing, and with data that is copied."""
    script = Script()
    server = Server(script, choices)
    if choices.below(4) == 1:
        script.say(UP, "ssl_request", None, b"\0\0\0\x08\x04\xd2\x16\x2f")
        script.say(DOWN, "encryption_refused", None, ("answer", b"N"))
    script.say(UP, "startup", "STARTUP", b"\0\0\0\x12\0\3\0\0user\0ann\0\0")
    server.owe("authentication_ok", "STARTUP", *packet(b"R", bytes(4)))
    server.ready("STARTUP")
    server.go_on(to_the_end=True)
    for number in range(1 + choices.below(5)):
        ways = (simple, extended, extended, copy_in, copy_out, taken)
        choices.of(ways)(script, server, choices, number)
        server.go_on()
        if not server.left and choices.below(5) == 1:
            note = b"\0\0\0\1", ("channel", b"news"), b"\0", ("payload", b"19.99"), b"\0"
            script.say(DOWN, "notification_response", None, *packet(b"A", *note))
    server.go_on(to_the_end=True)
    return script


def simple(script: Script, server: Server, choices: Choices, number: int) -> None:
    """One query."""
    name = f"SELECT ... FROM s{number}"
    script.say(UP, "query", name, *packet(b"Q", ("sql", b"select * from s%d" % number), b"\0"))
    match choices.below(4):
        case 0:
            server.failed(name)
        case 1:
            server.owe("empty_query_response", name, *packet(b"I"))
        case _:
            server.rows(name)
    server.ready(name)


def extended(script: Script, server: Server, choices: Choices, number: int) -> None:
    """Up to three statements before one Sync; an error makes the server skip the rest."""
    failed, name = "", ""
    for part in range(1 + choices.below(3)):
        table = b"e%d%d" % (number, part)
        name = f"SELECT ... FROM {table.decode()}"
        script.say(
            UP,
            "parse",
            name,
            *packet(b"P", table + b"\0", ("sql", b"select * from " + table), b"\0\0\0"),
        )
        is_described = choices.below(3) > 0
        if is_described:
            script.say(UP, "describe", name, *packet(b"D", b"S", ("name", table), b"\0"))
        bound = b"\0\0\0\1\0\0\0\1", ("param1", b"7"), b"\0\0"
        script.say(UP, "bind", name, *packet(b"B", b"\0", ("statement", table), b"\0", *bound))
        if not is_described:
            script.say(UP, "describe", name, *packet(b"D", b"P\0"))
        script.say(UP, "execute", name, *packet(b"E", b"\0\0\0\0\0"))
        is_closed = choices.below(3) == 1
        if is_closed:
            script.say(UP, "close", name, *packet(b"C", b"S", ("name", table), b"\0"))
        if failed:
            continue
        if choices.below(4) == 1:
            failed = name
            server.failed(name)
            continue
        server.owe("parse_complete", name, *packet(b"1"))
        if is_described:
            server.owe("parameter_description", name, *packet(b"t", b"\0\1\0\0\0\0"))
            titles = b"id\0" + bytes(18) + b"price\0" + bytes(18)
            server.owe("row_description", name, *packet(b"T", b"\0\2", titles))
        server.owe("bind_complete", name, *packet(b"2"))
        server.rows(name, described=not is_described)
        if is_closed:
            server.owe("close_complete", name, *packet(b"3"))
    script.say(UP, "sync", name, *packet(b"S"))
    server.ready(failed or name)


def taken(script: Script, server: Server, choices: Choices, number: int) -> None:
    """Prepare a statement under a name that may be taken:
    then it is refused, and the old one is still there.
    """
    name = f"SELECT ... FROM t{number}"
    script.say(
        UP,
        "parse",
        name,
        *packet(b"P", b"same\0", ("sql", b"select * from t%d" % number), b"\0\0\0"),
    )
    script.say(UP, "sync", name, *packet(b"S"))
    if server.taken:
        server.failed(name)
    else:
        server.taken = name
        server.owe("parse_complete", name, *packet(b"1"))
    server.ready(name)
    server.go_on(to_the_end=True)
    script.say(
        UP, "bind", server.taken, *packet(b"B", b"\0", ("statement", b"same"), b"\0", bytes(6))
    )
    script.say(UP, "execute", server.taken, *packet(b"E", bytes(5)))
    script.say(UP, "sync", server.taken, *packet(b"S"))
    server.owe("bind_complete", server.taken, *packet(b"2"))
    server.done(server.taken, b"SELECT 0")
    server.ready(server.taken)


def copy_in(script: Script, server: Server, choices: Choices, number: int) -> None:
    """COPY FROM STDIN. libpq sends a Sync with the statement, which the server ignores,
    and one after the data.
    """
    name, sql = f"COPY c{number}", b"copy c%d from stdin" % number
    is_simple = choices.below(2) > 0
    if is_simple:
        script.say(UP, "query", name, *packet(b"Q", ("sql", sql), b"\0"))
    else:
        script.say(UP, "parse", name, *packet(b"P", b"\0", ("sql", sql), b"\0\0\0"))
        script.say(UP, "bind", name, *packet(b"B", bytes(8)))
        script.say(UP, "execute", name, *packet(b"E", bytes(5)))
        if choices.below(4):
            script.say(UP, "sync", name, *packet(b"S"))
        server.owe("parse_complete", name, *packet(b"1"))
        server.owe("bind_complete", name, *packet(b"2"))
    server.owe("copy_response", name, *packet(b"G", b"\0\0\0"))
    server.go_on(to_the_end=True)
    ends = choices.below(3)  # 1: the client gives up, 2: a line is wrong
    for _ in range(1 + choices.below(3)):
        script.say(UP, "copy_data", name, *packet(b"d", ("data", b"19.99\n")))
        if ends == 2:
            server.failed(name)
            if is_simple:
                server.ready(name)
            server.go_on()
            ends = 3
    if ends == 1:
        script.say(UP, "copy_fail", name, *packet(b"f", ("reason", b"no"), b"\0"))
        server.failed(name)
    else:
        script.say(UP, "copy_done", name, *packet(b"c"))
        if ends == 0:
            server.done(name, b"COPY 1")
    if not is_simple:
        script.say(UP, "sync", name, *packet(b"S"))
    if not (is_simple and ends == 3):
        server.ready(name)


def copy_out(script: Script, server: Server, choices: Choices, number: int) -> None:
    """COPY TO STDOUT."""
    name = f"COPY o{number}"
    script.say(UP, "query", name, *packet(b"Q", ("sql", b"copy o%d to stdout" % number), b"\0"))
    server.owe("copy_response", name, *packet(b"H", b"\0\0\0"))
    for _ in range(choices.below(3)):
        server.owe("copy_data", name, *packet(b"d", ("data", b"19.99\n")))
    server.owe("copy_done", name, *packet(b"c"))
    server.done(name, b"COPY 1")
    server.ready(name)
