"""What every wire promises, what `resp` finds in a stream, and how a protocol is recognised."""

from __future__ import annotations

import pytest
from talks import heard

from straybit.testing import Connection, check_wire, read_messages
from straybit_faults.proxy.reader import MAX_HELD, UnreadableError
from straybit_faults.values import about_wire, values_in
from straybit_faults.wire import FieldClass, Message
from straybit_faults.wires import find_wire, recognise_wire, wire_names
from straybit_faults.wires.resp import MAX_DEPTH


def packet(type_: bytes, body: bytes) -> bytes:
    """A message of PostgreSQL."""
    return type_ + (4 + len(body)).to_bytes(4, "big") + body


"""A request for metadata, which looks like PostgreSQL at first."""

SAMPLES = {
    "http1": (
        b"PUT /b/k HTTP/1.1\r\nContent-Length: 3\r\n\r\nabcGET / HTTP/1.1\r\n\r\n",
        (
            b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
            b"3\r\nabc\r\n0\r\n\r\n"
        ),
    ),
    "resp": (
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nhello\r\nPING\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n",
        (
            b"+OK\r\n$5\r\nhello\r\n*2\r\n:1\r\n*1\r\n$-1\r\n>2\r\n+a\r\n+b\r\n%1\r\n+k\r\n#t\r\n"
            b"|1\r\n+x\r\n:1\r\n_\r\n"
        ),
    ),
    "framed": (b"\0\0\0\5hello\0\0\0\0\0\0\0\3abc", b"\0\0\0\1x"),
    "postgres": (
        b"\0\0\0\x08\x04\xd2\x16\x2f\0\0\0\x12\0\3\0\0user\0ann\0\0"
        + packet(b"P", b"s\0select a from t where b = $1\0\0\0")
        + packet(b"D", b"Ss\0")
        + packet(b"B", b"\0s\0\0\0\0\1\0\0\0\2xy\0\0")
        + packet(b"E", b"\0\0\0\0\0")
        + packet(b"S", b""),
        b"N"
        + packet(b"R", bytes(4))
        + packet(b"Z", b"I")
        + packet(b"1", b"")
        + packet(b"T", b"\0\1a\0" + bytes(18))
        + packet(b"2", b"")
        + packet(b"D", b"\0\1\0\0\0\2xy")
        + packet(b"E", b"SERROR\0Mno\0\0")
        + packet(b"Z", b"I"),
    ),
    "tls": (b"\x16\3\1\0\5\1....\x17\3\3\0\3abc", b"\x15\3\3\0\2\2\x14"),
    "raw": (b"anything", b"at all"),
    "turns": (b"anything", b"at all"),
}


@pytest.mark.parametrize("name", sorted(SAMPLES))
def test_every_wire_reads_its_sample_however_it_is_cut_and_damaged(name: str) -> None:
    """Every wire reads its sample however it is cut or damaged,
    and declares everything it finds there.
    """
    check_wire(find_wire(name), *SAMPLES[name])


@pytest.mark.parametrize("name", sorted(SAMPLES))
def test_a_wire_tells_its_kinds_and_fields(name: str) -> None:
    """Every kind has fields with a class, and the registry finds the wire by its own name."""
    wire = find_wire(name)
    assert wire.name == name
    assert name in wire_names()
    assert all(
        isinstance(cls, FieldClass) for kind in wire.kinds for _, cls, _ in wire.fields(kind)
    )
    assert not wire.reseal(bytearray(b"no checksum"))


def test_resp_names_commands_and_replies() -> None:
    """`resp` names the fields of arguments, nested replies, pushes and inline commands."""
    found = read_messages(find_wire("resp"), *SAMPLES["resp"])
    assert [(one.kind, one.fields) for one in found] == [
        ("command", {"count": b"3", "name": b"SET", "arg1": b"k", "arg2": b"hello"}),
        ("command", {"name": b"PING"}),
        ("command", {"count": b"2", "name": b"GET", "arg1": b"k"}),
        ("reply", {"type": b"+", "value": b"OK"}),
        ("reply", {"type": b"$", "value": b"hello"}),
        ("reply", {"type": b"*", "count": b"2", "item0": b"1", "item1": b""}),
        ("push", {"type": b">", "count": b"2", "item0": b"a", "item1": b"b"}),
        ("reply", {"type": b"%", "count": b"1", "item0": b"k", "item1": b"t"}),
        ("reply", {"type": b"|", "count": b"1", "item0": b"x", "item1": b"1", "item2": b""}),
    ]


