"""The causes for which a store's next major version does not take its data."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.causes.changes import PinnedImage
from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy


@dataclass(frozen=True, kw_only=True)
class VersionJump:
    """A `store` that an update takes to another major version. `old_image` would keep the old."""

    service: str
    store: str
    old_version: str
    new_version: str
    old_image: str


def data_refused(jump: VersionJump) -> Cause:
    """Return the cause for a store that exits on the data of its old version."""
    evidence = (
        f"{jump.service} now runs {jump.store} {jump.new_version}, "
        f"which does not start on the data of version {jump.old_version}."
    )
    return _of_major_version(jump, evidence)


def data_ignored(jump: VersionJump, *, old_folder: str, new_folder: str) -> Cause:
    """Return the cause for a store that starts empty beside the data of its old version."""
    evidence = (
        f"{jump.service} now runs {jump.store} {jump.new_version}, which has started empty in "
        f"{new_folder}, and ignores the data of version {jump.old_version} in {old_folder}."
    )
    return _of_major_version(jump, evidence)


def _of_major_version(jump: VersionJump, evidence: str) -> Cause:
    pin = PinnedImage(jump.service, jump.old_image)
    return Cause(
        kind=CauseKind.OTHER_MAJOR_VERSION,
        services=(jump.service,),
        evidence=evidence,
        has_hit_own_data=True,
        remedy=Remedy(
            f"keep `{pin.setting}` in {jump.service} until you have moved its data to the new "
            "version, with a dump and a restore or with the store's own tool.",
            changes=(pin,),
        ),
    )
