"""The faults of `cluster.rehearse_update`: the next `up`, and the way back from it."""

from __future__ import annotations

import msgspec

from straybit.chaos.faults.application import ApplicationOutage
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site


class NextUpdate(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A fault that updates the application: `docker compose up` with the current compose files.

    It uses the images and settings that those files have now.
    """

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that applies the application's pending update with compose's `up`.

        Raises FlipIdError if that is impossible.
        """
        change = site.maintenance.next_update(repr(self))
        return [ApplicationOutage(self, change, "the next update", is_race=True)]


class KilledUpdate(msgspec.Struct, frozen=True, tag=True):
    """A fault that updates the application, and kills its migration midway.

    It is like `NextUpdate`, and `docker compose up` runs again after each kill.
    """

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that updates the application, and kills its migration midway.

        Raises FlipIdError if that is impossible.
        """
        change = site.maintenance.interrupted_update(repr(self))
        return [ApplicationOutage(self, change, "the interrupted update", is_race=True)]


class Rollback(msgspec.Struct, frozen=True, tag=True):
    """A fault that undoes an update, by running `docker compose up` with the old images.

    It also uses the settings from before the `NextUpdate`.
    """

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that rolls the application back to its images before an update.

        Raises FlipIdError if that is impossible.
        """
        change = site.maintenance.rollback(repr(self))
        is_race = len(change.nodes) > 1  # a service that starts alone has no reason to exit
        return [ApplicationOutage(self, change, "going back to the old images", is_race=is_race)]
