"""How the user's own data differed after a trial. These records have counts, and no contents."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.chaos.history.values import DatabaseValues

EMPTIED_SHARE = 0.9
"""In a dataset that is only counted or summed, a few new items hide the loss of old ones."""


class Place(StrEnum):
    """Where a file is. Only a `MOUNT` survives `down` and `up`."""

    LAYER = "in no volume"
    TMPFS = "in a tmpfs, and so in no volume"
    ANONYMOUS = "in an anonymous volume"
    MOUNT = "in a volume"


class Divergence(msgspec.Struct, frozen=True, kw_only=True):
    """Copies that had agreed, and then differed in the same way at each read for `lasted_s`."""

    nodes: tuple[str, ...]
    """Those whose copy is no longer what it was."""
    is_loss: bool
    """Whether they lack something. Otherwise, they have other values."""
    lasted_s: float


class Wipe(msgspec.Struct, frozen=True):
    """A request to remove all of a dataset. The `statement` has only its verb and its target."""

    service: str
    statement: str


class DatasetChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One dataset, after the recovery. An item is a row, a key, a document or a message."""

    dataset: Dataset
    nodes: tuple[str, ...] = ()
    """The nodes whose copies were read."""
    size: int | None = None
    """How many items it had, if they were counted."""
    sampled: int = 0
    """How many were compared one by one."""
    summed: int = 0
    """How many were compared through the sums of their hashes, in a large dataset."""
    is_sample: bool = False
    """Whether others were not compared, or only in part."""

    kept: int = 0
    """Those of `sampled` that are unchanged on some copy."""
    missing: int = 0
    """In a large dataset, this and the next two are lower bounds."""
    changed: int = 0
    """With another value, in a store that does not tell whether they were written."""
    corrupt: int = 0
    """With another value, although the store says that nobody has written them."""
    shrunk_by: int = 0
    rewound_by: int = 0
    """How far the end of its log has moved back."""
    is_gone: bool = False
    divergence: Divergence | None = None

    was_written: bool = False
    """Whether it has new items or new versions, which only a client can cause."""
    was_at_rest: bool = False
    """Whether nobody can have changed the compared items during a backup, and changed them back."""
    expires: bool = False
    """Whether the server itself may remove any of its items at any time."""
    was_seeded: bool = False
    """Whether the new server had all of it before the restore, as from its first start."""
    was_restored: bool | None = None
    """Whether the restore has then written any item anew. None if the items have no versions."""
    was_reset: bool = False
    """Whether it is volatile, and all its copies were in processes that have ended."""
    other_writer: str = ""
    """What may change it inside the server, such as `a TTL index`."""
    errors: dict[str, str] = {}
    """What each node has answered instead of the data that it had served."""
    why_unread: str = ""
    """Why some copy was not compared. Unlike `errors`, that says nothing about the data."""

    size_after: int | None = None
    """How many items it had at the first read after the recovery."""
    same_values: int = 0
    """Like `kept`, but also those that were written again."""
    was_replaced: bool = False
    """Whether its store says that it is no longer the same, as after DROP or TRUNCATE."""
    wipe: Wipe | None = None
    """What a service has sent after its start, and does not send routinely."""
    expired: int = 0
    """How many of its rows had a time of expiry that has passed."""
    is_routine: bool = False
    """Whether expiries, consumers, or what it loses without a fault account for its loss."""
    is_explained: bool = False
    """Like `is_routine`, but together with the requests that straybit has read."""
    is_counted: bool | None = None
    """Like `is_explained`, but together with the server's counts of edits. None without those."""
    has_kept_newer: bool = False
    """Whether an item has stayed that is newer than a lost one, so that nothing went back."""
    only_grew: bool = False
    """Whether it had been seen to grow without a fault, and never to lose an item."""
    is_inherited: bool = False
    """Whether it is compared with the original, since the copy's first start has wiped it."""
    discarded_with: Place | None = None
    """Where its file was, if the trial has discarded that place."""
    damage: str = ""
    """What a database's own check has found, which it had passed before."""

    @property
    def has_loss(self) -> bool:
        """Whether anything that it had is missing, or has another value."""
        return bool(self.is_gone or self.missing or self.shrunk_by or self.changed)

    @property
    def compared(self) -> int:
        """How many items were compared in any way."""
        return max(self.sampled, self.summed)

    @property
    def held(self) -> int:
        """How many items it is known to have had."""
        return self.size or self.compared

    @property
    def lost(self) -> int:
        """How many items are known to be missing."""
        return max(self.missing, self.shrunk_by)

    @property
    def is_emptied(self) -> bool:
        """Whether none of its old items has stayed. It may have new ones."""
        if self.is_gone:
            return True
        if self.same_values or not self.has_loss:
            return False
        is_known_by_item = self.sampled >= self.held
        return is_known_by_item or self.lost + self.changed >= EMPTIED_SHARE * self.held


