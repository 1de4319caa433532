"""Host faults: a slow, full or corrupted disk, a wrong clock, or an interrupted process.

`apply_fault` applies a fault and returns its receipt; `heal` reverts the fault.
Slow and full disks and wrong clocks are simulated inside the node's process,
so they also end with that process.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Protocol

import msgspec

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot as BitRot  # noqa: PLC0414 - released in this module


class StorageControl(Protocol):
    """The disk and the clock of a storage node. Each method returns `before` and `after`."""

    def rot(self, bucket: str, key: str, offset: int, bit: int) -> Mapping[str, Any]:
        """Flip one bit of a stored object."""

    def disk(self, *, delay_ms: int = 0, free: int = -1) -> Mapping[str, Any]:
        """Make the disk slow or full; without arguments, make it work again."""

    def clock(self, offset_s: int) -> Mapping[str, Any]:
        """Set the clock ahead."""


class Hosts(Protocol):
    """The methods of a cluster that faults need."""

    def control(self, name: str) -> StorageControl:
        """Return the control port of a service."""

    def kill(self, name: str) -> None:
        """Kill a service immediately."""

    def pause(self, name: str) -> None:
        """Suspend a service."""

    def unpause(self, name: str) -> None:
        """Resume a paused service."""

    def restart(self, name: str) -> None:
        """Stop a service and start it again."""


class SlowDisk(msgspec.Struct, frozen=True, tag=True):
    """A slow disk: every read and write of a file takes `delay_ms` longer."""

    host: str
    delay_ms: int


class FullDisk(msgspec.Struct, frozen=True, tag=True):
    """A full disk: only `free` more bytes of data fit on it."""

    host: str
    free: int = 0


class WrongClock(msgspec.Struct, frozen=True, tag=True):
    """A wrong clock: it is `offset_s` ahead, or behind if negative."""

    host: str
    offset_s: int


class Kill(msgspec.Struct, frozen=True, tag=True):
    """A process, or each one of a group, that is killed as by SIGKILL."""

    host: str


class Pause(msgspec.Struct, frozen=True, tag=True):
    """A suspended process, or a group of them; its connections stay open."""

    host: str


class Restart(msgspec.Struct, frozen=True, tag=True):
    """A process that is stopped and started again with the same data."""

    host: str


StorageFault = BitRot | SlowDisk | FullDisk | WrongClock
"""The faults that only a storage node can have."""
HostFault = StorageFault | Kill | Pause | Restart


class HostReceipt(msgspec.Struct, frozen=True):
    """Proof that a fault was applied, with the affected value before and after.

    `at` is on the monotonic clock.
    """

    fault: HostFault
    at: float
    before: Any
    after: Any


def apply_fault(hosts: Hosts, fault: HostFault) -> HostReceipt:
    """Apply a fault and return its receipt. Raises ControlError, ValueError, BackendError."""
    match fault:
        case BitRot():
            changed = _flip_stored_bit(hosts, fault)
        case SlowDisk(host, delay_ms):
            changed = hosts.control(host).disk(delay_ms=delay_ms)
        case FullDisk(host, free):
            changed = hosts.control(host).disk(free=free)
        case WrongClock(host, offset_s):
            changed = hosts.control(host).clock(offset_s)
        case Kill(host):
            hosts.kill(host)
            changed = {"before": "running", "after": "killed"}
        case Pause(host):
            hosts.pause(host)
            changed = {"before": "running", "after": "paused"}
        case Restart(host):
            hosts.restart(host)
            changed = {"before": "running", "after": "running"}
    return HostReceipt(fault, time.monotonic(), changed["before"], changed["after"])


def _flip_stored_bit(hosts: Hosts, rot: BitRot) -> Mapping[str, Any]:
    match rot:
        case BitRot(host, str(bucket), str(key), int(offset), int(bit)):
            if rot == BitRot(host, bucket, key, offset, bit):
                return hosts.control(host).rot(bucket, key, offset, bit)
    raise UnsupportedError(
        f"pass {rot!r} to cluster.trial; elsewhere, BitRot takes a bucket, key, offset and bit"
    )


def heal(hosts: Hosts, fault: HostFault) -> None:
    """Revert a fault.

    Bit rot is not reverted: a node has to detect and repair it.
    Raises the same errors as `apply_fault`.
    """
    match fault:
        case SlowDisk(host) | FullDisk(host):
            hosts.control(host).disk()
        case WrongClock(host):
            hosts.control(host).clock(0)
        case Kill(host):
            hosts.restart(host)
        case Pause(host):
            hosts.unpause(host)
        case BitRot() | Restart():
            pass


@contextmanager
def inject_host_fault(hosts: Hosts, fault: HostFault) -> Iterator[HostReceipt]:
    """Apply a fault for the duration of the block. Raises the same errors as `apply_fault`."""
    receipt = apply_fault(hosts, fault)
    try:
        yield receipt
    finally:
        heal(hosts, fault)
