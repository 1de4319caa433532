"""The containers of one compose project:
found by their label, controlled and watched through the Docker SDK.
"""

from __future__ import annotations

import re
import signal
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

from docker.types import CancellableStream

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.exit_tracker import ExitTracker

GRACE_S = 3
"""Time from SIGTERM to SIGKILL."""
GONE_S = 10.0
"""Time from SIGKILL until the engine must report that the container is gone."""
LOOK_S = 1.0
END_S = 2.0
"""Time limit for the stream of events to end."""
SERVICE, NUMBER, ONE_OFF = (
    f"com.docker.compose.{name}" for name in ("service", "container-number", "oneoff")
)
"""Labels of the containers that compose creates."""
TAIL = 10_000
"""Maximum number of lines of a log that are read at a time."""


def service_of(name: str) -> str:
    """Return the service of a container:
    the first one has the name of its service, the second one is `web#2`.
    """
    return name.partition("#")[0]


class Containers(ExitTracker):
    """Controls the containers with `label`. Usable from several threads.

    If the engine dies, every service counts as ended, and the host is blamed.
    """

    def __init__(self, engine: Engine, label: str, *, harness: Sequence[str] = ()) -> None:
        super().__init__(harness)
        self._engine = engine
        self._label = label
        self._containers: dict[str, str] = {}  # the id of each container
        self._ports: dict[
            str, dict[int, int]
        ] = {}  # for each container, where its ports are published
        self._reader: threading.Thread | None = None
        self._events: CancellableStream[dict[str, Any]] | None = None

    def __iter__(self) -> Iterator[str]:
        return iter(self._containers)

    def find(self) -> None:
        """Find the containers and their published ports. Raises EngineError."""
        for summary in sorted(
            self._engine.containers(self._label), key=lambda one: one["Labels"].get(NUMBER, "")
        ):
            labels = summary["Labels"]
            if (
                labels.get(ONE_OFF) == "False"
            ):  # not one of `docker compose run`, or of `docker run` with its image
                name = (
                    f"{labels[SERVICE]}#{labels[NUMBER]}"
                    if labels[SERVICE] in self._containers
                    else labels[SERVICE]
                )
                self._containers[name] = summary["Id"]
                published = [port for port in summary.get("Ports") or [] if port.get("PublicPort")]
                self._ports[name] = {
                    int(port["PrivatePort"]): int(port["PublicPort"]) for port in published
                }
        self.add(self._containers)

    def port(self, name: str, inner: int) -> int:
        """Return the port on 127.0.0.1 at which a container's port is published.

        Raises BackendError.
        """
        if inner not in self._ports.get(name, {}):
            raise BackendError(
                f"{name} does not publish its port {inner}; its last words:\n"
                f"{self.last_words(name)}"
            )
        return self._ports[name][inner]

    def watch(self) -> None:
        """Follow the engine's events until `close`,
        and find the containers that have ended already.
        """
        names = {id: name for name, id in self._containers.items()}
        filters = {
            "label": self._label,
            "type": "container",
            "event": ["die", "oom", "start", "kill"],
        }
        since = (
            int(time.time()) - 1
        )  # the engine answers a moment before it subscribes to its events
        self._events = self._engine.ask(
            lambda api: api.events(since=since, filters=filters, decode=True),
            "events cannot be followed",
        )
        self._reader = threading.Thread(
            target=self._read_events,
            args=(self._events, names),
            name="straybit-engine-events",
            daemon=True,
        )
        self._reader.start()
        for summary in self._engine.containers(self._label):
            if summary["State"] in {"created", "exited", "dead"} and summary["Id"] in names:
                self._check_exit(names[summary["Id"]])

    def close(self) -> None:
        """Stop following the engine's events."""
        self.closing()
        if self._events is not None:
            self._events.close()
        if self._reader is not None:
            self._reader.join(END_S)

    def _check_exit(self, name: str) -> None:
        """Check whether one container has ended, in case its event does not arrive."""
        state = self.inspect(name)["State"]
        if not state["Running"]:
            self.died(
                name, _status(state["ExitCode"]), time.monotonic(), oom=bool(state.get("OOMKilled"))
            )

    # -- what the engine reports -------------------------------------------------------------------

    def _read_events(self, events: Iterable[Mapping[str, Any]], names: Mapping[str, str]) -> None:
        """Handle events until their stream ends.

        `names` has the services by the ids of their containers.
        """
        why = "it closed the connection"
        try:
            for event in events:
                actor, ago_s = event["Actor"], max(0.0, time.time() - event["timeNano"] / 1e9)
                self._event(
                    event["Action"],
                    names.get(actor["ID"], ""),
                    actor["Attributes"],
                    time.monotonic() - ago_s,
                )
        except Exception as error:
            why = str(error)
        self.lose_engine(why)

    def _event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "oom":
            self.short_of_memory(name, t)
        elif kind == "start" and (exit := self.ended(name)) is not None and exit.t < t:
            self.starting(name, t)  # by its restart policy
        elif kind == "die":
            status = _status(attributes.get("exitCode", "0"))
            oom = (
                status == -signal.SIGKILL
                and self.is_news(name, t)
                and self._killed_for_memory(name)
            )
            self.died(name, status, t, oom=oom)

    def _killed_for_memory(self, name: str) -> bool:
        """Return whether the container was killed for lack of memory.

        The engine may report that after the exit.
        """
        try:
            return bool(self.inspect(name)["State"].get("OOMKilled"))
        except EngineError:
            return False

    def trouble(self, name: str) -> str:
        """Return why a container does not work, by its state and its health check.

        Empty if it does.
        """
        state = self.inspect(name)["State"]
        status = (
            state["Status"]
            if state["Status"] != "running"
            else (state.get("Health") or {}).get("Status")
        )
        return "" if status in (None, "healthy") else f"{name} is {status}"

    def log(self, name: str, *, after: float = 0.0, tail: int = TAIL) -> list[tuple[float, str]]:
        """Return the last lines of a container's output,
        each with its time on the engine's wall clock.
        """
        id = self._containers[name]
        data: bytes = self._engine.ask(
            lambda api: api.logs(id, since=int(after) or None, tail=tail, timestamps=True),
            f"{name} has no log",
        )
        lines = re.findall(r"^(\d{4}-\S+Z) (.*)", data.decode(errors="replace"), re.MULTILINE)
        return [
            (at, line)
            for stamp, line in lines
            if (at := datetime.fromisoformat(stamp).timestamp()) > after
        ]

    def execute(self, name: str, words: Sequence[str], *, check: bool = True) -> str:
        """Run a command in a container and return its output.

        With `check`, raises EngineError if it fails.
        """
        what = f"{words[-1]!r} failed in {name}"
        if name not in self._containers:
            raise EngineError(f"{what}: it has no container; start it")
        made = self._engine.ask(lambda api: api.exec_create(self._containers[name], [*words]), what)
        output: bytes = self._engine.ask(lambda api: api.exec_start(made["Id"]), what)
        text = output.decode(errors="backslashreplace")
        if check and self._engine.ask(lambda api: api.exec_inspect(made["Id"]), what)["ExitCode"]:
            raise EngineError(f"{what}: {' '.join(text.split()[-30:])}")
        return text

    # -- Services ----------------------------------------------------------------------------------

    def last_words(self, name: str) -> str:
        """Return the last lines of a container's output, for an error message."""
        id = self._containers.get(name)
        try:
            said = self._engine.api.logs(id, tail=4).decode(errors="replace") if id else ""
        except Exception as error:
            said = str(error)
        return "\n".join(f"  {line}" for line in said.splitlines()) or "  (it wrote nothing)"

    def kill(self, name: str) -> None:
        """See Services.kill."""
        self._signal(name, "SIGKILL")
        self._await_gone(name)

    def pause(self, name: str) -> None:
        """See Services.pause."""
        self.set_paused(name, True)
        try:
            self._engine.ask(
                lambda api: api.pause(self._containers[name]), f"{name} cannot be paused"
            )
        except EngineError:
            self.set_paused(name, False)
            raise

    def unpause(self, name: str) -> None:
        """See Services.unpause."""
        self._engine.ask(
            lambda api: api.unpause(self._containers[name]), f"{name} cannot be resumed"
        )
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
        if self.ended(name) is None:
            raise BackendError(f"{name} is still running; stop it first")
        self.starting(name)
        try:
            self._engine.ask(
                lambda api: api.start(self._containers[name]), f"{name} cannot be started"
            )
        except EngineError:
            self.ending(name)
            with suppress(EngineError):
                self._check_exit(name)
            raise
        ports = self.inspect(name)["NetworkSettings"]["Ports"] or {}
        self._ports[name] = {
            int(own.partition("/")[0]): int(at[0]["HostPort"]) for own, at in ports.items() if at
        }

    def pid(self, name: str) -> int:
        """See Services.pid. The id belongs to the engine's machine."""
        return int(self.inspect(name)["State"]["Pid"])

    def _signal(self, name: str, signal_name: str) -> None:
        """Send a signal that ends a container.

        The caller waits for the exit, and so notices if this has failed.
        """
        id = self._ask_to_end(name)
        with suppress(EngineError):  # it may have ended already
            self._engine.ask(
                lambda api: api.kill(id, signal_name), f"{name} cannot be sent {signal_name}"
            )

    def _ask_to_end(self, name: str) -> str:
        if self.ending(name):  # a paused process does not handle signals
            self.unpause(name)
        return self._containers[name]

    def _await_gone(self, name: str) -> None:
        """Wait for the engine's event,
        and check the container directly in case the event does not arrive.
        """
        deadline = time.monotonic() + GONE_S
        while time.monotonic() < deadline:
            if self.wait([name], LOOK_S):
                return
            self._check_exit(name)
        if self.ended(name) is None:
            raise BackendError(f"{name} did not end within {GONE_S:g} s")

    def inspect(self, name: str) -> dict[str, Any]:
        """Return all that the engine knows about a container."""
        id = self._containers[name]
        return self._engine.ask(
            lambda api: api.inspect_container(id), f"{name} cannot be inspected"
        )


def _status(code: str | int) -> int:
    """Convert a container's exit code,
    which is 128 plus the number of the signal that killed it.
    """
    return int(code) if int(code) <= 128 else 128 - int(code)
