"""The causes for which a new container, or a start, loses the data that was there."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy


@dataclass(frozen=True, kw_only=True)
class LeftData:
    """What the new container of a service lacks, or cannot find."""

    service: str
    unmounted: Sequence[str] = ()
    """The folders that were in no volume."""
    anonymous: Sequence[str] = ()
    """The folders in volumes that it did not get."""
    named_after_host: str = ""
    """A path in its data that has the old container's generated host name."""
    unused_points: Sequence[str] = ()
    """Where it has lasting volumes without any data."""


def data_in_no_volume(service: str, folder: str, *, place: str, remedy: Remedy) -> Cause:
    """Return the cause for a folder of the user's data. `place` says where that is instead."""
    return Cause(
        kind=CauseKind.DATA_IN_NO_VOLUME,
        services=(service,),
        subject=folder,
        evidence=f"{service} keeps data in {folder}, which is {place}.",
        has_hit_own_data=True,
        remedy=remedy,
    )


def data_left_behind(containers: Sequence[LeftData], remedy: Remedy) -> Cause:
    """Return the cause for stores whose new containers have started without their data."""
    folders = [folder for one in containers for folder in (*one.unmounted, *one.anonymous)]
    return Cause(
        kind=CauseKind.DATA_LEFT_BEHIND,
        services=tuple(one.service for one in containers),
        subject=",".join(folders),
        evidence=" ".join(sentence for one in containers for sentence in _describe_left(one)),
        remedy=remedy,
        alternatives=("A cache that may start empty needs no change.",),
    )


def _describe_left(left: LeftData) -> Iterator[str]:
    for folder in left.unmounted:
        yield f"{left.service} keeps its data in {folder}, which is in no volume."
    for folder in left.anonymous:
        yield (
            f"{left.service} keeps its data in {folder}, "
            "in an anonymous volume that compose does not give to the new container."
        )
    if left.unused_points and (left.unmounted or left.anonymous):
        yield f"Its volume at {left.unused_points[0]} has none of that data."
    if left.named_after_host:
        yield (
            f"{left.service} has named {left.named_after_host} after its host, "
            "and each new container gets another host name."
        )


def data_location_changed(service: str, *, old: str, new: str) -> Cause:
    """Return the cause for a new version that starts with an empty database in another place."""
    return Cause(
        kind=CauseKind.DATA_LOCATION_CHANGED,
        services=(service,),
        subject=old,
        evidence=f"the new version looks for its data in {new}, and not in {old}.",
        has_hit_own_data=True,
        remedy=Remedy(f"set its location back to {old}, or move the data before the update."),
    )


def wiped_at_start(service: str, statement: str) -> Cause:
    """Return the cause for a service that empties a table of the user at each start."""
    return Cause(
        kind=CauseKind.WIPED_AT_START,
        services=(service,),
        subject=statement,
        evidence=f"{service} sends `{statement}` each time that it starts.",
        has_hit_own_data=True,
        remedy=Remedy("let it create only what is missing, as migrations do."),
    )


def mount_changed(service: str, point: str, *, old: str, new: str) -> Cause:
    """Return the cause for data that the next `up` leaves behind. `old` and `new` may be empty."""
    old, new = old or "its own files", new or "no mount"
    return Cause(
        kind=CauseKind.MOUNT_CHANGED,
        services=(service,),
        subject=point,
        evidence=f"{service} has {old} at {point}, and the next `up` gives it {new} there.",
        has_hit_own_data=True,
        remedy=Remedy(
            "move the data before that `up`, or take the change back. "
            "If a variable chooses that mount, set it as you do for `up`."
        ),
    )
