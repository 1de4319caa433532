"""One backup, the loss of all data of a store or of the whole application, and the restore."""

from __future__ import annotations

import msgspec


class FolderChange(msgspec.Struct, frozen=True, kw_only=True):
    """How many files the backup's folder had at the disaster, from before the backup and since."""

    path: str
    old_files: int
    new_files: int


class BackupRecord(msgspec.Struct, kw_only=True, omit_defaults=True):
    """The backup that was restored. Its events have the numbers that operations have, too."""

    began: float
    ended: float
    first_event: int
    lags_s: dict[str, float] = {}
    """For each node that lacked a write just before the backup, the age of the oldest one."""
    forgiven: tuple[str, ...] = ()
    """The keys that were missing before it: lost in a kill, or not yet finished by a worker."""
    interruption: str = ""
    """What straybit did during the backup, as in `the disk of /backups was full`."""
    later_failure: str = ""
    """What has made a later backup fail, before the disaster."""
    why_calm: str = ""
    """Why the store was not made to checkpoint or compact during the backup."""

    is_whole: bool = False
    """Whether all services have lost their data, and not only one store."""
    folder: FolderChange | None = None
    archive: str = ""
    """What a node said is wrong with the archive of its log."""
    survivors: str = ""
    """Which data outlasted the disaster."""
    own_losses: int | None = None
    """How many of the user's datasets the new, empty server lacked. None if none was started."""

    restored_files: int = 0
    """How many files the restore has put into the volumes of the services that are no stores."""
    lacks_restart: bool = False
    """Whether the application took too long to work, so that it was not restarted once more."""
    restored_event: int = 0
    """It is 0 until the commands of the restore have ended."""
