"""Notice a container that reaches its `pids_limit` or its `mem_limit`.

Theory of operation.
straybit's commands run inside the user's containers, and its workload stores data there.
Both count towards the limits, and the kernel may refuse or kill any process of the container.
What a node does after that says nothing about the fault.

The engine reports each kill for lack of memory. Only the cgroup counts refused forks, and a full
container cannot start a program to read that. So one idle `sh` waits there, and uses builtins.
The counter is gone once a container exits, and out of reach if it has no shell.
In both cases, the evidence is a number of processes that leaves no room for a command.
"""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from straybit.backends.containers.command_run import CommandRun
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.exec_stream import ExecStream
from straybit.chaos.workload.connections.limits import Limit

READ_TIMEOUT_S = 1.0
PROCESSES_PER_COMMAND = 6
"""The least number of processes that a command needs, with a new `ContainerShell`."""

_PRINT_COUNTERS = r"""
exec 2>/dev/null
cd /sys/fs/cgroup/pids || cd /sys/fs/cgroup
while read -r request; do
    read -r limit <pids.max && read -r current <pids.current || exit
    read -r event refused <pids.events || exit
    echo "$limit $current $refused"
done
"""


class _ForkCounter:
    """Counts the forks that a container's `pids_limit` has refused, by reading its cgroup.

    It is valid until the container restarts. Methods raise EngineError.
    """

    def __init__(self, engine: Engine, container_id: str, *, limit: int, start: int) -> None:
        self.start = start
        self.processes: int | None = None
        """The number of processes and threads at the last reading, if there was one."""
        self._limit = limit
        self._refused: int | None = None
        self._unanswered = 0
        self._output = bytearray()
        self._stream = ExecStream(
            engine,
            container_id,
            ["sh", "-c", 'eval "$STRAYBIT_SHELL"'],
            environment={"STRAYBIT_SHELL": _PRINT_COUNTERS},
            has_input=True,
        )

    def has_new_refusals(self) -> bool:
        """Return whether a container's `pids_limit` has refused a fork since the last call."""
        has_grown = False
        for words in map(bytes.split, self._ask()):
            # Another limit means that this is not the container's own cgroup.
            is_reading = len(words) == 3 and all(map(bytes.isdigit, words))
            if is_reading and int(words[0]) == self._limit:
                _, self.processes, refused = map(int, words)
                has_grown |= self._refused is not None and refused > self._refused
                self._refused = refused
        return has_grown

    def _ask(self) -> list[bytes]:
        """Read the process counters of a container's cgroup through a shell; return its output.

        The lines include any late replies to earlier requests.
        """
        run = CommandRun(READ_TIMEOUT_S)
        run.output = self._output
        self._stream.write(b"\n")
        self._unanswered += 1
        while run.output.count(b"\n") < self._unanswered and not self._stream.has_ended:
            run.read(self._stream)
        self._unanswered = 0
        self._output = bytearray()
        return bytes(run.output).splitlines()

    def close(self) -> None:
        self._stream.close()