def test_resp_lets_a_large_last_value_pass() -> None:
    """A command is announced when its last length is known; its value is not held."""
    parser = Connection(find_wire("resp")).up
    start = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9000000\r\n"
    (message,) = parser.feed(start)
    assert isinstance(message, Message)
    assert message.size == parser.known == len(start) + 9_000_002
    assert message.identity == "SET k"
    assert not parser.feed(bytes(9_000_000) + b"\r\n")
    assert [event.kind for event in parser.feed(b"PING\r\n") if isinstance(event, Message)] == [
        "command"
    ]


def test_resp_reads_commands_that_end_in_a_line_feed_alone() -> None:
    """`resp` reads commands that end in a bare line feed,
    as netcat, telnet and health checks send them.
    """
    (command,) = Connection(find_wire("resp")).up.feed(b"SET k v\n")
    assert isinstance(command, Message)
    assert (command.size, command.identity) == (8, "SET k")


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (b"*x\r\n", "where a length should be"),
        (b"*2\r\n?\r\n", "where a type should be"),
        (b"*1\r\n" * (MAX_DEPTH + 1), "nested deeper"),
        (b"*2\r\n$%d\r\nx" % (2 * MAX_HELD), "would have to be held back"),
        (b"*" + b"1" * 70_000, "a line of more than"),
        (b"\x16\3\1\2\0\1", "the connection speaks tls"),
    ],
)
def test_resp_is_lost_where_it_would_have_to_guess(text: bytes, why: str) -> None:
    """`resp` raises UnreadableError with a reason instead of guessing."""
    with pytest.raises(UnreadableError, match=why):
        Connection(find_wire("resp")).up.feed(text)


@pytest.mark.parametrize(
    ("name", "opening"), [(name, SAMPLES[name][0]) for name in ("http1", "resp", "postgres", "tls")]
)
def test_a_protocol_is_recognised_by_what_a_caller_sends_first(name: str, opening: bytes) -> None:
    """Each shipped protocol is recognised from its first bytes, and no other wire claims them."""
    assert recognise_wire(opening) == name


@pytest.mark.parametrize(
    "opening",
    [
        b"",
        b"USER me\r\n",
        b"SSH-2.0-OpenSSH\r\n",
        b"\0\0\0\5hello",
        b"*x\r\n",
    ],
)
def test_a_protocol_without_a_wire_is_not_recognised(opening: bytes) -> None:
    """FTP, SSH and near misses of known protocols are not recognised."""
    assert recognise_wire(opening) is None


def test_a_wire_that_does_not_load_is_no_obstacle(monkeypatch: pytest.MonkeyPatch) -> None:
    """A wire that cannot be loaded does not keep the others from recognising a protocol."""
    monkeypatch.setattr("straybit_faults.wires.registry.wire_names", lambda: ["absent", "resp"])
    assert recognise_wire(SAMPLES["resp"][0]) == "resp"


def words(*texts: bytes) -> bytes:
    """A command."""
    return b"*%d\r\n" % len(texts) + b"".join(
        b"$%d\r\n%b\r\n" % (len(text), text) for text in texts
    )


def test_resp_counts_values_that_are_missing() -> None:
    """In both versions of the protocol, an item keeps its number, behind a missing list as well."""
    for missing in (b"$-1\r\n", b"_\r\n", b"*-1\r\n"):
        _, found = read_messages(
            find_wire("resp"), words(b"MGET", b"a", b"b"), b"*2\r\n" + missing + b"$1\r\nx\r\n"
        )
        assert (found.fields["item0"], found.fields["item1"]) == (b"", b"x")


@pytest.mark.parametrize("silent", [b"\r\n", b"\n", b"  \r\n", b"*0\r\n", b"*-1\r\n"])
def test_resp_knows_lines_without_a_reply(silent: bytes) -> None:
    """Lines that get no reply are not commands, so the next reply belongs to the next command."""
    command, reply = read_messages(find_wire("resp"), silent + words(b"GET", b"a"), b"$1\r\nx\r\n")
    assert (command.identity, reply.identity) == ("GET a", "GET a")


def test_resp_says_why_replies_have_no_identity() -> None:
    """After CLIENT REPLY, in any spelling, replies have no identity and carry the reason."""
    connection = Connection(find_wire("resp"))
    connection.up.feed(
        words(b"client", b"reply", b"skip") + words(b"GET", b"a") + words(b"GET", b"b")
    )
    (reply,) = connection.down.feed(b"$1\r\nx\r\n")
    assert isinstance(reply, Message)
    assert (reply.identity, reply.unnamed) == (
        None,
        "after CLIENT reply, replies cannot be matched to commands",
    )


