"""The containers of one compose project: found by their label, controlled and watched through the Docker SDK."""

from __future__ import annotations

import re
import signal
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.followers import EventFollower
from straybit.backends.lives import Lives

GRACE_S = 3
"""Time from SIGTERM to SIGKILL."""
GONE_S = 10.0
"""Time from SIGKILL until the engine must report that the container is gone."""
LOOK_S = 1.0
SERVICE, NUMBER, ONE_OFF = (f"com.docker.compose.{name}" for name in ("service", "container-number", "oneoff"))
"""Labels of the containers that compose creates."""
TAIL = 10_000
"""Maximum number of lines of a log that are read at a time."""


def service_of(name: str) -> str:
    """Return the service of a container: the first one has the name of its service, the second one is `web#2`."""
    return name.partition("#")[0]


class _Container:
    """The container of one service, and its published ports."""

    def __init__(self, summary: Mapping[str, Any]) -> None:
        self.id = str(summary["Id"])
        self.ports = _ports(summary.get("Ports") or [])


class Containers(Lives):
    """Controls the containers with `label`. Usable from several threads.

    If the engine dies, every service counts as ended, and the host is blamed.
    """

    def __init__(self, engine: Engine, label: str, *, harness: Sequence[str] = ()) -> None:
        super().__init__(harness)
        self._engine = engine
        self._label = label
        self._containers: dict[str, _Container] = {}
        self._events: EventFollower | None = None

    def __iter__(self) -> Iterator[str]:
        return iter(self._containers)

    def find(self) -> None:
        """Find the containers and their published ports. Raises EngineError."""
        for summary in sorted(self._engine.containers(self._label), key=lambda one: one["Labels"].get(NUMBER, "")):
            labels = summary["Labels"]
            if labels.get(ONE_OFF) == "False":  # not one of `docker compose run`, or of `docker run` with its image
                name = labels[SERVICE]
                self._containers[f"{name}#{labels[NUMBER]}" if name in self._containers else name] = _Container(summary)
        self.add(self._containers)

    def port(self, name: str, inner: int) -> int:
        """Return the port on 127.0.0.1 at which a container's port is published. Raises BackendError."""
        container = self._containers.get(name)
        if container is None or inner not in container.ports:
            raise BackendError(f"{name} does not publish its port {inner}; its last words:\n{self.last_words(name)}")
        return container.ports[inner]

    def watch(self) -> None:
        """Follow the engine's events until `close`, and find the containers that have ended already."""
        names = {container.id: name for name, container in self._containers.items()}
        self._events = EventFollower(self._engine, self._label, names, self._event, self.lose_engine)
        for summary in self._engine.containers(self._label):
            if summary["State"] in {"created", "exited", "dead"} and summary["Id"] in names:
                self._look_whether_ended(names[summary["Id"]])

    def close(self) -> None:
        """Stop following the engine's events."""
        if self._events is not None:
            self._events.close()

    def _look_whether_ended(self, name: str) -> None:
        """Check whether one container has ended, in case its event does not arrive."""
        state = self.inspect(name)["State"]
        if not state["Running"]:
            self.died(name, _status(state["ExitCode"]), time.monotonic(), oom=bool(state.get("OOMKilled")))

    # -- what the engine tells -------------------------------------------------------------------------------------

    def _event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "oom":
            self.short_of_memory(name, t)
        elif kind == "start" and (exit := self.ended(name)) is not None and exit.t < t:
            self.starting(name, t)  # by its restart policy
        elif kind == "die":
            status = _status(attributes.get("exitCode", "0"))
            oom = status == -signal.SIGKILL and self.is_news(name, t) and self._killed_for_memory(name)
            self.died(name, status, t, oom=oom)

    def _killed_for_memory(self, name: str) -> bool:
        """Return whether the container was killed for lack of memory. The engine may report that after the exit."""
        try:
            return bool(self.inspect(name)["State"].get("OOMKilled"))
        except EngineError:
            return False

    def trouble(self, name: str) -> str:
        """Return why a container does not work, by its state and its health check; empty if it does."""
        state = self.inspect(name)["State"]
        status = state["Status"] if state["Status"] != "running" else (state.get("Health") or {}).get("Status")
        return "" if status in (None, "healthy") else f"{name} is {status}"

    def log(self, name: str, *, after: float = 0.0, tail: int = TAIL) -> list[tuple[float, str]]:
        """Return the last lines of a container's output, each with its time on the engine's wall clock."""
        id = self._containers[name].id
        data: bytes = self._engine.ask(
            lambda api: api.logs(id, since=int(after) or None, tail=tail, timestamps=True), f"{name} has no log"
        )
        lines = re.findall(r"^(\d{4}-\S+Z) (.*)", data.decode(errors="replace"), re.MULTILINE)
        return [(at, line) for stamp, line in lines if (at := datetime.fromisoformat(stamp).timestamp()) > after]

    def execute(self, name: str, words: Sequence[str], *, check: bool = True) -> str:
        """Run a command in a container and return its output. With `check`, raises EngineError if it fails."""
        what = f"{words[-1]!r} failed in {name}"
        if name not in self._containers:
            raise EngineError(f"{what}: it has no container; start it")
        made = self._engine.ask(lambda api: api.exec_create(self._containers[name].id, [*words]), what)
        output: bytes = self._engine.ask(lambda api: api.exec_start(made["Id"]), what)
        text = output.decode(errors="backslashreplace")
        if check and self._engine.ask(lambda api: api.exec_inspect(made["Id"]), what)["ExitCode"]:
            raise EngineError(f"{what}: {' '.join(text.split()[-30:])}")
        return text

    # -- Services --------------------------------------------------------------------------------------------------

    def last_words(self, name: str) -> str:
        """Return the last lines of a container's output, for an error message."""
        container = self._containers.get(name)
        try:
            said = self._engine.api.logs(container.id, tail=4).decode(errors="replace") if container else ""
        except Exception as error:
            said = str(error)
        return "\n".join(f"  {line}" for line in said.splitlines()) or "  (it wrote nothing)"

    def kill(self, name: str) -> None:
        """See Services.kill."""
        id = self._ask_to_end(name)
        with suppress(EngineError):  # if it is not gone already, the wait below fails
            self._engine.ask(lambda api: api.kill(id, "SIGKILL"), f"{name} cannot be killed")
        self._await_gone(name)

    def pause(self, name: str) -> None:
        """See Services.pause."""
        id = self._containers[name].id
        self.set_paused(name, True)
        try:
            self._engine.ask(lambda api: api.pause(id), f"{name} cannot be paused")
        except EngineError:
            self.set_paused(name, False)
            raise

    def unpause(self, name: str) -> None:
        """See Services.unpause."""
        id = self._containers[name].id
        self._engine.ask(lambda api: api.unpause(id), f"{name} cannot go on")
        self.set_paused(name, False)

    def terminate(self, name: str) -> None:
        """See Services.terminate."""
        if self.ended(name) is not None:
            return
        id = self._ask_to_end(name)
        self._engine.ask(lambda api: api.stop(id, timeout=GRACE_S), f"{name} cannot be stopped")
        self._await_gone(name)

    def start(self, name: str) -> None:
        """See Services.start."""
        container = self._containers[name]
        if self.ended(name) is None:
            raise BackendError(f"{name} is still there; end it first")
        self.starting(name)
        try:
            self._engine.ask(lambda api: api.start(container.id), f"{name} cannot be started")
        except EngineError:
            self.ending(name)
            with suppress(EngineError):
                self._look_whether_ended(name)
            raise
        ports = self.inspect(name)["NetworkSettings"]["Ports"] or {}
        container.ports = {int(inner.partition("/")[0]): int(at[0]["HostPort"]) for inner, at in ports.items() if at}

    def pid(self, name: str) -> int:
        """See Services.pid. The id belongs to the engine's machine."""
        return int(self.inspect(name)["State"]["Pid"])

    def _ask_to_end(self, name: str) -> str:
        id = self._containers[name].id
        if self.ending(name):  # a paused process does not handle signals
            self._engine.ask(lambda api: api.unpause(id), f"{name} cannot go on")
        return id

    def _await_gone(self, name: str) -> None:
        """Wait for the engine's event, and check the container directly in case the event does not arrive."""
        deadline = time.monotonic() + GONE_S
        while time.monotonic() < deadline:
            if self.wait([name], LOOK_S):
                return
            self._look_whether_ended(name)
        if self.ended(name) is None:
            raise BackendError(f"{name} did not end within {GONE_S:g} s")

    def inspect(self, name: str) -> dict[str, Any]:
        """Return all that the engine knows about a container."""
        container = self._containers[name]
        return self._engine.ask(lambda api: api.inspect_container(container.id), f"{name} cannot be looked at")


def _status(code: str | int) -> int:
    """Convert a container's exit code, which is 128 plus the number of the signal that killed it."""
    return int(code) if int(code) <= 128 else 128 - int(code)


def _ports(published: list[dict[str, Any]]) -> dict[int, int]:
    return {int(port["PrivatePort"]): int(port["PublicPort"]) for port in published if port.get("PublicPort")}
