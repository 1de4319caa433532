"""Run each node program of a cluster as a simulated process on virtual time."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, urlsplit

import msgspec

from straybit.backends import BackendError
from straybit.backends.virtual.loop import Process
from straybit.backends.virtual.network import VirtualNetwork
from straybit.backends.virtual.tasks import Tasks, VirtualWorkers
from straybit.inputs.advice import backend_option
from straybit.target import Exit
from straybit.targets.reference.control import (
    REPLY_TIMEOUT_S,
    Control,
    NodeRefusedError,
    NodeSilentError,
)
from straybit_nodes.config import NodeConfig
from straybit_nodes.control import Ask, BadCommandError
from straybit_nodes.machine import MACHINE, Machine
from straybit_nodes.serve import RunningNode, start_node
from straybit_nodes.topology import GENERATION

START_DURATION_S = 0.2
"""Simulated startup time of a service, similar to that of a forked process."""
GRACE_S = 2.0
"""Grace period between asking a service to stop and killing it."""


class SimMachine(Machine):
    """A machine with seeded random numbers, whose virtual clock starts at `GENERATION`."""

    def __init__(self, tasks: Tasks, seed: str) -> None:
        self._tasks = tasks
        self._random = Random(seed)

    def monotonic(self) -> float:
        """See Machine."""
        return self._tasks.loop.time()

    def time_ns(self) -> int:
        """See Machine."""
        return GENERATION * 1_000_000_000 + round(self.monotonic() * 1e9)

    def token_hex(self, size: int) -> str:
        """See Machine."""
        return self._random.randbytes(size).hex()

    def sleep(self, seconds: float) -> None:
        """See Machine."""
        self._tasks.pause(seconds)


class _Service(NamedTuple):
    """A service's process and node, which a restart replaces."""

    process: Process
    node: RunningNode


class SimServices:
    """Implements `services.Services`.

    `temporary` are the folders to remove when the cluster is closed.
    """

    def __init__(
        self,
        network: VirtualNetwork,
        tasks: Tasks,
        *,
        configs: Mapping[str, NodeConfig],
        temporary: Sequence[Path],
    ) -> None:
        self._network = network
        self._tasks = tasks
        self._configs = dict(configs)
        self._temporary_folders = tuple(temporary)
        self._services: dict[str, _Service] = {}
        self._start_count = 0

    def boot(self, name: str, *, held: bool = True) -> None:
        """Start a service, and return once it is listening. Raises BackendError."""
        config = msgspec.structs.replace(self._configs[name], held=held)
        process = Process()
        self._start_count += 1
        machine = SimMachine(self._tasks, seed=f"{config.seed}/{name}/{self._start_count}")
        process.context.run(MACHINE.set, machine)
        try:
            node = self._tasks.run(start_node(config), context=process.context)
        except OSError as error:
            raise BackendError(f"{name} could not be started: {error}") from error
        self._services[name] = _Service(process, node)

    def ask(self, name: str, method: str, path: str, ask: Ask, *, within_s: float) -> bytes:
        """Make a call to the service's control port.

        Raises BadCommandError, TimeoutError, ConnectionRefusedError.
        """
        service = self._services[name]
        if service.process.ended:
            raise ConnectionRefusedError("connection refused")
        answer = service.node.control.answer(method, path, ask)
        return self._tasks.run(answer, context=service.process.context, within_s=within_s)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services."""
        if not self._services[name].process.ended:
            raise BackendError(f"{name} is still running; stop it first")
        self._tasks.pause(START_DURATION_S)
        self.boot(name, held=False)

    def kill(self, *names: str) -> None:
        """See Services."""
        for name in names:
            service = self._services[name]
            if not service.process.ended:
                self._tasks.loop.kill(service.process)
                self._network.cut_off(service.process)
                service.node.edges.log.close()

    def terminate(self, name: str) -> None:
        """See Services."""
        service = self._services[name]
        if not service.process.ended:
            self.unpause(name)
            self._tasks.run(_close_in_time(service.node), context=service.process.context)
            self.kill(name)

    def pause(self, *names: str) -> None:
        """See Services."""
        for name in names:
            self._services[name].process.paused = True

    def unpause(self, name: str) -> None:
        """See Services."""
        self._tasks.loop.unpause(self._services[name].process)

    def pid(self, name: str) -> int:
        """See Services. Always raises BackendError, since a simulated service has no process."""
        raise BackendError(
            f"{name} is simulated and has no process; use {backend_option('process')}"
        )

    def exits(self) -> tuple[Exit, ...]:
        """See Services.

        An exception in a node's code ends only one of its tasks, never the node.
        """
        return ()

    def running(self, name: str) -> bool:
        """See Services."""
        service = self._services.get(name)
        return service is not None and not (service.process.ended or service.process.paused)

    def end(self) -> None:
        """See Services."""
        VirtualWorkers(self._tasks, len(self._services)).each(self.terminate, self._services)

    def clean(self, keep: bool) -> None:
        """See Services."""
        if not keep:
            for folder in self._temporary_folders:
                shutil.rmtree(folder, ignore_errors=True)


class SimControl(Control):
    """The control port of a simulated node: a call reaches the node itself, without HTTP."""

    def __init__(self, name: str, services: SimServices) -> None:
        super().__init__(name, ("sim", 0), "")
        self._services = services

    def _send(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None = None,
        wait_s: float | None = None,
    ) -> bytes:
        url = urlsplit(path)
        ask = Ask({**dict(parse_qsl(url.query)), **(body or {})})
        try:
            return self._services.ask(
                self.name,
                method,
                url.path,
                ask,
                within_s=(wait_s or REPLY_TIMEOUT_S) * self.slow_motion,
            )
        except BadCommandError as error:
            message = f"{self.name}: {method} {path} was refused with {error.status}: {error}"
            raise NodeRefusedError(message, error.status) from None
        except OSError as error:
            raise NodeSilentError(
                f"{self.name}: no answer to {method} {path}: {str(error) or 'timeout'}"
            ) from None


async def _close_in_time(node: RunningNode) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(GRACE_S):
            await node.close()
