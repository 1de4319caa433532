"""How the user's own data differed after a trial. These records have counts, and no contents."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.chaos.history.values import DatabaseValues

EMPTIED_SHARE = 0.9
"""The share of a counted or summed dataset that must be lost for it to count as emptied.

It is below 1, because a few new items hide the loss of old ones.
"""


class Place(StrEnum):
    """The kind of storage that holds a container's file, such as a volume or a tmpfs.

    Only a `MOUNT` survives compose's `down` and `up`.
    """

    LAYER = "in no volume"
    TMPFS = "in a tmpfs, and so in no volume"
    ANONYMOUS = "in an anonymous volume"
    MOUNT = "in a volume"


class Divergence(msgspec.Struct, frozen=True, kw_only=True):
    """A record that replicas which agreed on a user's table or other dataset now stay different."""

    nodes: tuple[str, ...]
    """The nodes whose copy has changed."""
    is_loss: bool
    """Whether those nodes lack items. Otherwise, they have different values."""
    lasted_s: float


class Wipe(msgspec.Struct, frozen=True):
    """A service's request to empty a whole table or other dataset, such as TRUNCATE.

    The `statement` has only its verb and its target.
    """

    service: str
    statement: str


class DatasetChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """How one of the user's tables or other datasets differed after a trial's recovery.

    An item is a row, a key, a document or a message.
    """

    dataset: Dataset
    nodes: tuple[str, ...] = ()
    """The nodes whose copies were read."""
    size: int | None = None
    """How many items the dataset had before the trial, if they were counted."""
    sampled: int = 0
    """How many items were compared one by one."""
    summed: int = 0
    """How many items of a large dataset were compared through sums of their hashes."""
    is_sample: bool = False
    """Whether some items were not compared, or only in part."""

    kept: int = 0
    """How many of the sampled items are unchanged on some copy."""
    missing: int = 0
    """How many items are missing.

    In a large dataset, this, `changed` and `corrupt` are lower bounds.
    """
    changed: int = 0
    """How many items changed, in a store that does not tell whether they were written."""
    corrupt: int = 0
    """How many items changed, although the store says that nobody has written them."""
    shrunk_by: int = 0
    rewound_by: int = 0
    """How far the end of the dataset's log has moved back."""
    is_gone: bool = False
    divergence: Divergence | None = None

    was_written: bool = False
    """Whether the dataset has new items or versions, which only a client can cause."""
    was_at_rest: bool = False
    """Whether the compared items cannot have changed and changed back during a backup."""
    expires: bool = False
    """Whether the server itself may remove any item of the dataset at any time."""
    was_seeded: bool = False
    """Whether the new server already had the whole dataset before the restore."""
    was_restored: bool | None = None
    """Whether the restore rewrote any item of a dataset that the new server already had.

    It is None if the items have no versions.
    """
    was_reset: bool = False
    """Whether the dataset is volatile, and every process that held a copy has ended."""
    other_writer: str = ""
    """A mechanism of the server that may change the dataset, such as `a TTL index`."""
    errors: dict[str, str] = {}
    """The error that each node returned instead of the data that it had served before."""
    why_unread: str = ""
    """Why some copy was not compared. Unlike `errors`, that says nothing about the data."""

    size_after: int | None = None
    """How many items the dataset had at the first read after the recovery."""
    same_values: int = 0
    """How many sampled items have their old value, even if they were written again."""
    was_replaced: bool = False
    """Whether the store says that the dataset was replaced, as after DROP or TRUNCATE."""
    wipe: Wipe | None = None
    """A request to empty the dataset that a service sent after its start, not routinely."""
    expired: int = 0
    """How many of the dataset's rows had an expiry time that has passed."""
    is_routine: bool = False
    """Whether expiries, consumers, or losses seen without a fault account for the loss."""
    is_explained: bool = False
    """Whether routine losses and the requests that straybit read account for the loss."""
    is_counted: bool | None = None
    """Whether routine losses, requests and the server's edit counts account for the loss.

    It is None if the server has no such counts.
    """
    has_kept_newer: bool = False
    """Whether an item newer than a lost one has stayed, which rules out a rollback."""
    only_grew: bool = False
    """Whether the dataset was seen to grow without a fault, and never to lose an item."""
    is_inherited: bool = False
    """Whether the dataset is compared with the original, as the copy's first start wiped it."""
    discarded_with: Place | None = None
    """Where the dataset's file was, if the trial has discarded that place."""
    damage: str = ""
    """The damage found by a database's own integrity check, which had passed before."""

    @property
    def has_loss(self) -> bool:
        """Whether any row or other item of the user's dataset is missing or has changed."""
        return bool(self.is_gone or self.missing or self.shrunk_by or self.changed)

    @property
    def compared(self) -> int:
        """How many rows or other items of a user's dataset were compared before and after a trial.

        They were compared one by one, or by sums of their hashes.
        """
        return max(self.sampled, self.summed)

    @property
    def held(self) -> int:
        """How many items the user's dataset is known to have had before the trial."""
        return self.size or self.compared

    @property
    def lost(self) -> int:
        """How many items of the user's dataset are known to be missing after the trial."""
        return max(self.missing, self.shrunk_by)

    @property
    def is_emptied(self) -> bool:
        """Whether one of the user's datasets has lost all the rows or other items that it had.

        It may have new ones.
        """
        if self.is_gone:
            return True
        if self.same_values or not self.has_loss:
            return False
        is_known_by_item = self.sampled >= self.held
        return is_known_by_item or self.lost + self.changed >= EMPTIED_SHARE * self.held


