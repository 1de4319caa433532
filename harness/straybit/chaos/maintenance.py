"""The interfaces through which a target replaces containers, and adds or removes nodes."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Protocol

from straybit.chaos.disks import NodeDisks
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.examiner import Examiner


class NewContainers(Examiner, Protocol):
    """A maintenance operation that replaces some nodes' containers for the rest of the test.

    Methods raise InvalidTrial.
    """

    def prepare(self) -> None:
        """Prepare the cluster for the replacement of its containers, which may lose data.

        Raises InvalidTrial and FlipIdError.
        """


class Recreation(NewContainers, Protocol):
    """A maintenance operation that replaces the containers of several nodes at once."""

    def stop(self) -> None:
        """Stop the nodes gracefully, before their containers are replaced."""

    def start(self) -> None:
        """Start the nodes in their replacement containers, unless they already run there."""


class ImageChange(NewContainers, Protocol):
    """A rolling update, which replaces the nodes' containers one by one with another image."""

    def stage(self, node: str) -> bool:
        """Prepare the container that will replace a running node's in a rolling update.

        Return whether the node's image will change.
        """

    def start(self, node: str) -> None:
        """Start a stopped node in a container with the new image of a rolling update."""


class ApplicationChange(Examiner, ABC):
    """An event, such as a reboot or a new version, that stops and restarts services of the copy.

    The `nodes` stay down until the container engine or compose starts them.
    Methods raise InvalidTrial.
    """

    nodes: tuple[str, ...]
    migrates = False
    """Whether the nodes come back with other images or settings."""

    @abstractmethod
    def prepare(self) -> None:
        """Prepare the reboot, update or similar event, before the trial's workload starts."""

    @abstractmethod
    def stop(self) -> None:
        """Stop the nodes that the reboot, update or similar event affects."""

    @abstractmethod
    def start(self) -> str:
        """Start the nodes that the reboot, update or similar event has stopped.

        Return compose's error, or an empty string.
        """

    def list_failed_jobs(self) -> Sequence[str]:
        """Return the one-off services, such as migrations, that failed when `start` ran them."""
        return ()

    def describe_effect(self) -> str:
        """Return a line about what the reboot, update or similar event did, or ""."""
        return ""

    def explain_doubt(self) -> str:
        """Return why this test of a reboot or an update has no verdict even without harm, or ""."""
        return ""

    def quote_log(self) -> str:
        """Return the end of a log that may explain a failed start, under a heading, or ""."""
        return ""


class Machine(ApplicationChange):
    """A simulated reboot of the machine on which all nodes run.

    `holders` are the nodes that keep the workload's data on that machine's `disks`.
    """

    disks: NodeDisks
    holders: Sequence[str]
    comes_back: bool = True
    """Whether anything starts a service after a reboot. If not, straybit runs `up`."""


class MemberChange(Protocol):
    """The addition or removal of a node, which lasts until the end of the test.

    Methods raise InvalidTrial.
    """

    def prepare(self) -> None:
        """Prepare to add or remove a node, before the trial's workload starts.

        Raises InvalidTrial and FlipIdError.
        """

    def perform(self) -> None:
        """Start a node that joins the cluster, or stop one that leaves it.

        The description of the cluster is updated to match.
        """


class Arrival(MemberChange, Protocol):
    """An operation that adds a node to the cluster, described like the existing node `peer`."""

    peer: str

    def is_starting(self) -> bool:
        """Return whether a node that joins the cluster runs, but does not listen on a port yet."""

    def await_start(self) -> None:
        """Wait until a node that joins the cluster listens, or its time to start is up."""

    def cut_off(self, *, from_test: bool) -> AbstractContextManager[None]:
        """Cut a node that joins the cluster off from all other nodes during a `with` block.

        With `from_test`, it reaches no host at all.
        """

    def search_volumes(self, pattern: str, *, shared: bool) -> set[str]:
        """Return the strings that match a pattern in the volumes of a newly added node.

        `shared` selects the volumes that it shares with other nodes, instead of its own.
        """


class Maintenance:
    """The interface for a target's maintenance operations, such as updates and reboots.

    By default, nodes can only be restarted. A target overrides what else it can do.

    The methods with a `fault` argument only plan an operation, and change nothing.
    They raise FlipIdError if it must not happen.
    """

    def describe_stop(self, node: str) -> str:
        """Return a remark for the report if a node was killed for not stopping in time; or ""."""
        return ""

    def examine_stop(self, node: str) -> Examiner | None:
        """Return an object that tells whether a node's latest stop was unclean, and why.

        Return None if the target cannot tell.
        """
        return None

    def quote_log(self, node: str) -> str:
        """Return the end of a node's log under a heading, or an empty string."""
        return ""

    def image_change(self, nodes: Sequence[str], image: str, fault: str) -> ImageChange:
        """Return an operation that upgrades the given nodes to another container image."""
        raise _needs_containers(fault)

    def recreation(self, nodes: Sequence[str], fault: str) -> Recreation:
        """Return an operation that recreates nodes' containers, as compose's `down` and `up` do."""
        raise _needs_containers(fault)

    def down_and_up(self, fault: str) -> ApplicationChange:
        """Return an operation that runs compose's `down` and `up` on the whole application."""
        raise _needs_containers(fault)

    def next_update(self, fault: str) -> ApplicationChange:
        """Return an operation that applies the pending update with `docker compose up`.

        That `up` must change something.
        """
        raise _needs_containers(fault)

    def interrupted_update(self, fault: str) -> ApplicationChange:
        """Return an operation that updates the application, and kills its migration midway.

        `docker compose up` runs again after each kill.
        """
        raise _needs_containers(fault)

    def rollback(self, fault: str) -> ApplicationChange:
        """Return an operation that undoes an update of the application with compose's `up`."""
        raise _needs_containers(fault)

    def update(self, service: str, fault: str) -> ApplicationChange:
        """Return an operation that gives one service a new container at another IP address."""
        raise _needs_containers(fault)

    def reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return an operation that simulates a sudden reboot of the application's machine."""
        raise _needs_containers(fault)

    def orderly_reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return an operation that simulates an orderly reboot of the application's machine."""
        raise _needs_containers(fault)

    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> Arrival:
        """Return an operation that adds a service, which is not running yet, to the cluster."""
        raise _needs_containers(fault)

    def departure(self, node: str, fault: str) -> MemberChange:
        """Return an operation that removes a node from the cluster by stopping it for good."""
        raise _needs_containers(fault)


def _needs_containers(fault: str) -> UnsupportedError:
    return UnsupportedError(f"{fault} needs the containers of a compose file")
