"""Find, control and watch the containers of one compose project through the Docker SDK."""

from __future__ import annotations

import re
import signal
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from datetime import datetime
from functools import partial
from typing import Any, Literal

from docker.types import CancellableStream
from tenacity import retry, retry_if_exception_type, stop_after_attempt

from straybit.backends import BackendError, StillRunningError
from straybit.backends.containers.command_run import COMMAND_TIMEOUT_S, CommandRun
from straybit.backends.containers.details import ContainerDetails, ContainerSummary
from straybit.backends.containers.engine import Engine, EngineError, last_error_line
from straybit.backends.containers.exec_stream import ExecStream
from straybit.backends.containers.route import HOST, PortRoute
from straybit.backends.exit_tracker import ENGINE, ExitTracker
from straybit.backends.threads import DeferredSignals, Workers
from straybit.target import Exit
from straybit_faults.clock import RemoteClock

GRACE_S = 3
"""Grace period between SIGTERM and SIGKILL."""
KILL_TIMEOUT_S = 10.0
"""How long to wait after SIGKILL for the engine to report the container's exit."""
EXIT_POLL_INTERVAL_S = 1.0
PAUSE_ATTEMPTS = 3
"""On a busy machine, the engine may be "unable to freeze" a container."""
EVENTS_CLOSE_TIMEOUT_S = 2.0
"""Time limit for the stream of events to end."""
SERVICE = "com.docker.compose.service"
"""The label with the name of a container's service."""
NUMBER = "com.docker.compose.container-number"
"""The label that numbers the containers of one service."""
ONE_OFF = "com.docker.compose.oneoff"
"""The label that is `True` for a container of `docker compose run`."""
HOOK = "com.docker.compose.hook"
"""The label of a container in which a `pre_start` hook runs."""
MAX_LOG_LINES = 10_000
"""How many lines `log` reads by default."""
LOG_TAILS: tuple[int | Literal["all"], ...] = (200, 20_000, "all")
"""How far back to look for new lines, in turn. The engine parses all of a tail, however old."""
LOG_OVERLAP_S = 0.001
"""How much earlier a read of a log begins, so that it includes the last line of the one before."""


def service_of(name: str) -> str:
    """Return the service of a container. The containers of `web` are `web`, `web#2`, and so on."""
    return name.partition("#")[0]


def service_of_hook(summary: ContainerSummary) -> str:
    """Return the service whose hook runs in a container, or an empty string."""
    return summary.labels.get(SERVICE, "") if HOOK in summary.labels else ""


class _PauseError(EngineError, StillRunningError):
    """The engine could not freeze a running container."""


