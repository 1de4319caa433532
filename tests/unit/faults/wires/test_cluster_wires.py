"""The wires between the nodes of clusters; tests/systems reads real servers with them."""

import struct

import pytest

from straybit.testing import UnreadableError, check_wire, read_messages
from straybit_faults.wires import etcd_raft, nats_route, recognise_wire, valkey_bus

ENTRY = b"\x08\0\x10\x02\x18\x09\x22\x0c\x22\x0a\x0a\x01k\x12\x0519.99"
HEARTBEAT = b"\x08\x08\x10\x05\x18\x06\x20\x02\x40\x09"


def sized(data):
    return len(data).to_bytes(8) + data


def stream(name, *chunks):
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    body = b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks)
    return b"GET /raft/stream/%s/1 HTTP/1.1\r\n\r\n" % name, head + body


def routed():
    entry = struct.pack("<BBQQH1sHHI5s", 0, 4, 1, 2, 1, b"k", 0, 0, 5, b"19.99")
    payload = struct.pack("<8s4QHI", b"leader-1", 1, 2, 1, 2, 1, len(entry)) + entry
    up = b"RMSG $SYS $NRG.AE.S-1 $NRG.R.x %d\r\n%s\r\n" % (len(payload), payload)
    return up, b"RMSG $SYS $NRG.R.x 25\r\n%s\r\n" % bytes(25)


PUBLISH = struct.pack(">4sI4HII6s", b"RCmb", 30, 1, 0, 0x8004, 0, 1, 5, b"k19.99")


@pytest.mark.parametrize(
    ("module", "sample", "names", "field", "value"),
    [
        (
            etcd_raft,
            stream(b"msgapp", b"\0", b"\1" + (1).to_bytes(8) + sized(ENTRY) + bytes(8)),
            ["msgapp_keepalive empty", "entries put"],
            "put.value",
            b"19.99",
        ),
        (
            etcd_raft,
            stream(b"message", sized(HEARTBEAT) + sized(b"\x08\x08\x10\0")),
            ["heartbeat empty", "keepalive empty"],
            "commit",
            b"\x09",
        ),
        (
            nats_route,
            routed(),
            ["append stream message", "append_reply stream"],
            "message.data",
            b"19.99",
        ),
        (valkey_bus, (PUBLISH, b""), ["publish None"], "message", b"19.99"),
    ],
    ids=["entries", "heartbeat", "nats", "valkey"],
)
def test_messages_and_fields_are_found_however_they_arrive(module, sample, names, field, value):
    messages = read_messages(module.WIRE, *sample)[-2:]
    assert [f"{one.kind} {one.identity}" for one in messages] == names
    assert [one.fields[field] for one in messages if field in one.fields] == [value]
    check_wire(module.WIRE, *sample)


def test_a_message_in_two_chunks_is_not_guessed_at():
    with pytest.raises(UnreadableError, match="several chunks"):
        read_messages(
            etcd_raft.WIRE, *stream(b"message", sized(HEARTBEAT)[:12], sized(HEARTBEAT)[12:])
        )


@pytest.mark.parametrize(
    ("opening", "greeting", "wire"),
    [
        (PUBLISH, b"", "valkey-bus"),
        (stream(b"msgapp")[0], b"", "etcd-raft"),
        (b"GET /raft/probing HTTP/1.1\r\n\r\n", b"", "http1"),
        (b'CONNECT {"name":"N1","cluster":"c"}\r\n', b"", "nats-route"),
        (b"", b'INFO {"port":6222,"cluster":"c"} \r\n', "nats-route"),
        (b"", b'INFO {"port":4222,"client_id":5,"cluster":"c"} \r\n', "nats"),
    ],
)
def test_the_first_bytes_tell_a_peer_from_a_client(opening, greeting, wire):
    """Attached proxies have nothing else to go by."""
    assert recognise_wire(opening, greeting) == wire