class FileFate(StrEnum):
    """What has become of a file."""

    MISSING = "missing"
    EMPTIED = "emptied"
    CORRUPT = "corrupt"
    """It has other bytes, although nobody has written it."""
    REBUILT = "rebuilt"
    """The application has made a file of that name again, with other bytes."""
    REPRODUCED = "reproduced"
    """The application has made it again, with the same bytes."""
    MOVED = "moved"
    """After an update, its bytes are in another file or in a row."""
    REWRITTEN = "rewritten"
    """An update has written other bytes into it."""


class FolderChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The files below one folder that have the same fate."""

    folder: str
    place: Place
    fate: FileFate
    count: int
    example: str
    evidence: str = ""
    """Why that is harm, as in `which a restart reads back`."""
    disposable: str = ""
    """Why that is no harm, as in `in a place for caches`."""
    why_unread: str = ""
    """Why straybit could not find out."""
    is_recent: bool = False
    """Whether the example was made during the trial, around a backup."""


class FileCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The files of one container. `in_mounts` and `hashed` count among those `at_rest`."""

    at_rest: int = 0
    in_mounts: int = 0
    hashed: int = 0
    folders: tuple[FolderChange, ...] = ()
    unused_points: tuple[str, ...] = ()
    """Its volumes without any file. One of them may be meant for what was lost."""
    why_unread: str = ""
    moved: int = 0
    vacated: tuple[str, ...] = ()
    """How many an update has moved, and the first folders that they were in."""


class LostObjects(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The objects of one `kind`, such as `index`, that a restore lacks. `names` are the first."""

    kind: str
    names: tuple[str, ...]
    count: int
    is_behind: bool = False
    """Whether they are sequences that would give out old numbers again."""
    is_unused: bool = False
    """Whether they are for roles that no service is known to use."""


class ObjectCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a store has beside its items, after a restore."""

    compared: int = 0
    lost: tuple[LostObjects, ...] = ()
    unread: dict[str, str] = {}
    """What could not be listed, with the reason."""


class ApplicationActivity(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The services and jobs that have `started` during a trial, apart from stores."""

    started: tuple[str, ...] = ()
    why_unread: str = ""
    """Why some of their requests to the store may not have been seen."""


class UpdateCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What an update has done to the values of a store or an SQLite file."""

    databases: tuple[DatabaseValues, ...] = ()
    accepted: tuple[str, ...] = ()
    """The names in `accept_gaps`."""
    unread_place: str = ""
    """A place that may have got values, and could not be read, such as `the table posts`."""
    discarded_with: Place | None = None
    """Where the SQLite file was, if the update has discarded that place."""
    moved_to: str = ""
    moved_into: Place | None = None
    """The file that has got its values, and where that is, if it has left a volume."""


class MissingLog(msgspec.Struct, frozen=True):
    """The SQLite file at `path` had commits in its write-ahead log, and was restored without one.

    A backup that SQLite has written needs no log. One that `is_plain_copy` has the same bytes as
    the file had at the disaster, and so none of those commits.
    """

    path: str
    is_plain_copy: bool


class OwnDataCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The user's data in one store, in one SQLite file, or in the files of one container."""

    store: str
    item: str
    """What its datasets hold, such as `row`."""
    changes: tuple[DatasetChange, ...] = ()
    omissions: tuple[str, ...] = ()
    """A phrase for each reason why other datasets were not read."""
    is_incomplete: bool = False
    """Whether a limit of straybit is among those reasons."""
    other_writer: str = ""
    """Who else could write to the store, such as `the service web`."""
    test_writer: str = ""
    """How the test itself could, such as `a command of the test`."""
    has_restarted: bool = False
    """Whether any of its nodes has."""
    away: tuple[str, ...] = ()
    has_recovered: bool = True
    read_at: float | None = None
    """When the last comparison began."""
    service: str = ""
    """The one whose container has the data, unless that is in a store."""
    files: FileCheck | None = None
    application: ApplicationActivity | None = None
    """None for files, and in the histories of earlier versions."""
    is_restored: bool = False
    """Whether the data was lost in a disaster, and this is about its restore."""
    missing_log: MissingLog | None = None
    objects: ObjectCheck | None = None
    not_compared: str = ""
    """What else the restore of such a store may lack."""
    update: UpdateCheck | None = None
    """Only after an update. The `changes` then only have what could not be read."""

    @property
    def compared_values(self) -> int:
        """How many values were looked for after an update."""
        return sum(one.compared for one in self.update.databases) if self.update else 0

    @property
    def owner(self) -> str:
        """The service or the store that has the data."""
        return self.service or self.store