@pytest.mark.parametrize(
    "snapshot", [b"$5\r\n*1\r\nx", b"$EOF:" + b"e" * 40 + b"\r\n*1\r\nx" + b"e" * 40]
)
@pytest.mark.parametrize("asks", [(b"PSYNC", b"?", b"-1"), (b"SYNC",)])
def test_resp_reads_what_a_replica_stores(snapshot: bytes, asks: tuple[bytes, ...]) -> None:
    """A snapshot, whose end may be marked instead of counted, then the commands of the primary."""
    begun = b"\n+FULLRESYNC 0 0\r\n" if asks[0] == b"PSYNC" else b"\n"
    up, down = (
        words(*asks) + words(b"REPLCONF", b"ACK", b"0"),
        begun + b"\n" + snapshot + words(b"SET", b"price", b"19"),
    )
    *_, last = read_messages(find_wire("resp"), up, down)
    assert (last.kind, last.identity, last.fields["arg2"]) == ("replicated", "SET price", b"19")
    check_wire(find_wire("resp"), up, down)


def test_resp_cannot_join_a_replica() -> None:
    """`resp` cannot join an open replication stream, since its position is unknown."""
    connection = Connection(find_wire("resp"))
    connection.up.feed(words(b"REPLCONF", b"ACK", b"7"))
    with pytest.raises(UnreadableError, match="open already"):
        connection.down.feed(words(b"SET", b"price", b"19"))


@pytest.mark.parametrize(
    ("login", "identity"),
    [
        (b"auth secret", "AUTH default"),
        (b"AUTH ann secret", "AUTH ann"),
        (b"HELLO 3 AUTH ann secret", "HELLO 3"),
    ],
)
def test_resp_neither_shows_nor_flips_a_password(login: bytes, identity: str) -> None:
    """Reports and receipts show identities, and random flips hit payload."""
    command, reply = heard("resp", b">" + words(*login.split()), b"<+OK\r\n")
    assert (command.identity, reply.identity) == (identity, identity)
    assert FieldClass.PAYLOAD not in {field.cls for field in command.fields}


SUBSCRIBED = b">" + words(b"SUBSCRIBE", b"news")


@pytest.mark.parametrize(
    ("talk", "data"),
    [
        ([b">set a 7 ex 60 nx\n"], b"a 7 60"),
        ([b">set a count\n"], b"a count"),
        ([b">SET a count EX 60\n"], b"a count 60"),
        ([b">hset a type LEFT\n"], b"a type LEFT"),
        ([b">XREAD COUNT 1 STREAMS a $\n"], b"1 a"),
        ([b">ACL SETUSER ann >secret\n"], b""),
        ([b">SENTINEL MASTERS\n", b"<*1\r\n" + words(b"port", b"6379")], b""),
        ([b">EXEC\n", b"<*4\r\n+OK\r\n-ERR no\r\n:-7\r\n$2\r\n+1\r\n"], b"-7 +1"),
        ([SUBSCRIBED, b"<*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n"], b""),
        ([SUBSCRIBED, b"<" + words(b"message", b"news", b"7")], b"news 7"),
        ([SUBSCRIBED, b"<>" + words(b"message", b"news", b"7")[1:]], b"news 7"),
        ([b">LRANGE a 0 1\n", b"<" + words(b"message", b"7")], b"message 7"),
    ],
)
def test_resp_tells_data_from_words_of_the_protocol(talk: list[bytes], data: bytes) -> None:
    """Options in either case, statuses in a list and the kind of an event are no data,
    but the same words can be.
    """
    last = heard("resp", *talk)[-1]
    assert [last.data[one.at :][: one.length] for one in values_in("resp", last)] == data.split()


@pytest.mark.parametrize(
    ("reply", "code"),
    [
        (b"-EXECABORT no\r\n", "EXECABORT"),
        (b"!6\r\nERR no\r\n", "ERR"),
        (b"*2\r\n+OK\r\n-WRONGTYPE no\r\n", "WRONGTYPE"),
        (b"*3\r\n:-1\r\n$-1\r\n$4\r\n-ERR\r\n", ""),
    ],
)
def test_resp_finds_an_error_within_a_transaction(reply: bytes, code: str) -> None:
    """The reply to EXEC holds the errors of its commands."""
    assert about_wire("resp").error(heard("resp", b">EXEC\n", b"<" + reply)[-1]) == code


def test_every_kind_of_message_can_be_listed() -> None:
    """A kind may have no fields, such as a ping."""
    assert find_wire("nats").fields("ping") == ()
    for wire in map(find_wire, wire_names()):
        assert all(len(field) == 3 for kind in wire.kinds for field in wire.fields(kind))
