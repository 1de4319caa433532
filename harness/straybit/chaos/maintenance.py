"""What a kind of target can do for an operator: new containers, and nodes that come and go."""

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
        """Put the cluster on disks that may be harmed. Raises FlipIdError, too."""


class Recreation(NewContainers, Protocol):
    """They replace all the old ones at once."""

    def stop(self) -> None:
        """Stop the nodes cleanly."""

    def start(self) -> None:
        """Start them in their new containers, unless that has happened."""


class ImageChange(NewContainers, Protocol):
    """They have another image, and replace the old ones in turn."""

    def stage(self, node: str) -> bool:
        """Get ready while the node still runs. Return whether the image is new to it."""

    def start(self, node: str) -> None:
        """Start a node that has stopped, on that image."""


class ApplicationChange(Examiner, ABC):
    """Something that stops `nodes` of a copy, after which the engine or compose starts them.

    Methods raise InvalidTrial.
    """

    nodes: tuple[str, ...]
    migrates = False
    """Whether the nodes come back with other images or settings."""

    @abstractmethod
    def prepare(self) -> None:
        """Get ready, before the workload."""

    @abstractmethod
    def stop(self) -> None:
        """Stop the nodes."""

    @abstractmethod
    def start(self) -> str:
        """Start them again. Return how compose has failed, if it has."""

    def describe_effect(self) -> str:
        """See Fault."""
        return ""

    def explain_doubt(self) -> str:
        """See Fault."""
        return ""

    def quote_log(self) -> str:
        """See Fault."""
        return ""


class Machine(ApplicationChange):
    """The machine of all nodes. `holders` are those on its `disks` that get the workload's data."""

    disks: NodeDisks
    holders: Sequence[str]
    comes_back: bool = True
    """Whether anything starts a service after a reboot. If not, straybit runs `up`."""


class MemberChange(Protocol):
    """A node that comes or goes, until the end of the test. Methods raise InvalidTrial."""

    def prepare(self) -> None:
        """Get ready for the change, before the workload. Raises FlipIdError, too."""

    def perform(self) -> None:
        """Start or stop the node, and change the target's description."""


class Arrival(MemberChange, Protocol):
    """A new node, which is described like the node `peer`."""

    peer: str

    def is_starting(self) -> bool:
        """Return whether it runs, but does not listen yet."""

    def await_start(self) -> None:
        """Wait while it `is_starting`, for as long as a node may take to start."""

    def cut_off(self, *, from_test: bool) -> AbstractContextManager[None]:
        """Let it reach no other node during a block. With `from_test`, it reaches no host."""

    def search_volumes(self, pattern: str, *, shared: bool) -> set[str]:
        """Return the matches in the volumes that are only its own, or in the `shared` ones."""


class Maintenance:
    """Nodes that can only be restarted. A target overrides what it can do.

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
        """Return an upgrade of these nodes."""
        raise _needs_containers(fault)

    def recreation(self, nodes: Sequence[str], fault: str) -> Recreation:
        """Return what `docker compose down` and `up` do to these nodes."""
        raise _needs_containers(fault)

    def down_and_up(self, fault: str) -> ApplicationChange:
        """Return these two commands, on the whole application."""
        raise _needs_containers(fault)

    def next_update(self, fault: str) -> ApplicationChange:
        """Return the next `docker compose up`, which must change something."""
        raise _needs_containers(fault)

    def interrupted_update(self, fault: str) -> ApplicationChange:
        """Return the same, with kills in the middle of its migration, and an `up` after each."""
        raise _needs_containers(fault)

    def rollback(self, fault: str) -> ApplicationChange:
        """Return the `up` that takes that update back."""
        raise _needs_containers(fault)

    def update(self, service: str, fault: str) -> ApplicationChange:
        """Return a new container for one service, at another address."""
        raise _needs_containers(fault)

    def reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return a reboot of the whole application."""
        raise _needs_containers(fault)

    def orderly_reboot(self, fault: str, *, stores_late_s: float) -> Machine:
        """Return a shutdown and a start of the whole application."""
        raise _needs_containers(fault)

    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> Arrival:
        """Return the start of a service that is not running."""
        raise _needs_containers(fault)

    def departure(self, node: str, fault: str) -> MemberChange:
        """Return the last stop of a node."""
        raise _needs_containers(fault)


def _needs_containers(fault: str) -> UnsupportedError:
    return UnsupportedError(f"{fault} needs the containers of a compose file")
