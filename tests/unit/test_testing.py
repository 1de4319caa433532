"""`straybit.testing`: a wire with a defect does not pass `check_wire`."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from straybit.testing import ReadMessage, UnreadableError, check_wire, read_messages
from straybit_faults.wire import Conversation, Direction, Field, FieldClass, Message

SAMPLE = b"set 19.99\nget 7\n"


def lines(data: bytes) -> Message | int:
    """A command and a value, up to the end of a line."""
    end = data.find(b"\n") + 1
    if not end:
        return len(data) + 1
    name = data.find(b" ", 0, end)
    if name < 0:
        raise ValueError("a line without a value")
    return Message("line", end, (Field("name", 0, name), Field("value", name + 1, end - name - 2)))


class Lines:
    """A wire with `read` as its parser."""

    name = "lines"
    kinds = {"line": Direction.UP}  # noqa: RUF012 - as short as users write it
    identity = None

    def __init__(self, read: Callable[[bytes], Message | int]) -> None:
        self.read = read

    def open(self) -> Conversation:
        """Both directions are read alike."""
        return Conversation(self, self)

    def reseal(self, message: bytearray) -> bool:
        """There is no checksum."""
        return False

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Two texts."""
        return ("name", FieldClass.TYPE, None), ("value", FieldClass.PAYLOAD, None)


def test_a_sound_wire_passes() -> None:
    """A sound wire passes, and its messages can be compared with what was sent."""
    check_wire(Lines(lines), SAMPLE)
    assert read_messages(Lines(lines), SAMPLE) == [
        ReadMessage("line", None, {"name": b"set", "value": b"19.99"}),
        ReadMessage("line", None, {"name": b"get", "value": b"7"}),
    ]


def eager(data: bytes) -> Message | int:
    """Takes the end of what has arrived for the end of the line."""
    return Message("line", data.find(b"\n") + 1 or len(data), (Field("name", 0, 3),))


def fragile(data: bytes) -> Message | int:
    """Fails with another exception than ValueError if there is no value."""
    end = data.find(b"\n") + 1
    return (
        Message("line", end, (Field("name", 0, len(data[:end].split()[0])),))
        if end
        else len(data) + 1
    )


def undeclared(data: bytes) -> Message | int:
    """Finds a field that `fields` does not list."""
    end = data.find(b"\n") + 1
    return Message("line", end, (Field("price", 0, end),)) if end else len(data) + 1


@pytest.mark.parametrize(
    ("read", "why"),
    [
        (eager, "finds other messages in the pieces"),
        (fragile, "the wire failed: IndexError"),
        (undeclared, "message line of lines has no field 'price'"),
    ],
)
def test_a_defect_is_found(read: Callable[[bytes], Message | int], why: str) -> None:
    """`check_wire` finds a defect and names it."""
    with pytest.raises(AssertionError, match=why):
        check_wire(Lines(read), SAMPLE)


def test_a_message_in_the_wrong_direction_is_found() -> None:
    """`check_wire` finds a message in the wrong direction, at which no flip could be aimed."""
    with pytest.raises(AssertionError, match="sends 'line' upstream only"):
        check_wire(Lines(lines), b"", SAMPLE)


def test_a_sample_that_cannot_be_read_is_an_error() -> None:
    """An unreadable sample is an error, so that a wire cannot pass by finding nothing."""
    with pytest.raises(UnreadableError, match="a line without a value"):
        check_wire(Lines(lines), b"set\n")
