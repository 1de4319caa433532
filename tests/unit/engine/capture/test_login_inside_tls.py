"""A login of MySQL, as the proxy sees it after it has ended TLS."""

from straybit.engine.capture.messages import TrafficReader, is_setup
from straybit.quoting import gate
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

PACKETS = [  # number 1 was the request for TLS
    (Direction.DOWN, 0, b"\x0a8.4.2\0" + bytes(44)),
    (Direction.UP, 2, b"\x0d\xaa\x3a\0" + bytes(28) + b"shop\0\0"),
    (Direction.DOWN, 3, b"\1\4"),
    (Direction.UP, 4, b"sent-in-the-clear\0"),
]


def test_a_clear_password_is_masked_and_never_flipped():
    """`caching_sha2_password` sends it when the server's cache is empty."""
    events = []
    for direction, number, content in PACKETS:
        data = len(content).to_bytes(3, "little") + bytes([number]) + content
        where = {"proxy": "web:db", "connection": 0, "direction": direction}
        events.append(TrafficEvent(seq=number, t=number, event="data", data=data, **where))
    messages = TrafficReader().read(events).messages
    assert [message.kind for message in messages[1::2]] == ["login", "authentication"]
    assert all(map(is_setup, messages))
    assert "sent-in-the-clear" not in gate.mask("denied for sent-in-the-clear")
