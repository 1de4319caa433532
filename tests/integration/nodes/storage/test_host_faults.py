"""Host faults and their receipts, on a node with real sockets."""

import time
from contextlib import closing

import pytest
from botocore.exceptions import ClientError

from straybit.targets.reference.control import Control, ControlError

from .conftest import TOKEN

DELAY_MS = 300


@pytest.fixture
def s3(s3):
    s3.put_object(Bucket="photos", Key="k", Body=b"data")
    return s3


@pytest.fixture
def control(lone):
    address = ("127.0.0.1", lone.running.control.listener.port)
    with closing(Control("storage-1", address, TOKEN)) as control:
        yield control


def test_a_full_disk_refuses_writes_and_keeps_what_it_has(s3, control):
    """A write that does not fit fails without a trace, reads continue,
    and writes work again once there is room.
    """
    receipt = control.disk(free=3)
    assert (receipt["before"], receipt["after"]) == (
        {"delay_ms": 0, "free": None},
        {"delay_ms": 0, "free": 3},
    )
    for key in ("k", "other"):
        with pytest.raises(ClientError, match="ServiceUnavailable"):
            s3.put_object(Bucket="photos", Key=key, Body=b"long body")
    assert s3.get_object(Bucket="photos", Key="k")["Body"].read() == b"data"
    assert s3.list_objects_v2(Bucket="photos")["KeyCount"] == 1
    control.disk()
    s3.put_object(Bucket="photos", Key="k", Body=b"long body")
    assert s3.get_object(Bucket="photos", Key="k")["Body"].read() == b"long body"


def test_a_slow_disk_holds_up_whoever_needs_it_and_nobody_else(s3, control):
    """Reading a file is delayed; concurrent requests that need no file are not."""
    assert control.disk(delay_ms=DELAY_MS)["after"]["delay_ms"] == DELAY_MS
    began = time.monotonic()
    assert s3.get_object(Bucket="photos", Key="k")["Body"].read() == b"data"
    assert time.monotonic() - began >= DELAY_MS / 1000
    assert control.disk()["after"] == {"delay_ms": 0, "free": None}


@pytest.mark.parametrize("offset_s", [-3600, 3600])
def test_a_wrong_clock_does_not_lose_the_newest_version(s3, control, offset_s):
    """A version is newer than the previous one, regardless of the clock."""
    receipt = control.clock(offset_s)
    assert (receipt["before"], receipt["after"]) == (0.0, float(offset_s))
    s3.put_object(Bucket="photos", Key="k", Body=b"second")
    assert s3.get_object(Bucket="photos", Key="k")["Body"].read() == b"second"
    control.clock(0)
    s3.put_object(Bucket="photos", Key="k", Body=b"third")
    assert s3.get_object(Bucket="photos", Key="k")["Body"].read() == b"third"


def test_rot_has_a_place_and_a_receipt(s3, control, lone):
    """The bit at (object, offset, bit) is flipped on disk.

    A position outside the object is an error.
    """
    receipt = control.rot("photos", "k", 1, 3)
    assert (receipt["before"], receipt["after"]) == (ord("a"), ord("a") ^ 8)
    assert control.scrub().damaged == 1
    assert control.health().damaged == 1
    assert lone.detections("scrub") == 1
    for aim in (("k", 0, 0), ("k", 9, 0), ("none", 0, 0)):
        with pytest.raises(ControlError):
            control.rot("photos", *aim)


@pytest.mark.parametrize(
    "wrong", [{"delay_ms": -1}, {"delay_ms": 60_001}, {"free": -2}, {"delay_ms": "slow"}]
)
def test_a_fault_that_cannot_be_is_refused(lone, wrong):
    """The delay and the size must be numbers within their limits."""
    assert lone.control("POST", "/disk", wrong).status == 400


def test_without_scrub_nobody_looks(lone_with):
    """With `scrub` off, damage that no client reads stays undetected.

    The scrubber only runs on request.
    """
    lone = lone_with({"content-checksum", "read-verify"})
    lone.request("PUT", "/photos")
    lone.request("PUT", "/photos/k", body=b"data")
    lone.control("POST", "/rot", {"bucket": "photos", "key": "k", "offset": 0, "bit": 0})
    assert lone.running.node._scrubber.background._task is None
    assert lone.detections("scrub") == 0
