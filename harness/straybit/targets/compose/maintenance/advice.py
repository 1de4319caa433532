"""Say why new containers lack data, and which lines in the compose file would keep it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from straybit.causes.records import Cause
from straybit.causes.volumes import LeftData, data_left_behind
from straybit.targets.compose.disks.data_folders import DataFolder
from straybit.targets.compose.evidence.advised_edits import AdvisedEdits
from straybit.targets.compose.evidence.original_data import ServiceFolder


@dataclass(frozen=True)
class LeftBehind:
    """The data that a service loses, or no longer finds, when its container is recreated."""

    service: str
    unmounted: Sequence[DataFolder] = ()
    """The data folders that were in no volume."""
    anonymous: Sequence[DataFolder] = ()
    """The data folders in anonymous volumes that the new container did not get."""
    named_after_host: str = ""
    """A path in the service's data that has the old container's generated host name."""
    unused_points: Sequence[str] = ()
    """The mount points of lasting volumes that hold no data."""

    def points(self) -> list[str]:
        """Return the mount points at which a service needs a volume to keep its data."""
        return sorted({folder.point for folder in (*self.unmounted, *self.anonymous)})


def diagnose(containers: Sequence[LeftBehind], edits: AdvisedEdits) -> Cause | None:
    """Return why recreated containers lack data, with a remedy; None if they have it all."""
    lacking = (one for one in containers if one.points() or one.named_after_host)
    services = list({one.service: one for one in lacking}.values())
    if not services:
        return None
    folders = [ServiceFolder(one.service, point) for one in services for point in one.points()]
    hosts = [one.service for one in services if one.named_after_host]
    remedy = edits.suggest_volumes(folders, hosts=hosts)
    return data_left_behind(list(map(_as_left_data, services)), remedy)


def _as_left_data(left: LeftBehind) -> LeftData:
    return LeftData(
        service=left.service,
        unmounted=[folder.path for folder in left.unmounted],
        anonymous=[folder.path for folder in left.anonymous],
        named_after_host=left.named_after_host,
        unused_points=left.unused_points,
    )
