"""Version 0.1: functions that apply a host fault to anything with the methods of a cluster."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Protocol

from straybit.chaos.disks import StorageControl
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.host_faults import (
    FullDisk,
    HostFault,
    HostReceipt,
    Kill,
    Pause,
    Restart,
    SlowDisk,
    WrongClock,
)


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
