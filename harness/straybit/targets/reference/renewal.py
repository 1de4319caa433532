"""Run a new cluster in the containers of one that has ended.

Creating and removing containers takes longer than most tests. Nothing else is reused:

1. Both proxies are killed, with their toxics, receipts and the bytes that they held back.
2. Each container replaces its node and removes its data; see `straybit_nodes.renewal`.
3. Each log continues in the new cluster's folder, from the first line of the new node.
4. Meanwhile, the proxies start again. Old nodes have been stopped, and new ones are still held.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping
from contextlib import closing
from pathlib import Path

from straybit.backends import BackendError
from straybit.backends.threads import DeferredSignals, Workers
from straybit.targets.reference.containers import PROXIES, ClusterContainers
from straybit.targets.reference.control import Control

RENEW_TIMEOUT_S = 10.0
"""Time limit for an old node to end."""
MAX_LOG_BYTES = 8 << 20
"""A container with more output is not reused, because every restart reads its whole log again."""


class RenewableContainers(ClusterContainers):
    """Containers that can outlast their cluster.

    If `on_idle` is set and all containers are intact when the cluster ends, they keep running.
    `on_idle` is then called. Its owner must call `renew` or `remove` later.
    """

    on_idle: Callable[[], None] | None = None

    def end(self) -> None:
        """See Services.end."""
        can_idle = self.on_idle is not None and self._is_intact() and self._stop_traffic()
        if not can_idle:
            self.on_idle = None
            super().end()

    def clean(self, keep: bool) -> None:
        """See Services.clean."""
        on_idle, self.on_idle = self.on_idle, None
        if on_idle is None:
            super().clean(keep)
        else:
            self._release_home(keep)
            on_idle()

    def remove(self) -> None:
        """Remove idle containers, whose nodes have nothing left to say. Raises BackendError."""
        with DeferredSignals():
            try:
                self.clean(keep=False)
            finally:
                self._close_logs()

    def renew(self, variables: Mapping[str, str], home: Path, *, is_temporary: bool) -> None:
        """Start new nodes with these variables of compose.yaml, and new proxies.

        Raises BackendError, ControlError and OSError; call `remove` in that case.
        """
        self.home = home
        self._is_temporary = is_temporary
        if not self._is_intact():
            raise BackendError("a container has exited since its cluster ended")

        def replace(name: str) -> None:
            if name in PROXIES:
                self._start_proxy(name)
            else:
                self._renew_node(name, variables)

        with closing(Workers(len(self._containers), "straybit-containers")) as workers:
            workers.each(self.kill, PROXIES)
            workers.each(replace, [*PROXIES, *self.controls])

    def _is_intact(self) -> bool:
        if self.exits() or not all(map(self.running, self)):
            return False
        return all(follower.bytes_seen <= MAX_LOG_BYTES for follower in self._followers.values())

    def _renew_node(self, name: str, variables: Mapping[str, str]) -> None:
        separator = f"renewed {secrets.token_hex(8)}"
        moved = self._followers[name].move_after(separator, *self._log_files(name))
        closed = self.controls[name]
        with closing(Control(name, closed.address, closed.token)) as control:
            control.renew(variables, separator)
        timeout_s = RENEW_TIMEOUT_S * closed.slow_motion
        if not moved.wait(timeout_s):
            raise BackendError(f"{name} did not end within {timeout_s:g} s")

    def _start_proxy(self, name: str) -> None:
        self._followers[name].move(*self._log_files(name))
        self._start_container(name)