class FileFate(StrEnum):
    """What happened to one of the user's files in a trial, such as being lost or moved."""

    MISSING = "missing"
    EMPTIED = "emptied"
    CORRUPT = "corrupt"
    """The file has other bytes, although nobody has written it."""
    REBUILT = "rebuilt"
    """The application has made a file of that name again, with other bytes."""
    REPRODUCED = "reproduced"
    """The application has made the file again, with the same bytes."""
    MOVED = "moved"
    """After an update, the file's bytes are in another file or in a row."""
    REWRITTEN = "rewritten"
    """An update has written other bytes into the file."""


class FolderChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A group of the user's files in one folder that a trial affected alike, such as all lost."""

    folder: str
    place: Place
    fate: FileFate
    count: int
    example: str
    evidence: str = ""
    """Why the change to these files is harm, as in `which a restart reads back`."""
    disposable: str = ""
    """Why the change to these files is harmless, as in `in a place for caches`."""
    why_unread: str = ""
    """Why straybit could not find out whether these files matter."""
    is_recent: bool = False
    """Whether the example file was made during the trial, around a backup."""


class FileCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The result of comparing the files of one container before and after a trial.

    `at_rest` counts the files at rest. Of those, `in_mounts` counts the ones in a mount, and
    `hashed` the ones that were compared by their content.
    """

    at_rest: int = 0
    in_mounts: int = 0
    changing_in_mounts: int = 0
    """How many other files are in mounts. They have changed without a fault."""
    hashed: int = 0
    folders: tuple[FolderChange, ...] = ()
    unused_points: tuple[str, ...] = ()
    """The container's volumes that hold no file. One of them may be meant for what was lost."""
    why_unread: str = ""
    moved: int = 0
    vacated: tuple[str, ...] = ()
    """The first few folders from which an update has moved files. `moved` counts the files."""


class LostObjects(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Database objects of one `kind`, such as `index`, that are missing after a restore.

    `names` has only the first few of them.
    """

    kind: str
    names: tuple[str, ...]
    count: int
    is_behind: bool = False
    """Whether the objects are sequences that would give out old numbers again."""
    is_unused: bool = False
    """Whether the objects belong to roles that no service is known to use."""


class ObjectCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The result of checking that a restore brought back indexes and other schema objects."""

    compared: int = 0
    lost: tuple[LostObjects, ...] = ()
    unread: dict[str, str] = {}
    """What could not be listed, with the reason."""


class ApplicationActivity(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A record of the application's callers and one-off jobs that were started during a trial."""

    started: tuple[str, ...] = ()
    why_unread: str = ""
    """Why some of these services' requests to the store may not have been seen."""


class UpdateCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Which values a store or an SQLite file lost or moved in an update of the application."""

    databases: tuple[DatabaseValues, ...] = ()
    accepted: tuple[str, ...] = ()
    """The names of the changes that the user accepts in `accept_gaps`."""
    unread_place: str = ""
    """A place to which values may have moved, and that could not be read.

    An example is `the table posts`.
    """
    discarded_with: Place | None = None
    """Where the SQLite file was, if the update has discarded that place."""
    moved_to: str = ""
    moved_into: Place | None = None
    """The kind of place of `moved_to`, the file that got the values, if they left a volume."""


class MissingLog(msgspec.Struct, frozen=True):
    """A record that an SQLite file was restored from a backup without its write-ahead log.

    A backup that SQLite itself has written needs no such log. If `is_plain_copy` is true, the
    backup has the same bytes as the file had when it was destroyed, so it lacks the log's commits.
    """

    path: str
    is_plain_copy: bool


class OwnDataCheck(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The result of checking the user's data in one store, SQLite file or container."""

    store: str
    item: str
    """The word for one item of the datasets, such as `row`."""
    changes: tuple[DatasetChange, ...] = ()
    omissions: tuple[str, ...] = ()
    """A phrase for each reason why other datasets were not read."""
    is_incomplete: bool = False
    """Whether one of straybit's own limits caused an omission."""
    other_writer: str = ""
    """Who else could write to the store, such as `the service web`."""
    test_writer: str = ""
    """How the test itself could write to the store, such as `a command of the test`."""
    has_restarted: bool = False
    """Whether any node of the store has restarted."""
    away: tuple[str, ...] = ()
    has_recovered: bool = True
    read_at: float | None = None
    """When the last comparison began."""
    service: str = ""
    """The service whose container has the data, unless the data is in a store."""
    files: FileCheck | None = None
    application: ApplicationActivity | None = None
    """What the application did during the trial.

    It is None for files, and in the histories of earlier versions.
    """
    is_restored: bool = False
    """Whether a `Disaster` destroyed the data, so that this check is about its restore."""
    missing_log: MissingLog | None = None
    objects: ObjectCheck | None = None
    not_compared: str = ""
    """What else a restore of this store may lack unnoticed, such as `its accounts`."""
    update: UpdateCheck | None = None
    """What an update did to the values; None without an update.

    After an update, `changes` only has what could not be read.
    """

    @property
    def compared_values(self) -> int:
        """How many of the user's stored values were checked after an update of the application."""
        return sum(one.compared for one in self.update.databases) if self.update else 0

    @property
    def owner(self) -> str:
        """The name of the service or the store that holds the checked data."""
        return self.service or self.store
