"""The record of a backup, of the loss of all data that follows it, and of the restore."""

from __future__ import annotations

import msgspec


class FolderChange(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of new and of older files in a backup folder, after a test took a backup.

    They are counted when the test destroys the data.
    """

    path: str
    old_files: int
    new_files: int


class BackupRecord(msgspec.Struct, kw_only=True, omit_defaults=True):
    """The record of a backup that a trial took and then restored.

    Its event numbers come from the same counter as those of the logged requests.
    """

    began: float
    ended: float
    first_event: int
    lags_s: dict[str, float] = {}
    """For each node that lacked writes just before the backup, the age of the oldest."""
    forgiven: tuple[str, ...] = ()
    """The keys already missing before the backup: lost in a kill, or still with a worker."""
    interruption: str = ""
    """What straybit did during the backup, as in `the disk of /backups was full`."""
    later_failure: str = ""
    """The reason why a later backup failed, before the disaster."""
    why_calm: str = ""
    """Why the store was not made to checkpoint or compact during the backup."""

    is_whole: bool = False
    """Whether all services have lost their data, and not only one store."""
    folder: FolderChange | None = None
    archive: str = ""
    """What a node said is wrong with the archive of its log."""
    survivors: str = ""
    """A description of any data that survived the disaster."""
    own_losses: int | None = None
    """How many of the user's datasets the new, empty server lacked. None if none was started."""

    restored_files: int = 0
    """How many files the restore has put into the volumes of the services that are no stores."""
    lacks_restart: bool = False
    """Whether the restart after the restore was skipped, as the application took too long."""
    restored_event: int = 0
    """The event at which the restore commands ended; 0 until then."""
