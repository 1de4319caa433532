"""The operations of a backend on the processes or containers of one cluster."""

from __future__ import annotations

from typing import Protocol

from straybit.target import Exit

PROXY = "proxy"
"""The name of the proxy server in the list of processes."""


class Machines(Protocol):
    """The processes or containers of one cluster, as faults need them. Every backend has these.

    Each call returns when the operation is complete.
    Every call raises BackendError if it fails.
    """

    def kill(self, *names: str) -> None:
        """Kill services as SIGKILL does, all at one instant, and only then wait for their exits."""

    def pause(self, *names: str) -> None:
        """Suspend services at one instant; their connections stay open."""

    def unpause(self, name: str) -> None:
        """Resume a paused service."""

    def terminate(self, name: str) -> None:
        """Ask the service to stop, and kill it if that takes too long."""

    def start(self, name: str, *, wait: bool = False) -> None:
        """Start a service that has exited, with the same ports and data.

        The service is running when this method returns. With `wait`, it is also ready.
        """


class Services(Machines, Protocol):
    """Machines that straybit has created, and so also watches and removes."""

    def pid(self, name: str) -> int:
        """Return the id of the latest process of a service, or of the proxy server."""

    def exits(self) -> tuple[Exit, ...]:
        """Return the services that exited without being asked to, in order."""

    def running(self, name: str) -> bool:
        """Return whether the service has neither exited nor been paused."""

    def end(self) -> None:
        """Stop all services; logs and data are kept."""

    def clean(self, keep: bool) -> None:
        """Remove data and temporary files, unless `keep` is set."""