class LimitWatch:
    """Remembers when each container last reached a resource limit, such as its `pids_limit`.

    It is thread-safe, and its times are monotonic. It runs nothing in a container without a
    `pids_limit`, or before straybit's first command there.
    """

    def __init__(
        self, engine: Engine, containers: Containers, details: Mapping[str, ContainerDetails]
    ) -> None:
        self._engine = engine
        self._containers = containers
        self._details = details
        self._counters: dict[str, _ForkCounter] = {}
        self._locks: dict[str, threading.Lock] = defaultdict(threading.Lock)
        self._reached_at: dict[tuple[str, str], float] = {}  # by container and description
        self._is_closed = False
        self._other_limits: list[Callable[[], Iterable[str]]] = []

    def watch_also(self, find_reached: Callable[[], Iterable[str]]) -> None:
        """Register a function that reports further resource limits, such as a full private disk.

        `find_reached` returns a sentence for each limit that is reached at that moment.
        """
        self._other_limits.append(find_reached)

    def reached(self, since: float) -> list[str]:
        """Return a sentence for each resource limit that a container has reached after `since`.

        Examples are its `pids_limit` and its `mem_limit`.
        """
        for name in list(self._counters):
            self.sample(name)
        for find_reached in self._other_limits:
            for line in find_reached():
                self.note("", line)
        return [line for (_, line), at in self._reached_at.copy().items() if at >= since]

    def explain_failure(self, name: str, since: float) -> str:
        """Describe a resource limit that may explain why a command in a container failed, or "".

        That is one which the container has reached after the time `since`.
        """
        self.sample(name)
        counter = self._counters.get(name)
        if counter is not None and counter.processes is None:
            with suppress(EngineError):
                self._note_if_full(name, self._count_processes(name), time.monotonic())
        for (container, line), at in self._reached_at.copy().items():
            if container == name and at >= since:
                return line
        return ""

    def sample(self, name: str) -> None:
        """Check whether a container's `pids_limit` has refused a fork since the last check.

        Call this before and after each command in the container.
        """
        lock = self._locks[name]
        if not self._pids_limit(name) or not lock.acquire(timeout=READ_TIMEOUT_S):
            return
        try:
            with suppress(EngineError):  # it was paused or stopped just now
                is_readable = self._containers.running(name) and not self._is_closed
                if is_readable and self._counter_of(name).has_new_refusals():
                    self._note_processes(name, "reached", time.monotonic())
        finally:
            lock.release()

    def memory_limits(self, name: str) -> list[Limit]:
        """Return a container's `mem_limit`, if it has one. Raises OSError."""
        if not (size := self._details[name].host_config.memory):
            return []
        try:
            parts = self._statistics(name).get("memory_stats", {}).get("stats", {})
        except EngineError as error:
            raise OSError(str(error)) from None
        # The kernel can drop cached files. The names are those of cgroups 2 and 1.
        used = sum(parts.get(part, 0) for part in ("anon", "rss", "shmem"))
        return [Limit("mem_limit", size, used)]

    def note(self, name: str, line: str) -> None:
        """Record that a resource limit, such as a container's `pids_limit`, has just been reached.

        `line` describes it for the user. straybit's own commands and data count towards such
        limits.
        """
        self._reached_at[name, line] = time.monotonic()

    def note_oom_kill(self, name: str, at: float) -> None:
        """Record that the kernel has killed some process of a container for lack of memory."""
        if limit := self._details[name].host_config.memory:
            line = (
                f"{name} reached its mem_limit of {limit >> 20} MiB, and a process was killed. "
                "straybit's commands and data count towards that limit; raise it"
            )
            self._reached_at[name, line] = at

    def note_crash(self, name: str, at: float) -> None:
        """Blame a container's crash on its `pids_limit`, if it was close to that limit.

        Many programs abort if they cannot start a thread.
        """
        counter = self._counters.get(name)
        if counter and counter.processes and counter.start == self._containers.starts(name):
            self._note_if_full(name, counter.processes, at)

    def close(self) -> None:
        """End the shells that read the process counters of the containers' cgroups."""
        self._is_closed = True
        for name in list(self._locks):
            with self._locks[name]:
                if counter := self._counters.pop(name, None):
                    counter.close()

    def _pids_limit(self, name: str) -> int:
        details = self._details.get(name)
        return max(0, details.host_config.pids_limit) if details else 0

    def _counter_of(self, name: str) -> _ForkCounter:
        start = self._containers.starts(name)
        if name in self._counters and self._counters[name].start != start:
            self._counters.pop(name).close()
        if name not in self._counters:
            id = self._containers.id_of(name)
            limit = self._pids_limit(name)
            self._counters[name] = _ForkCounter(self._engine, id, limit=limit, start=start)
        return self._counters[name]

    def _count_processes(self, name: str) -> int:
        return int(self._statistics(name).get("pids_stats", {}).get("current", 0))

    def _statistics(self, name: str) -> Mapping[str, Any]:
        id = self._containers.id_of(name)
        statistics: Mapping[str, Any] = self._engine.ask(
            lambda api: api.stats(id, stream=False, one_shot=True), f"{name} has no statistics"
        )
        return statistics

    def _note_if_full(self, name: str, processes: int, at: float) -> None:
        if processes and 0 < self._pids_limit(name) < processes + PROCESSES_PER_COMMAND:
            self._note_processes(name, "had no room for another command under", at)

    def _note_processes(self, name: str, verb: str, at: float) -> None:
        line = (
            f"{name} {verb} its pids_limit of {self._pids_limit(name)}. "
            "straybit's shells and commands count towards that limit; raise it"
        )
        self._reached_at[name, line] = at
