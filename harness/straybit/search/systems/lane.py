"""A lane: a process that runs trials on a ready-made system.

Each trial gets new servers, so that no flip is blamed for the damage of another.
"""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import re
import signal
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import cache, partial
from typing import NamedTuple

from straybit.backends import BackendError
from straybit.backends.processes.fork_server import ForkServer
from straybit.backends.processes.host import STALL_S, ProcessHost
from straybit.backends.signals import STOP_SIGNALS
from straybit.backends.stalls import HostWatch
from straybit.chaos.errors import TargetError
from straybit.engine.capture.listener import Listener
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.experiment.trials import TrialDriver
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.quoting import gate
from straybit.search.systems.isolation import isolate
from straybit.search.systems.replicated import Replicated
from straybit.target import Address
from straybit_faults.client import ProxyError

START_TIMEOUT_S = 40.0
SCAN_INTERVAL_S = 4.0
"""The time between two scans of the machine's processes."""
RECORDING_S = 2.5
"""How long the traffic is recorded; periodic messages must be sent within that time."""
READ_TIMEOUT_S = 0.5
"""How long a trial waits for a server to read a message. Servers do not report their reads."""
MAX_ERROR_LENGTH = 200

_PR_SET_PDEATHSIG = 1  # see prctl(2)
_FATAL_ERROR = re.compile(
    r"(?:panic: |PANIC: |FATAL: (?! the database)|terminated by |flag provided|invalid value|"
    r"[=>]{2}> ).*"
)


class SystemConfig(NamedTuple):
    """A kind of system, and the user's settings for its servers."""

    system: type[Replicated]
    settings: Mapping[str, str]


def _exit_with_parent() -> None:
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)


def enter_lane(parent: int, is_isolated: bool) -> None:
    """Initialize a new lane process.

    The lane exits when its parent does. The lane's fork server then stops all servers.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    for number in STOP_SIGNALS:
        if callable(signal.getsignal(number)):  # the parent's handler, after a fork
            signal.signal(number, signal.SIG_DFL)
    if is_isolated:
        isolate()
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    else:
        threading.Thread(target=_exit_with_parent, daemon=True).start()
    if os.getppid() != parent:  # the parent exited before the line above
        os._exit(1)


@cache
def _fork_server() -> ForkServer:
    return ForkServer(["straybit.backends.processes.programs"])


class _LaneHost(ProcessHost):
    """A host that scans the process table less often.

    Every lane scans the table, which has hundreds of entries during a check.
    """

    def watch_host(self) -> HostWatch:
        return HostWatch(STALL_S, look_s=SCAN_INTERVAL_S)


class _ObservedHost(ProcessHost):
    """A host that records the traffic on every link from the first byte."""

    def link(self, name: str, to: Address, wire: str) -> Address:
        address = super().link(name, to, wire)
        self.proxy.add_toxic(name, "observe", {}, stream="upstream")
        self.proxy.add_toxic(name, "observe", {}, stream="downstream")
        return address


@contextmanager
def _start_system(config: SystemConfig, host_class: type[ProcessHost]) -> Iterator[Replicated]:
    gate.learn_environment(config.settings.items())  # a spawned lane does not know the secrets yet
    with (
        closing(host_class(_fork_server(), wires=config.system.wires)) as host,
        closing(config.system(config.settings)) as system,
    ):
        system.backend = host
        system.launch()

        def is_ready_or_has_exited() -> bool:
            return bool(host.exits()) or not system.steady()

        if not host.clock.wait_until(is_ready_or_has_exited, START_TIMEOUT_S, every_s=0.1):
            problems = "; ".join(system.steady())
            raise BackendError(f"the system does not work without a flip: {problems}")
        if exits := host.exits():
            service = exits[0].service
            raise BackendError(f"{service} exited without a flip: {_last_error(host.log(service))}")
        yield system


def record_traffic(config: SystemConfig) -> tuple[CapturedMessage, ...]:
    """Start the system, and return the messages that its servers exchange after startup.

    Raises BackendError, ProxyError and OSError.
    """
    with _start_system(config, _ObservedHost) as system:
        host = system.backend
        began = host.clock.now()
        while host.clock.now() < began + RECORDING_S:
            system.drive("")

        events = [system.rejoin, system.rearrange] if system.rejoining else [system.rearrange]
        for cause_event in events:
            cause_event()
            host.clock.wait_until(lambda: not system.steady(), START_TIMEOUT_S)
            for _ in range(3):
                system.drive("")

        return tuple(Listener(host.proxy, host.links.wires()).take(since=began))


def system_driver(config: SystemConfig) -> TrialDriver[Replicated]:
    """Return a driver that starts new servers for each trial, and restarts them at the end.

    A trial is INVALID if the system does not start.
    """
    return TrialDriver(
        supply_system=partial(_start_system, config, _LaneHost),
        budgets={"detected": READ_TIMEOUT_S, "recovered": config.system.recovery_s},
        aftershock=True,
        explain=_explain,
        invalid_on=(BackendError, ProxyError, TargetError, OSError),
    )


def _explain(trial: Trial, system: Replicated) -> str:
    """Return the reason for an outcome. Mention the restart, and the last error of a crash."""
    reason = trial.why
    if trial.outcome is Outcome.CRASH:
        service = system.backend.exits()[0].service
        reason = f"{service} exited: {_last_error(system.backend.log(service))}"
    if trial.outcome in (Outcome.LATENT, Outcome.CRASH, Outcome.HANG) and system.has_restarted:
        return f"after a restart, {reason}"
    if trial.survives_restart and trial.outcome is not Outcome.INVALID:
        return f"{reason}, also after a restart"
    return reason


def _last_error(log: str) -> str:
    """Return the log line that says why a server exited.

    Search for a fatal error first, because more output follows a panic or a usage error.
    """
    lines: list[str] = _FATAL_ERROR.findall(log) or log.strip().splitlines()
    if not lines:
        return "its log is empty"
    return gate.mask(lines[-1])[:MAX_ERROR_LENGTH]
