"""Follow the containers that a test puts in the place of others, as for an upgrade.

A name such as `web` outlasts its container. The thread that reads the engine's events moves the
name to the new one. Only that thread does so, because it has seen all that happened to the old
container by then. Other threads wait for it in `catch_up`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from contextlib import suppress

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.succession import Succession

EVENT_TIMEOUT_S = 10.0
"""How long to wait for the events of a container that the engine already lists."""
EVENT_POLL_S = 0.01


class ReplacementWatch:
    """Tracks which container runs each node, as tests replace containers with new ones.

    `names` returns the names of the nodes under test.
    """

    def __init__(
        self,
        application: ContainerGroup,
        containers: Containers,
        succession: Succession,
        names: Callable[[], Collection[str]],
    ) -> None:
        self._application = application
        self._containers = containers
        self._succession = succession
        self._names = names
        self._found_at = time.monotonic()
        self._started_ids = {name: containers.id_of(name) for name in containers}
        self._replaced_at: dict[str, float] = {}
        self._extra_ids: set[str] = set()

    def started_id(self, name: str) -> str:
        """Return the id of the last container that has run as the given node."""
        return self._started_ids[name]

    def is_pending(self, name: str) -> bool:
        """Return whether a node's container was replaced by one that has not started yet."""
        return self._started_ids[name] != self._containers.id_of(name)

    def replaced_since(self, moment: float) -> list[str]:
        """Return the nodes whose container was replaced after the monotonic time `moment`."""
        with suppress(EngineError):  # `exits` reports an engine that is gone
            self.catch_up()
        return [name for name in self._names() if self._replaced_at.get(name, moment) > moment]

    def catch_up(self) -> None:
        """Wait until Docker's events have reported each container that has replaced another."""
        for summary in self._application.members():
            name = self._succession.name_for(summary.labels)
            is_new = name in self._names() and summary.id != self._started_ids[name]
            has_started = summary.state not in ("created", "removing", "dead")
            if is_new and has_started:
                self._await_replacement(name, summary.id)

    def _await_replacement(self, name: str, id: str) -> None:
        def is_done() -> bool:
            is_known = id == self._started_ids[name] or id in self._extra_ids
            return is_known or self._containers.lost

        LIVE.wait_until(is_done, EVENT_TIMEOUT_S, every_s=EVENT_POLL_S)

    def note_candidate(self, kind: str, name: str, id: str, t: float) -> None:
        """Handle a Docker event of a new container that would replace that of the node `name`."""
        waiting = self._succession.waiting
        if kind == "create":
            waiting[name] = id
        elif kind == "destroy" and waiting.get(name) == id:
            del waiting[name]
        elif kind == "start":
            self._refuse_rival(name, id, t)

    def note_first_start(self, name: str) -> None:
        """Record that the container which replaces a node's old one has started."""
        self._replaced_at[name] = time.monotonic()
        self._started_ids[name] = self._containers.id_of(name)

    def note_switch(self, name: str, id: str) -> None:
        """Record that straybit itself, and not a test, has given a node another container."""
        self._extra_ids.add(self._started_ids.get(name, id))
        self._started_ids[name] = id

    def _refuse_rival(self, name: str, id: str, t: float) -> None:
        """Mark a node as untestable, since its new container runs while the old one exists."""
        self._succession.waiting.pop(name, None)
        self._extra_ids.add(id)
        if t > self._found_at:  # the engine also sends the events of the second before
            self._containers.lose(
                name, "it has two containers; remove the old one before the new one starts"
            )