class Containers(ExitTracker):
    """Controls the containers with `label`. Thread-safe.

    If the engine dies, every service counts as having exited, and the host is blamed.
    """

    event_kinds: Sequence[str] = ("die", "oom", "start", "kill")

    def __init__(self, engine: Engine, label: str, *, harness: Sequence[str] = ()) -> None:
        super().__init__(harness)
        self._engine = engine
        self._label = label
        self.clock = RemoteClock()
        """The engine's clock. Replace it with that of a proxy on the engine."""
        self._containers: dict[str, str] = {}  # the id of each container
        self._ports: dict[str, dict[int, int]] = {}  # by container: inner to published port
        self._opened: dict[tuple[str, int], int] = {}  # the published ports that `port` has opened
        self.route = PortRoute()
        self._reader: threading.Thread | None = None
        self._events: CancellableStream[dict[str, Any]] | None = None

    def __iter__(self) -> Iterator[str]:
        return iter(self._containers)

    def id_of(self, name: str) -> str:
        """Return the engine's id of a container."""
        return self._containers[name]

    def find(self) -> None:
        """Find the containers and their published ports. Raises EngineError."""
        for name, summary in self._list().items():
            self._containers[name] = summary.id
            published = [port for port in summary.ports if port.public_port]
            self._ports[name] = {port.private_port: port.public_port for port in published}
        self.add(self._containers)

    def _list(self) -> Mapping[str, ContainerSummary]:
        """Return the summary of each container, by name."""
        named = {}
        summaries = self._engine.containers(self._label)
        for summary in sorted(summaries, key=lambda summary: summary.labels.get(NUMBER, "")):
            labels = summary.labels
            if labels.get(ONE_OFF) != "False":
                continue  # started by `docker compose run`, or by `docker run` with the same image
            name = labels[SERVICE]
            if name in named:
                name += f"#{labels[NUMBER]}"
            named[name] = summary
        return named

    def use_route(self, route: PortRoute) -> None:
        """Reach ports through `route`, and close it at the end. Its trouble is the host's."""
        self.route = route
        route.on_trouble = partial(self.lose, ENGINE)

    def exits(self) -> tuple[Exit, ...]:
        """See Services.exits. A route that hangs must not look like a service that does."""
        self.route.settle()
        return super().exits()

    def port(self, name: str, inner: int) -> int:
        """Return the port on 127.0.0.1 that leads to a container's published port.

        Raises BackendError.
        """
        if inner not in self._ports.get(name, {}):
            raise BackendError(
                f"{name} does not publish its port {inner}; its last output:\n"
                f"{self.last_output(name)}"
            )
        published = self._ports[name][inner]
        before_restart = self._opened.get((name, inner))
        self._opened[name, inner] = published
        if before_restart is not None and before_restart not in self._opened.values():
            self.route.shut(HOST, before_restart)
        return self.route.open(HOST, published)

    def watch(self) -> None:
        """Follow the engine's events until `close`, and record exits that already happened."""
        filters = {"type": "container", "event": list(self.event_kinds)}
        if self._label:
            filters["label"] = self._label
        # The engine replies just before the subscription takes effect.
        # Request past events too, so that none is missed.
        since = int(self.clock.unix_now()) - 1
        self._events = self._engine.ask(
            lambda api: api.events(since=since, filters=filters, decode=True),
            "events cannot be followed",
        )
        self._reader = threading.Thread(
            target=self._read_events,
            args=(self._events,),
            name="straybit-engine-events",
            daemon=True,
        )
        self._reader.start()
        for summary in self._engine.containers(self._label):
            name = self._name_of(summary.id)
            if name and summary.state in {"created", "exited", "dead"}:
                self._check_exit(name)

    def close(self) -> None:
        """Stop following the engine's events, and close the route."""
        self.closing()
        if self._events is not None:
            self._events.close()
        if self._reader is not None:
            self._reader.join(EVENTS_CLOSE_TIMEOUT_S)
        self.route.close()

    def _check_exit(self, name: str) -> None:
        """Check whether one container has exited, in case its event does not arrive."""
        state = self.inspect(name).state
        if not state.running:
            status = _exit_status(state.exit_code)
            self.died(name, status, time.monotonic(), oom=state.oom_killed)

    # -- what the engine reports -------------------------------------------------------------------

    def _read_events(self, events: Iterable[Mapping[str, Any]]) -> None:
        """Handle events until their stream ends."""
        reason = "it closed the connection"
        try:
            for event in events:
                actor = event["Actor"]
                t = self.clock.from_unix(event["timeNano"] / 1e9)
                self._dispatch(event["Action"], actor["ID"], actor["Attributes"], t)
        except Exception as error:
            reason = str(error)
        self.lose_engine(reason)

    def _name_of(self, id: str) -> str:
        """Return the name of a container, or an empty string if it is not one of these."""
        return next((name for name, known in self._containers.items() if known == id), "")

    def _dispatch(self, kind: str, id: str, attributes: Mapping[str, str], t: float) -> None:
        if name := self._name_of(id):
            self._handle_event(kind, name, attributes, t)

    def _handle_event(self, kind: str, name: str, attributes: Mapping[str, str], t: float) -> None:
        if kind == "oom":
            self.short_of_memory(name, t)
        elif kind == "start":
            exit = self.ended(name)
            if exit is not None and exit.t < t:
                self.starting(name, t)  # restarted by its restart policy
        elif kind == "die":
            status = _exit_status(attributes.get("exitCode", "0"))
            oom = (
                status == -signal.SIGKILL
                and self.is_unexpected(name, t)
                and self._killed_for_memory(name)
            )
            self.died(name, status, t, oom=oom)

    def _killed_for_memory(self, name: str) -> bool:
        """Return whether the container was killed for lack of memory.

        The engine's `oom` event may arrive after the exit, so inspect the container instead.
        """
        try:
            return self.inspect(name).state.oom_killed
        except EngineError:
            return False

    def trouble(self, name: str) -> str:
        """Describe a container that is stopped or unhealthy, or return an empty string."""
        state = self.inspect(name).state
        if state.status != "running":
            return f"{name} is {state.status}"
        health = state.health.status
        if health in ("", "healthy"):
            return ""
        return f"{name} is {health}"

    def log(
        self, name: str, *, after: float = 0.0, tail: int = MAX_LOG_LINES
    ) -> list[tuple[float, str]]:
        """Return the last lines of a container's output, each with the engine's Unix time."""
        return [(at, line) for at, line in self._read_log(name, after, tail) if at > after]

    def whole_log(self, name: str, *, after: float) -> list[tuple[float, str]]:
        """Like `log`, but return all lines after the one that was logged at `after`."""
        for tail in LOG_TAILS:
            lines = self._read_log(name, after, tail)
            if not lines or lines[0][0] <= after:
                break
        return [(at, line) for at, line in lines if at > after]

    def _read_log(
        self, name: str, after: float, tail: int | Literal["all"]
    ) -> list[tuple[float, str]]:
        id = self._containers[name]
        since = after - LOG_OVERLAP_S if after else None
        data: bytes = self._engine.ask(
            lambda api: api.logs(id, since=since, tail=tail, timestamps=True), f"{name} has no log"
        )
        lines = re.findall(r"^(\d{4}-\S+Z) (.*)", data.decode(errors="replace"), re.MULTILINE)
        return [(datetime.fromisoformat(stamp).timestamp(), line) for stamp, line in lines]

    def execute(self, name: str, words: Sequence[str], *, check: bool = True) -> str:
        """Run one of straybit's own commands in a container, and return its output.

        Raises EngineError if it cannot start or times out, and, if `check` is true, if it fails.
        """
        failure = f"`{words[0]}` failed in {name}"
        if name not in self._containers:
            raise EngineError(f"{failure}: it has no container; start it")
        run = CommandRun(COMMAND_TIMEOUT_S)
        try:
            stream = ExecStream(self._engine, self._containers[name], words, environment={})
            with closing(stream):
                exit_code = run.read_until_exit(stream)
        except EngineError as error:
            raise EngineError(f"{failure}: {error}", error.reason) from None
        if check and exit_code:
            raise EngineError(f"{failure}: {last_error_line(run.text())}")
        return run.text()

    # -- Services ----------------------------------------------------------------------------------

    def last_output(self, name: str) -> str:
        """Return the last lines of a container's output, for an error message."""
        id = self._containers.get(name)
        try:
            output = self._engine.api.logs(id, tail=4).decode(errors="replace") if id else ""
        except Exception as error:
            output = str(error)
        return "\n".join(f"  {line}" for line in output.splitlines()) or "  (it wrote nothing)"

    def kill(self, *names: str) -> None:
        """See Services.kill. Several containers are frozen first, so that none sees another go."""
        if len(names) == 1:
            self._send_kill(names[0])
        else:
            with DeferredSignals():
                self._freeze_victims(names)
                _at_once(self._send_kill, names)
        for name in names:
            self._wait_for_exit(name)

    def _send_kill(self, name: str) -> None:
        # The engine resumes a paused container only after this signal, so it does no more work.
        self.set_paused(name, False)
        self._signal(name, "SIGKILL")

    @retry(
        retry=retry_if_exception_type(_PauseError),
        stop=stop_after_attempt(PAUSE_ATTEMPTS),
        reraise=True,
    )
    def _freeze_victims(self, names: Sequence[str]) -> None:
        """Pause all that are running, or none: the last one would outlive the others.

        Some engines cannot pause at all. The signals alone are then as good as `docker kill`.
        """
        running = list(filter(self.running, names))
        if len(running) < 2:
            return
        paused, errors = self._try_pauses(running)
        refusals = [error for error in errors if isinstance(error, _PauseError)]
        if paused and refusals:
            _at_once(self._thaw, paused)
            raise refusals[0]

    def pause(self, *names: str) -> None:
        """See Services.pause. If one of them cannot be paused, the others are resumed."""
        paused, errors = self._try_pauses(names)
        if errors:
            _at_once(self._thaw, paused)
            raise errors[0]

    def _try_pauses(self, names: Sequence[str]) -> tuple[list[str], list[EngineError]]:
        """Return the containers that this has paused, and the errors of the others."""
        errors: dict[str, EngineError] = {}

        def try_pause(name: str) -> None:
            try:
                self._freeze(name)
            except EngineError as error:
                errors[name] = error

        _at_once(try_pause, names)
        paused = [name for name in names if name not in errors]
        return paused, [errors[name] for name in names if name in errors]

    def _freeze(self, name: str) -> None:
        self.set_paused(name, True)
        try:
            self._engine.ask(
                lambda api: api.pause(self._containers[name]), f"{name} cannot be paused"
            )
        except EngineError as error:
            self.set_paused(name, False)
            state = self.inspect(name).state
            if state.paused:
                self.set_paused(name, True)
            elif state.running and not state.restarting:
                raise _PauseError(str(error), error.reason) from error
            raise

    def unpause(self, name: str) -> None:
        """See Services.unpause."""
        self._thaw(name)

    def _thaw(self, name: str) -> None:
        self._engine.ask(
            lambda api: api.unpause(self._containers[name]), f"{name} cannot be resumed"
        )
        self.set_paused(name, False)

    def terminate(self, name: str, *, grace_s: int = GRACE_S) -> None:
        """See Services.terminate."""
        if self.ended(name) is not None:
            return
        id = self._prepare_stop(name)
        self._engine.ask(lambda api: api.stop(id, timeout=grace_s), f"{name} cannot be stopped")
        self._wait_for_exit(name)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services.start."""
        if self.ended(name) is None:
            raise BackendError(f"{name} is still running; stop it first")
        self.starting(name)
        try:
            self._engine.ask(
                lambda api: api.start(self._containers[name]), f"{name} cannot be started"
            )
        except EngineError:
            self.expect_exit(name)
            with suppress(EngineError):
                self._check_exit(name)
            raise
        ports = self.inspect(name).network_settings.ports
        self._ports[name] = {
            int(inner.partition("/")[0]): int(bindings[0].host_port)
            for inner, bindings in ports.items()
            if bindings
        }

    def pid(self, name: str) -> int:
        """See Services.pid. This is a process id on the engine's host."""
        return self.inspect(name).state.pid

    def _signal(self, name: str, signal_name: str) -> None:
        """Send a signal that stops a container.

        Errors are ignored: the caller waits for the exit, and times out if the signal was not sent.
        """
        id = self._prepare_stop(name)
        with suppress(EngineError):  # it may have exited already
            self._engine.ask(
                lambda api: api.kill(id, signal_name), f"{name} cannot be sent {signal_name}"
            )

    def _prepare_stop(self, name: str) -> str:
        if self.expect_exit(name):  # a paused process does not handle signals
            self.unpause(name)
        return self._containers[name]

    def _wait_for_exit(self, name: str) -> None:
        """Wait for a container to exit. Poll it, too, in case the engine's event is lost."""
        deadline = time.monotonic() + KILL_TIMEOUT_S
        while time.monotonic() < deadline:
            if self.wait([name], EXIT_POLL_INTERVAL_S):
                return
            self._check_exit(name)
        if self.ended(name) is None:
            raise StillRunningError(f"{name} did not exit within {KILL_TIMEOUT_S:g} s")

    def inspect(self, name: str) -> ContainerDetails:
        """Return a container's details, as `docker inspect` does."""
        return self._engine.inspect(self._containers[name], f"{name} cannot be inspected")


def _at_once(call: Callable[[str], None], names: Sequence[str]) -> None:
    """Call for all containers concurrently, because the engine answers only when it is done."""
    if len(names) < 2:
        for name in names:
            call(name)
        return
    with closing(Workers(len(names), "straybit-containers")) as workers:
        workers.each(call, names)


def _exit_status(code: str | int) -> int:
    """Convert an exit code to `Exit.status`: 128 + N, a kill by signal N, becomes -N."""
    number = int(code)
    return number if number <= 128 else 128 - number
