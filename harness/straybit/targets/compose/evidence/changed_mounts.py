"""Blame the loss of data on a mount that the next `up` changes. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from straybit.backends.containers.containers import service_of
from straybit.causes import volumes
from straybit.causes.kinds import CauseKind
from straybit.causes.records import Advice, Cause
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.history.records import TrialHistory
from straybit.targets.compose.containers.next_up import NextUp
from straybit.targets.compose.disks.volumes import point_around

_OF_MISSING_VOLUMES = (CauseKind.DATA_IN_NO_VOLUME, CauseKind.DATA_LEFT_BEHIND)


def blame_changed_mounts(
    advice: Iterable[Advice], history: TrialHistory, next_up: NextUp
) -> list[Advice]:
    """Return a trial's advice, plus a cause for each mount that lost data by being changed.

    Those are the mounts that the next `docker compose up` changes. Advice to add a volume is
    dropped where the files already had one.
    """
    parts = list(advice)
    losses = list(_list_losses(history, parts))
    causes = []
    for change in next_up.changes:
        paths = [path for service, path in losses if service == change.service]
        for mount in change.mounts:
            if not any(point_around(path, [mount.point]) for path in paths):
                continue
            causes.append(
                volumes.mount_changed(change.service, mount.point, old=mount.old, new=mount.new)
            )
            parts = [one for one in parts if not _advises_volume(one, change.service, mount.point)]
    return [*causes, *parts]


def _list_losses(history: TrialHistory, advice: Iterable[Advice]) -> Iterator[tuple[str, str]]:
    """Yield the service and the container path of each file or folder that lost data in a trial."""
    owners = {check.store: check.owner for check in history.own_data}
    for harm in OwnDataFindings(history).proven:
        yield service_of(owners[harm.store]), harm.dataset.name
    for part in advice:
        yield from _list_folders(part)


def _list_folders(part: Advice) -> Iterator[tuple[str, str]]:
    if isinstance(part, Cause) and part.kind in _OF_MISSING_VOLUMES:
        for service in part.services:
            yield from ((service, folder) for folder in part.subject.split(","))


def _advises_volume(part: Advice, service: str, point: str) -> bool:
    folders = list(_list_folders(part))
    is_covered = (owner == service and point_around(path, [point]) for owner, path in folders)
    return bool(folders) and all(is_covered)
