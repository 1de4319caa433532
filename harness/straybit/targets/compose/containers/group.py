"""The containers of an application, however they were started."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import suppress

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import NUMBER
from straybit.backends.containers.details import ContainerDetails, ContainerSummary, Mount
from straybit.backends.containers.engine import Engine, EngineError
from straybit.quoting import gate
from straybit.quoting.excerpts import remove_colours, whole_words
from straybit.targets.compose.description.links import ComposeLink, Model, find_links
from straybit.targets.compose.errors import StartError

READY_S = 120
"""Timeout for services to become healthy."""

LOG_LINES = 10
MAX_LINE_LENGTH = 300

STARTED = ("running", "paused", "restarting")
"""The states of a container that was started and has not exited."""


class ContainerGroup(ABC):
    """The containers of one application: a compose project, or containers that the user selects.

    This is an abstract base class. `project` names the application. All its containers have
    `label`, unless that is empty. `model` has the settings of each service, as in a compose file.
    Methods raise EngineError.
    """

    engine: Engine
    project: str
    label: str
    model: Model

    @abstractmethod
    def members(self) -> list[ContainerSummary]:
        """Return all of the application's containers, even those that only run the tests."""

    @abstractmethod
    def service_in(self, summary: ContainerSummary) -> str:
        """Return the service to which a container belongs, or "" if it belongs to none."""

    @property
    def run_label(self) -> str:
        """The value of the Docker label that marks what straybit adds to an application."""
        return f"straybit-{self.project}"

    def summaries(self, *states: str) -> list[ContainerSummary]:
        """Return the containers of the application's services; only those in `states`, if given."""
        services = [summary for summary in self.members() if self.service_in(summary)]
        return [summary for summary in services if not states or summary.state in states]

    def by_name(self) -> dict[str, ContainerSummary]:
        """Return the application's containers by their names, such as `web` and `web#2`."""
        named: dict[str, ContainerSummary] = {}
        replicas: dict[str, int] = {}
        for summary in sorted(self.summaries(), key=_replica_order):
            service = self.service_in(summary)
            count = replicas[service] = replicas.get(service, 0) + 1
            named[service if count == 1 else f"{service}#{count}"] = summary
        return named

    def inspect(self, id: str) -> ContainerDetails | None:
        """Return the details of a container, or None if it was removed."""
        try:
            return self.engine.inspect(id, "a container cannot be inspected")
        except EngineError as error:
            if error.reason == "not found":
                return None
            raise

    def require_separation(self, id: str) -> None:  # noqa: B027 - only a copy has anything to check
        """Raise EngineError if a copy's container can reach the original's files or networks."""

    def gate_addresses(self) -> set[str]:
        """Return the IP addresses from which straybit's own connections to a copy come.

        They last as long as the copy.
        """
        return set()

    def has_tmpfs(self, details: ContainerDetails) -> bool:
        """Return whether a container has files in memory, which are lost when it stops."""
        if details.host_config.tmpfs:
            return True
        return any(self.is_in_memory(mount) for mount in details.mounts)

    def is_in_memory(self, mount: Mount) -> bool:
        """Return whether a mount is a tmpfs, even if it is declared as a volume."""
        if mount.type != "volume":
            return mount.type == "tmpfs"
        volume = self.engine.ask(
            lambda api: api.inspect_volume(mount.name), "a volume cannot be inspected"
        )
        return (volume.get("Options") or {}).get("type") in ("tmpfs", "ramfs")

    def exposed_ports(self) -> dict[str, list[int]]:
        """Return the TCP ports that each running service exposes."""
        exposed = {}
        for summary in self.summaries("running"):
            ports = {port.private_port for port in summary.ports if port.type == "tcp"}
            exposed[self.service_in(summary)] = sorted(ports)
        return exposed

    def volumes(self) -> dict[str, list[str]]:
        """Return the names of the volumes of each running service."""
        return {self.service_in(summary): summary.volumes for summary in self.summaries("running")}

    def guess_links(self) -> dict[ComposeLink, str]:
        """Guess which services call which from their settings; return each link with a reason."""
        return find_links(self.model, self.exposed_ports())

    def await_health_checks(self) -> None:
        """Wait until no container's Docker health status is `starting` any more."""
        LIVE.wait_until(lambda: not self._with_status("starting"), READY_S, every_s=0.1)

    def await_health(self) -> None:
        """Wait for the containers' Docker health checks; raise EngineError unless all pass."""
        self.await_health_checks()
        if unhealthy := self._with_status("starting", "unhealthy", "Paused"):
            raise StartError("\n".join(self.explain_failures(unhealthy[0].id)))

    def explain_failures(self, *unready: str) -> list[str]:
        """Return an explanation for each container that has exited with an error or is unhealthy.

        The containers whose ids are in `unready` count as unhealthy. Those that have exited come
        first, since they may be why the others are unhealthy.
        """
        exited, unhealthy = [], []
        for name, summary in self.by_name().items():
            details = self.inspect(summary.id) or ContainerDetails()
            state = details.state
            is_unhealthy = state.running and state.health.status == "unhealthy"
            if summary.state != "created" and (state.exit_code or _keeps_exiting(details)):
                exited.append(self.explain_failure(name, summary.id))
            elif is_unhealthy or summary.id in unready:
                unhealthy.append(self.explain_failure(name, summary.id))
        return [*exited, *unhealthy]

    def explain_failure(self, name: str, id: str) -> str:
        """Say how a container has failed, and quote its log, which may soon be gone with it."""
        details = self.inspect(id) or ContainerDetails()
        state = details.state
        if state.exit_code:
            lines = [f"{name} has exited with status {state.exit_code}."]
        elif _keeps_exiting(details):
            lines = [f"{name} has exited, and its restart policy has started it again."]
        else:
            lines = [f"{name} did not become healthy."]
            for result in state.health.log[-1:]:
                lines += quote_end("Its `healthcheck` printed:", result.output)
        return "\n".join([*lines, *self.quote_log("Its log ends with:", id)])

    def quote_log(self, heading: str, id: str) -> list[str]:
        """Return the last lines of a container's log under a heading, if it has any."""
        with suppress(EngineError):
            log = self.engine.ask(lambda api: api.logs(id, tail=LOG_LINES), "it has no log")
            return quote_end(heading, log.decode(errors="replace"))
        return []

    def _with_status(self, *words: str) -> list[ContainerSummary]:
        """Return the started containers whose `docker ps` status has a word like `unhealthy`."""
        started = self.summaries(*STARTED)
        return [summary for summary in started if any(word in summary.status for word in words)]


def _keeps_exiting(details: ContainerDetails) -> bool:
    """Return whether a container has been restarted by its restart policy, and is not healthy.

    Between two exits, Docker reports the exit status 0.
    """
    state = details.state
    is_up = state.running and not state.restarting
    return is_up and details.restart_count > 0 and state.health.status != "healthy"


def quote_end(heading: str, output: str) -> list[str]:
    """Return the last lines of a program's output under a heading, with secrets masked, if any."""
    lines = [line for line in remove_colours(output).splitlines() if line.strip()][-LOG_LINES:]
    quoted = [f"  {whole_words(gate.quote(line), 0, MAX_LINE_LENGTH)}" for line in lines]
    return [heading, *quoted] if quoted else []


def _replica_order(summary: ContainerSummary) -> tuple[int, str]:
    return int(summary.labels.get(NUMBER) or 0), summary.name
