"""A process that plays trials on a ready-made system.

Each trial gets new servers, so that no flip is blamed for the damage of another.
"""

from __future__ import annotations

import ctypes
import os
import re
import signal
import sys
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import cache
from typing import NamedTuple

import msgspec

from straybit.backends import BackendError
from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import STALL_S, ProcessHost
from straybit.backends.signals import STOP_SIGNALS
from straybit.backends.stalls import HostWatch
from straybit.capture.messages import CapturedMessage, TrafficReader
from straybit.journal.records import Trial as Record
from straybit.journal.records import TrialKind
from straybit.outcome import Outcome
from straybit.systems.isolation import isolate
from straybit.systems.replicated import Replicated
from straybit.target import Address
from straybit.trial.errors import TargetError
from straybit.trial.trial import Trial
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip

START_S = 40.0
LOOK_S = 4.0
WATCH_S = 2.5
"""How long the traffic is recorded; periodic messages must come within that time."""
READ_S = 0.5
"""How long a trial waits for a server to read a message, since no server reports that."""
_FATAL = re.compile(
    r"(?:panic: |PANIC: |FATAL: (?! the database)|terminated by |flag provided|invalid value|"
    r"[=>]{2}> ).*"
)


class SystemConfig(NamedTuple):
    """A kind of system, and the user's settings for its servers."""

    system: type[Replicated]
    settings: Mapping[str, str]


def enter_lane(parent: int, is_isolated: bool) -> None:
    """Prepare a new process.

    It ends with its parent, and the fork server then stops all servers.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    for number in STOP_SIGNALS:
        if callable(signal.getsignal(number)):  # the parent's handler, after a fork
            signal.signal(number, signal.SIG_DFL)
    if is_isolated:
        isolate()
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG, prctl(2)
    if os.getppid() != parent:  # the parent died before the line above
        os._exit(1)


@cache
def _fork_server() -> ForkServer:
    return ForkServer(["straybit.backends.processes.programs"])


class _LaneHost(ProcessHost):
    """Scans the machine's processes less often,
    because every lane scans them and there are hundreds.
    """

    def watch_host(self) -> HostWatch:
        return HostWatch(STALL_S, look_s=LOOK_S)


class _ObservedHost(ProcessHost):
    """Records every link from its first byte."""

    def link(self, name: str, to: Address, wire: str) -> Address:
        address = super().link(name, to, wire)
        self.proxy.add_toxic(name, "observe", {}, stream="upstream")
        self.proxy.add_toxic(name, "observe", {}, stream="downstream")
        return address


@contextmanager
def _start(wanted: SystemConfig, kind: type[ProcessHost] = _LaneHost) -> Iterator[Replicated]:
    with (
        closing(kind(_fork_server(), wires=wanted.system.wires)) as host,
        closing(wanted.system(wanted.settings)) as system,
    ):
        system.backend = host
        system.launch()
        if not host.clock.wait_until(
            lambda: bool(host.exits()) or not system.steady(), START_S, every_s=0.1
        ):
            raise BackendError(
                f"the system does not work without a flip: {'; '.join(system.steady())}"
            )
        for exit in host.exits():
            raise BackendError(
                f"{exit.service} ended without a flip: {_last_error(host.log(exit.service))}"
            )
        yield system


def record_traffic(wanted: SystemConfig) -> tuple[CapturedMessage, ...]:
    """Return what the servers send each other once they are running.

    Raises BackendError, ProxyError and OSError.
    """
    with _start(wanted, _ObservedHost) as system:
        host = system.backend
        since = host.clock.now()
        while host.clock.now() < since + WATCH_S:
            system.drive("")
        for event in (*([system.rejoin] if system.rejoining else []), system.rearrange):
            event()
            host.clock.wait_until(lambda: not system.steady(), START_S)
            for _ in range(3):
                system.drive("")
        return (
            TrafficReader(host.links.wires())
            .read(host.proxy.traffic().passages, since=since)
            .messages
        )


def play_flip(wanted: SystemConfig, id: str, flip: Flip) -> Record:
    """Play one trial that ends with a restart. It is INVALID if the system does not start."""
    budgets = {"detected": READ_S, "recovered": wanted.system.recovery_s}
    try:
        with _start(wanted) as system:
            record = Trial(
                system, flip, id=id, budgets=budgets, aftershock=True, raises=False
            ).play()
            return msgspec.structs.replace(record, why=_explain(record, system))
    except (BackendError, ProxyError, TargetError, OSError) as error:
        kind = TrialKind.CONTROL if flip.control else TrialKind.FAULT
        return Record(
            id=id,
            outcome=Outcome.INVALID,
            kind=kind,
            flips=(str(flip),),
            why=" ".join(str(error).split()),
        )


def _explain(record: Record, system: Replicated) -> str:
    """Return the reason for an outcome,
    with the effect of the restart and the last error of a crashed server.
    """
    why = record.why
    if record.outcome is Outcome.CRASH:
        service = system.backend.exits()[0].service
        why = f"{service} ended: {_last_error(system.backend.log(service))}"
    if record.outcome in (Outcome.LATENT, Outcome.CRASH, Outcome.HANG) and system.has_restarted:
        return f"after a restart, {why}"
    return why + ", also after a restart" * (
        record.survives_restart and record.outcome is not Outcome.INVALID
    )


def _last_error(log: str) -> str:
    """Return the line that says why a server ended.

    After a panic or a usage error, that is not the last line.
    """
    found = _FATAL.findall(log)
    return str((found or log.strip().splitlines() or ["it wrote nothing"])[-1])[:200]
