"""New containers for several nodes at once, as after `docker compose down` and `up`."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.faults.application import ApplicationOutage
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.host_faults import CleanStop, Restart
from straybit.chaos.maintenance import Recreation
from straybit.chaos.site import Site
from straybit_faults.flip import FlipIdError


class DownAndUp(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """`docker compose down` and `up`, at the end of the trial's block.

    The nodes stop cleanly, and start in new containers, with only named volumes and bind mounts.
    Without an argument, compose itself does that to the whole of a copy, with its jobs and hooks.
    It then uses the images and settings that the compose files have now.

    With a group or a list of nodes, straybit replaces only those.
    Either needs a copy of the application.
    """

    host: str | Sequence[str] | None = None

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults that recreate the containers, as compose's `down` and `up` do.

        Raises FlipIdError if they are impossible.
        """
        if self.host is None:
            change = site.maintenance.down_and_up(repr(self))
            return [ApplicationOutage(self, change, "`down` and `up`", is_race=True)]
        if not self.host:
            raise FlipIdError(f'{self} has an empty argument; write DownAndUp("GROUP")')
        nodes = site.single_nodes(self.host)
        site.require_described(nodes)
        for node in nodes:
            site.require_stoppable(node)
        recreation = site.maintenance.recreation(nodes, repr(self))
        return [_Replaced(recreation, node, site) for node in nodes]


class _Replaced(CleanStop):
    """A fault that replaces one node's container with a new one.

    Each node gets its own fault, since a probe must notice each node's outage.
    """

    needs_trial = needs_preparation = True
    _noun = "replacement"

    def __init__(self, recreation: Recreation, node: str, site: Site) -> None:
        super().__init__(Restart(node), site)
        self.name = repr(DownAndUp(node))
        self.examiners = (recreation,)
        self._recreation = recreation

    def prepare(self) -> None:
        self._recreation.prepare()

    def can_begin_with(self, other: Fault) -> bool:
        return isinstance(other, _Replaced) and other._recreation is self._recreation

    def _interrupt(self, nodes: Sequence[str]) -> None:
        self._recreation.stop()

    def _resume(self, *, wait: bool) -> None:
        self._recreation.start()

    def is_superseded(self) -> bool:
        """Return False: this fault stays active when its node gets a new container.

        That would end other faults, but replacing the container is what this one does.
        """
        return False

    def quote_log(self) -> str:
        is_broken = self._site.probe_node(self._node)
        return self._site.maintenance.quote_log(self._node) if is_broken else ""
