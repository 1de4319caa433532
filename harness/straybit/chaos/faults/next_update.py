"""The faults of `cluster.rehearse_update`: the next `up`, and the way back from it."""

from __future__ import annotations

import msgspec

from straybit.chaos.faults.application import ApplicationOutage
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site


class NextUpdate(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """`docker compose up` with the images and settings that the compose files have now."""

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that runs the update. Raises FlipIdError if that is impossible."""
        change = site.maintenance.next_update(repr(self))
        return [ApplicationOutage(self, change, "the next update", is_race=True)]


class KilledUpdate(msgspec.Struct, frozen=True, tag=True):
    """A `NextUpdate` whose migration is killed in its middle. Each kill is followed by `up`."""

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that runs and kills the update. Raises FlipIdError if impossible."""
        change = site.maintenance.interrupted_update(repr(self))
        return [ApplicationOutage(self, change, "the interrupted update", is_race=True)]


class Rollback(msgspec.Struct, frozen=True, tag=True):
    """`docker compose up` with the images and settings from before a `NextUpdate`."""

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that runs the rollback. Raises FlipIdError if that is impossible."""
        change = site.maintenance.rollback(repr(self))
        is_race = len(change.nodes) > 1  # a service that starts alone has no reason to exit
        return [ApplicationOutage(self, change, "going back to the old images", is_race=is_race)]
