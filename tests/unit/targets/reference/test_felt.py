"""Which frame or log line shows that a receiver read the changed message."""

from types import SimpleNamespace

import pytest

from straybit.backends.observers import Observation
from straybit.targets.reference.control import Frame
from straybit.targets.reference.receivers import frame_read_at, request_read_at


def receipt(sent=10.0):
    """Return a receipt with only the fields that matter here."""
    return SimpleNamespace(crc="00000007", sent=sent, proxy="lb-1:storage-2", identity="PUT /b/k")


def line(
    kind="request",
    source="lb-1",
    coordinator="storage-2",
    target="/b/k",
    t=10.0,
    status=200,
    code="",
):
    """A log line about a request."""
    fields = {
        "method": "PUT",
        "target": target,
        "coordinator": coordinator,
        "status": status,
        "code": code,
    }
    return Observation(t, source, kind, fields)


@pytest.mark.parametrize(
    ("frames", "at"),
    [
        ([(10.0, 7)], 10.0),
        ([(9.9, 7), (10.5, 8), (11.0, 7), (12.0, 7)], 11.0),
        ([(9.9, 7), (10.5, 8)], None),
        ([], None),
    ],
)
def test_a_frame_is_known_by_its_checksum(frames, at):
    """A frame is felt when the first frame with its checksum is read after the change was sent."""
    read = [Frame(seq=0, t=t, sender="gossip-1", kind="state", crc=crc) for t, crc in frames]
    assert frame_read_at(receipt(), read) == at
    assert frame_read_at(receipt(sent=None), read) is None


@pytest.mark.parametrize(
    ("changed", "shows"),
    [
        ({}, True),
        ({"coordinator": "storage-3"}, False),
        ({"source": "lb-2"}, False),
        ({"kind": "retry"}, False),
        ({"target": "/b/other"}, False),
        ({"t": 9.9}, False),
        ({"status": 400, "code": "BadDigest"}, True),
        ({"status": 404}, True),
        ({"status": 400}, False),  # the receiver could not read it
        ({"source": "storage-2", "coordinator": None}, True),
        ({"source": "storage-2", "coordinator": None, "kind": "refused"}, True),
        ({"source": "storage-3", "coordinator": None, "kind": "refused"}, False),
        ({"source": "storage-2", "coordinator": None, "kind": "slow"}, False),
    ],
)
def test_a_request_is_known_by_its_name(changed, shows):
    """Its receiver logs it, or the caller says that this receiver answered it."""
    assert request_read_at(receipt(), [line(**changed)]) == (
        changed.get("t", 10.0) if shows else None
    )
    assert request_read_at(receipt(sent=None), [line(**changed)]) is None


def test_the_first_line_counts():
    """The earliest log line counts, in whatever order the lines arrive."""
    assert request_read_at(receipt(), [line(t=12.0), line(t=11.0), line(t=13.0)]) == 11.0
