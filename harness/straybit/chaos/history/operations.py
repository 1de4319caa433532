"""The log of a trial: each request with what was sent and what came back, and no verdict."""

from __future__ import annotations

import hashlib
from enum import StrEnum
from typing import ClassVar
from urllib.parse import quote

import msgspec

from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.isolation import Isolation

DIGEST_LENGTH = 16


class TrialStage(StrEnum):
    """A phase of a trial, such as the baseline, the fault or the recovery."""

    BASELINE = "baseline"
    FAULT = "fault"
    INTERLUDE = "interlude"
    """The stage after one fault has ended, and before the trial's last recovery."""
    RECOVERY = "recovery"
    AFTERSHOCK = "aftershock"


READ_BACK_STAGES = (TrialStage.RECOVERY, TrialStage.AFTERSHOCK)
"""The stages whose requests read back what was written. Steady traffic always has FAULT."""


class Origin(StrEnum):
    """The sender of a logged request: a workload, a probe, a flip's traffic or the test."""

    WORKLOAD = "workload"
    MIXED = "mixed"
    """The clients of the mixed workload, which overwrite and delete a few hot keys."""
    TRANSACTIONS = "transactions"
    PROBE = "probe"
    TRAFFIC = "traffic"
    """The uploads that carry a trial's flips."""
    TEST = "test"

    @property
    def is_workload(self) -> bool:
        """Whether the sender of a request is one of straybit's workloads."""
        return self not in (Origin.PROBE, Origin.TRAFFIC, Origin.TEST)


class DataModel(StrEnum):
    """The kind of data that a workload writes."""

    ONCE = "once"
    """Keys that are written once."""
    MIXED = "mixed"
    """A few hot keys, which are overwritten and deleted."""
    MESSAGES = "messages"
    TRANSACTIONS = "transactions"

    @property
    def is_usual(self) -> bool:
        """Whether every trial runs this workload on the stores that support it."""
        return self in (DataModel.ONCE, DataModel.MESSAGES)

    @property
    def origin(self) -> Origin:
        """The label that marks this workload's requests as its own in the request log."""
        return Origin.WORKLOAD if self.is_usual else Origin(self.value)


class Status(StrEnum):
    """How a request ended. It is REFUSED only if it certainly had no effect."""

    OK = "ok"
    REFUSED = "refused"
    UNMET = "unmet"
    """A PutIf had no effect, because the store found that its condition did not hold."""
    UNKNOWN = "unknown"


class Put(msgspec.Struct, frozen=True, tag="put", omit_defaults=True):
    """A request to store a value under a key. An empty key creates an S3 bucket.

    `value` is the digest of the value, or None if a file was uploaded.
    """

    key: str
    value: str | None = None
    how: str = ""
    """The name of the kind of upload, such as `COPY`, unless it is a plain one."""


class PutIf(msgspec.Struct, frozen=True, tag="put-if"):
    """A compare-and-set request, which writes a key only if it has the `expected` value.

    If `expected` is None, the key must be absent.
    """

    key: str
    value: str
    expected: str | None


class Get(msgspec.Struct, frozen=True, tag="get"):
    """A request to read one key of a store."""

    key: str


class Delete(msgspec.Struct, frozen=True, tag="delete"):
    """A request to remove one key of a store. An empty key removes an S3 bucket."""

    key: str


class List(msgspec.Struct, frozen=True, tag="list", omit_defaults=True):
    """A request to read all of the workload's keys at once, or those listed in `only`."""

    only: tuple[str, ...] | None = None


class Send(msgspec.Struct, frozen=True, tag="send", omit_defaults=True):
    """A request to send a batch of messages to a broker. `key` identifies the first message.

    `was_delivered` and `was_read` are true if an earlier round of a storm has already checked
    the delivery or the stored copy, so that the current round can skip that check.
    """

    key: str
    was_delivered: bool = False
    was_read: bool = False


