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
    """New containers for some nodes, until the end of the test. Methods raise InvalidTrial."""

    def prepare(self) -> None:
        """Move the cluster to disks that may be damaged. May also raise FlipIdError."""


class Recreation(NewContainers, Protocol):
    """New containers that replace all the old ones at once."""

    def stop(self) -> None:
        """Stop the nodes cleanly."""

    def start(self) -> None:
        """Start the nodes in their new containers, unless they already run there."""


class ImageChange(NewContainers, Protocol):
    """New containers with another image, which replace the old ones one by one."""

    def stage(self, node: str) -> bool:
        """Prepare a running node's new container. Return whether its image will change."""

    def start(self, node: str) -> None:
        """Start a stopped node on the new image."""


class ApplicationChange(Examiner, ABC):
    """An event that stops `nodes` of a copy, until the engine or compose starts them.

    Methods raise InvalidTrial.
    """

    nodes: tuple[str, ...]
    migrates = False
    """Whether the nodes come back with other images or settings."""

    @abstractmethod
    def prepare(self) -> None:
        """Prepare the change, before the workload starts."""

    @abstractmethod
    def stop(self) -> None:
        """Stop the nodes."""

    @abstractmethod
    def start(self) -> str:
        """Start the nodes again. Return compose's error, or an empty string."""

    def list_failed_jobs(self) -> Sequence[str]:
        """Return the jobs that `start` has run, and that have exited with an error."""
        return ()

    def describe_effect(self) -> str:
        """Return a line about what the change did, or an empty string."""
        return ""

    def explain_doubt(self) -> str:
        """Return why the absence of harm would prove nothing, or an empty string."""
        return ""

    def quote_log(self) -> str:
        """Return the end of a relevant log under a heading, or an empty string."""
        return ""


class Machine(ApplicationChange):
    """A reboot of the machine on which all nodes run.

    `holders` are the nodes on its `disks` that receive the workload's data.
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
        """Prepare the change, before the workload starts. May also raise FlipIdError."""

    def perform(self) -> None:
        """Start the node that joins or stop the one that leaves, and update the description."""


class Arrival(MemberChange, Protocol):
    """A new node, which is described like the node `peer`."""

    peer: str

    def is_starting(self) -> bool:
        """Return whether the new node runs, but does not listen yet."""

    def await_start(self) -> None:
        """Wait until the new node listens, for as long as a node may take to start."""

    def cut_off(self, *, from_test: bool) -> AbstractContextManager[None]:
        """Cut the new node off from all others during a block.

        With `from_test`, it reaches no host at all.
        """

    def search_volumes(self, pattern: str, *, shared: bool) -> set[str]:
        """Return a pattern's matches in the new node's own volumes, or in its shared ones."""


class Maintenance:
    """The maintenance operations of a target, which by default only restarts nodes.

    A target overrides what it can do.

    The methods with a `fault` change nothing. They raise FlipIdError if it must not happen.
    """

    def describe_stop(self, node: str) -> str:
        """Return a line if a node that was just stopped had to be killed."""
        return ""

    def examine_stop(self, node: str) -> Examiner | None:
        """Return the examiner that knows how a node has just stopped, if there is one."""
        return None

    def quote_log(self, node: str) -> str:
        """Return the end of a node's log under a heading, or an empty string."""
        return ""

    def image_change(self, nodes: Sequence[str], image: str, fault: str) -> ImageChange:
        """Return the change that runs these nodes on another image."""
        raise _needs_containers(fault)

    def recreation(self, nodes: Sequence[str], fault: str) -> Recreation:
        """Return a change that recreates these nodes, as compose's `down` and `up` do."""
        raise _needs_containers(fault)

    def down_and_up(self, fault: str) -> ApplicationChange:
        """Return a change that runs `down` and `up` on the whole application."""
        raise _needs_containers(fault)

    def next_update(self, fault: str) -> ApplicationChange:
        """Return a change that runs the next `docker compose up`, which must alter something."""
        raise _needs_containers(fault)

    def interrupted_update(self, fault: str) -> ApplicationChange:
        """Return an update whose migration is killed midway, with an `up` after each kill."""
        raise _needs_containers(fault)

    def rollback(self, fault: str) -> ApplicationChange:
        """Return a change that undoes the update with another `up`."""
        raise _needs_containers(fault)

    def update(self, service: str, fault: str) -> ApplicationChange:
        """Return a change that gives one service a new container at another address."""
        raise _needs_containers(fault)

    def reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return a reboot of the whole application."""
        raise _needs_containers(fault)

    def orderly_reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return a shutdown and a start of the whole application."""
        raise _needs_containers(fault)

    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> Arrival:
        """Return a change that adds a service which is not running yet."""
        raise _needs_containers(fault)

    def departure(self, node: str, fault: str) -> MemberChange:
        """Return a change that stops a node for good."""
        raise _needs_containers(fault)


def _needs_containers(fault: str) -> UnsupportedError:
    return UnsupportedError(f"{fault} needs the containers of a compose file")