class Receive(msgspec.Struct, frozen=True, tag="receive"):
    """A consumer's request for messages from a broker. An empty poll is not logged."""

    key: ClassVar[str] = ""


class ReadLog(msgspec.Struct, frozen=True, tag="read-log"):
    """A request to read one page of the messages in a broker's log.

    All pages of one pass through the log share `reading`, the event number at which it began.
    """

    reading: int
    key: ClassVar[str] = ""


class AskBacklog(msgspec.Struct, frozen=True, tag="ask-backlog"):
    """A request that asks a broker whether it has any messages left for the consumers."""

    key: ClassVar[str] = ""


class Transact(msgspec.Struct, frozen=True, tag="transact", gc=False):
    """A request to run a transaction that reads and appends to numbered lists in a store.

    Each step is a list's number, with a value to append, or with None to read that list.
    """

    steps: tuple[tuple[int, int | None], ...]
    key: ClassVar[str] = ""


Request = Put | PutIf | Get | Delete | List | Send | Receive | ReadLog | AskBacklog | Transact


class LoggedMessage(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A broker's message as a trial's request log records it: by its key and its offset.

    For a message that straybit never sent, such as a corrupted one, `key` quotes the value instead.
    """

    key: str
    partition: int = 0
    offset: int | None = None


class HttpReply(msgspec.Struct, frozen=True, omit_defaults=True):
    """The outcome of an HTTP request to S3: its status (0 without a reply) and error code.

    `noticed_by` names the client's own check that rejected the reply, if any.
    """

    status: int = 200
    code: str = ""
    noticed_by: str = ""


class Operation(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One logged request that a client sent to `node`, and the answer to it.

    `began` and `ended` are on the system's clock. Since a virtual clock gives many events the same
    time, `invoked` and `completed` also number them. `completed` is 0 while a request is open.
    The mixed workload logs its own values by their names, such as `v7`, and logs the whole result
    of each `List` request.
    """

    node: str
    request: Request
    began: float
    ended: float
    status: Status = Status.OK
    result: str | None = None
    """The digest of what a Get returned, or None if there was no such key."""
    listed: dict[str, str | None] | None = None
    """The digests that a List returned, for the keys that differ from the node's last List."""
    repeats: dict[str, int] | None = None
    """For a List, how often it showed each key that it showed more often than ever before.

    It is None if the read cannot tell.
    """
    error: str = ""
    invoked: int = 0
    completed: int = 0

    origin: Origin = Origin.WORKLOAD
    stage: TrialStage = TrialStage.FAULT
    store: str = ""
    """The name of the store. Requests to different stores may reach different data."""
    reading: int = 0
    """A number shared by the reads that were sent together to cover every key or server."""

    # Only for brokers
    messages: tuple[LoggedMessage, ...] = ()
    is_end: bool = False
    """Whether the broker reported that no more messages follow."""

    # Only for transactions
    lists: tuple[tuple[int, ...], ...] = ()
    """The result of each read, if the transaction was committed."""
    is_from_replica: bool = False
    was_aborted: bool = False
    """Whether the store rolled the transaction back.

    Any other refusal came before it could conflict.
    """

    # Only for S3
    bucket: str = ""
    link: str = ""
    http: HttpReply = HttpReply()
    differences: tuple[tuple[int, int], ...] = ()
    """The (sent, read) byte pairs in which a result differs from an upload that failed."""

    @property
    def is_ok(self) -> bool:
        """Whether a write was acknowledged, or a read answered."""
        return self.status is Status.OK

    @property
    def key(self) -> str:
        """The key that the request reads or writes; empty if it reads many keys at once."""
        return "" if isinstance(self.request, List) else self.request.key

    @property
    def steps(self) -> tuple[tuple[int, int | None], ...]:
        """The reads and appends of a transaction; empty for any other request."""
        return self.request.steps if isinstance(self.request, Transact) else ()

    @property
    def path(self) -> str:
        """The URL path of an S3 request, in the form in which a fault's receipt shows it."""
        return quote(f"/{self.bucket}/{self.key}" if self.key else f"/{self.bucket}")


class StoreLayout(msgspec.Struct, kw_only=True, tag="store"):
    """A record of how one workload used one store in a trial.

    It says which nodes took writes and which held the data before the fault.
    """

    name: str = ""
    model: DataModel = DataModel.ONCE
    writers: tuple[str, ...] = ()
    """The nodes that were written through."""
    proxies: tuple[str, ...] = ()
    """The user's balancers and poolers, through which further writes went."""
    has_no_followers: bool = False
    """Whether every writer accepted every write in the first round of a storm."""
    readers: tuple[str, ...] = ()
    """The nodes that could be read before the fault."""
    replicas: tuple[str, ...] = ()
    """The nodes that showed all writes before the fault, and so must show all later ones."""
    joined: tuple[str, ...] = ()
    """The nodes that joined during the trial. Nodes that left are in none of these lists."""
    holders: dict[str, tuple[str, ...]] = {}
    """For each node that took writes, the nodes that showed all of those writes."""
    copies: int = 1
    """The smallest number of nodes that showed a write before the fault."""
    server_count: int = 1
    """How many reads in a row it takes to reach every server behind a node."""
    reads_own_copies: bool = False
    """Whether a read shows the node's own replica, and not what an application would get."""
    left_out: dict[str, str] = {}
    """Why each omitted node or kind of operation was left out of the workload."""
    keeps_data_s: float | None = None
    """The age at which a write may expire."""
    is_cache: bool = False
    """Whether the user allows the store to lose any write."""
    first_event: int = 0
    """The first event of this trial. Writes invoked before it are from an earlier trial."""
    owed_until: int | None = None
    """In a storm, the event after which writes end too late for this round to check.

    The next round checks them.
    """
    swept: int = 0
    """How many keys of earlier rounds were read and found intact, and so are not in the log."""
    oldest_swept_at: float | None = None
    """When the oldest write counted in `swept` ended; only for keys that are written once."""
    last_audit: int | None = None
    """The event with which the last reading of all writes through every node began."""
    overdue_from: int | None = None
    """The event number from which reads came too late: the time for catching up was over."""
    left_down: tuple[str, ...] = ()
    """The nodes that the last audit skipped, because the test had left them down."""
    deleted: tuple[str, ...] = ()
    """The keys that straybit has deleted to make room."""
    why_stopped: str = ""
    """Why the steady writes ended early, at the time `stopped_at`."""
    stopped_at: float = 0.0
    why_light: str = ""
    """Why only the steady writes went on, without the load."""
    is_queue: bool = False
    """Whether the store's messages are gone once they are consumed."""
    flipped: dict[str, tuple[str, ...]] = {}
    """For each node of a queue that has received a flip, the messages that it may have changed."""
    replicates_one_log: bool = False
    """Whether the replicas must also agree on the writes that were never acknowledged."""
    backup: BackupRecord | None = None
    """The backup of a `Disaster`, which excuses the writes that came after it."""
    is_application: bool = False
    """Whether the writes go through an application, which may use the other stores."""
    late: dict[str, str] = {}
    """The keys that the application's workers have not finished, each with where it waits."""
    why_blind: str = ""
    """Why a write's absence from the audit's reads does not show that it is lost."""


class TransactionLayout(StoreLayout, kw_only=True, tag="transactions"):
    """A record of how the transaction workload used a store, and at which isolation level."""

    model: DataModel = DataModel.TRANSACTIONS
    isolation: Isolation
    is_in_storm: bool = False


def digest_of(value: bytes) -> str:
    """Return the start of a value's SHA-256, which the request log stores in its place."""
    return hashlib.sha256(value).hexdigest()[:DIGEST_LENGTH]
