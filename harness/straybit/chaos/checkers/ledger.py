"""Whether every acknowledged write is still there, and whether reads were fresh.

After the recovery, every replica must show every acknowledged write,
and a node that showed all writes through some writer must show those.
Other nodes hold only some of the data, so a write is also lost if no node shows it.
A read that fails shows nothing either way. A changed value is wrong whenever it was read.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from weakref import WeakKeyDictionary

import msgspec

from straybit.chaos.checkers.agreement import find_split_writes
from straybit.chaos.checkers.readings import Reading, StoreLog, count_copies, find_owed
from straybit.chaos.durations import format_duration
from straybit.chaos.history.operations import DataModel, Operation, StoreLayout, TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.values import value_of

MIN_EXPIRY_STEPS = 3
"""How many times a node must lose further writes before that looks like expiry."""
MIN_EXPIRED_WRITES = 3
"""How many writes must be lost before their order can suggest expiry.

Fewer may be the oldest by chance.
"""


class LedgerFindings(msgspec.Struct, frozen=True, kw_only=True):
    """What became of the acknowledged writes to one store."""

    store: str = ""
    acknowledged: int
    intact: tuple[Operation, ...] = ()
    lost: tuple[Operation, ...] = ()
    changed: tuple[Operation, ...] = ()
    """The writes that were read with another value.

    This includes failed writes, which may be missing, but must not have another value.
    """
    late: tuple[Operation, ...] = ()
    """The writes that an application's workers have yet to finish."""
    lost_on: tuple[str, ...] = ()
    """The replicas that lack a write."""
    changed_on: tuple[str, ...] = ()
    """The nodes that returned a changed value."""
    split: tuple[Operation, ...] = ()
    """The unacknowledged writes that only some replicas of one log have."""
    split_on: tuple[str, ...] = ()
    """The replicas that lack one of the `split` writes."""
    unverified: tuple[Operation, ...] = ()
    """The writes that no node has returned, but that a node whose read failed may have."""
    out_of_reach: int = 0
    """How many writes could only be read through a node that the test left down."""
    expired: int = 0
    """How many writes were gone, and too old to be expected. `acknowledged` leaves them out."""
    has_lost_oldest: bool = False
    """Whether writes have vanished in the order of their age, as if they had expired."""
    has_fewer_copies: bool = False
    """Whether some write is now on fewer nodes than before the fault.

    A deposed leader may be about to drop it.
    """
    read_through: tuple[str, ...] = ()
    unreadable: dict[str, str] = {}
    """The error of each node whose last read failed."""
    backup_at: float | None = None
    """When the backup began, if the store was restored from one."""

    @property
    def wrong_nodes(self) -> list[str]:
        """The nodes on which one of the workload's writes is missing or changed."""
        return sorted({*self.lost_on, *self.changed_on, *self.split_on})

    @property
    def has_wrong_data(self) -> bool:
        """Whether any of the workload's writes to the store is missing or changed."""
        return bool(self.lost or self.changed or self.split)


def write_logs(history: TrialHistory) -> list[StoreLog]:
    """Return the workload's recorded writes, grouped by store, including sends to brokers.

    A batch of messages counts as one write.
    """
    topics = history.layouts_of(DataModel.MESSAGES)
    return [*store_logs(history), *(StoreLog(layout, history.log) for layout in topics)]


def store_logs(history: TrialHistory) -> list[StoreLog]:
    """Return the default workload's recorded reads and writes, grouped by store."""
    layouts = history.layouts_of(DataModel.ONCE)
    if history.ended is None:
        return [StoreLog(layout, history.log) for layout in layouts]
    return _finished_logs(FinishedLog(history.ended, history.log, layouts))


@dataclass(frozen=True, eq=False)
class FinishedLog:
    """A finished trial's recorded requests, wrapped so that their analysis can be cached.

    As cache keys, two of these are equal only if they hold the very same objects.
    """

    ended: float
    log: list[Operation]
    stores: Sequence[StoreLayout]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, FinishedLog) and self._identity() == other._identity()

    def __hash__(self) -> int:
        return hash(self._identity())

    def _identity(self) -> tuple[object, ...]:
        return self.ended, id(self.log), len(self.log), *map(id, self.stores)


@lru_cache(maxsize=1)  # the outcome, each promise and the report all ask for the latest history
def _finished_logs(history: FinishedLog) -> list[StoreLog]:
    return [StoreLog(layout, history.log) for layout in history.stores]


def check_ledger(store: StoreLog) -> LedgerFindings:
    """Find a store's lost and changed writes from the final reads of each node, in linear time."""
    if store not in _LEDGERS:
        _LEDGERS[store] = _compare(store)
    return _LEDGERS[store]


_LEDGERS: WeakKeyDictionary[StoreLog, LedgerFindings] = WeakKeyDictionary()


def _compare(store: StoreLog) -> LedgerFindings:
    audit = store.audit.values()
    changed: set[str] = set()
    changed_on = set()
    for read in (*store.reads, *audit):
        if read.changed:
            changed.update(read.changed)
            changed_on.add(read.node)

    not_shown: Counter[str] = Counter()
    unread: set[str] = set()
    for read in audit:
        not_shown.update((*read.missing, *read.unread))
        unread.update(read.unread)
    owed = find_owed(store, store.audit)
    lost = set[str]().union(*owed.values())
    shown_nowhere = {key for key, count in not_shown.items() if count == len(audit)}
    lost |= shown_nowhere - unread
    failed = {
        key for read in audit if read.node not in store.layout.left_down for key in read.unread
    }
    unverified = (shown_nowhere - lost) & failed
    out_of_reach = shown_nowhere - lost - failed

    expired = {key for read in audit for key in read.expired} - lost - changed
    writes = [write for key, write in store.promised.items() if key not in expired]
    doubtful = lost | changed | shown_nowhere
    late = lost.intersection(store.layout.late)
    lost -= late
    if store.layout.why_blind:
        unverified, lost = unverified | lost, set()
    split = find_split_writes(store)
    return LedgerFindings(
        store=store.layout.name,
        acknowledged=len(writes),
        intact=tuple(write for write in writes if audit and write.key not in doubtful),
        lost=tuple(write for write in writes if write.key in lost),
        changed=tuple(write for write in store.puts.values() if write.key in changed),
        late=tuple(write for write in writes if write.key in late),
        lost_on=tuple(sorted(owed)) if lost else (),
        changed_on=tuple(sorted(changed_on)),
        split=tuple(store.puts[key] for key in sorted(split)),
        split_on=tuple(sorted(set[str]().union(*split.values()))),
        unverified=tuple(write for write in writes if write.key in unverified),
        out_of_reach=sum(write.key in out_of_reach for write in writes),
        expired=len(expired),
        has_lost_oldest=_has_lost_oldest(store, lost & shown_nowhere),
        has_fewer_copies=count_copies(store.audit) < store.layout.copies,
        read_through=tuple(read.node for read in audit if not read.unread),
        unreadable={read.node: read.error for read in audit if read.unread},
        backup_at=store.layout.backup.began if store.layout.backup else None,
    )


def _has_lost_oldest(store: StoreLog, gone: Collection[str]) -> bool:
    """Return whether a store lost its writes oldest first, as if they had expired.

    A crash may also lose the oldest writes, but all at once, and all up to the fault.
    """
    layout = store.layout
    if len(gone) < MIN_EXPIRED_WRITES or layout.keeps_data_s is not None or layout.is_application:
        return False
    newest_began = max(store.puts[key].began for key in gone)
    kept = [write for key, write in store.promised.items() if key not in gone]
    if any(write.ended < newest_began for write in kept):
        return False
    if layout.oldest_swept_at is not None and layout.oldest_swept_at < newest_began:
        return False
    if any(write.stage is TrialStage.BASELINE for write in kept):
        return True
    return store.count_vanishings(gone) >= MIN_EXPIRY_STEPS


def stale_reads(store: StoreLog) -> list[Reading]:
    """Return the reads in which a replica missed a write that was acknowledged before."""
    replicas = set(store.layout.replicas).difference(store.layout.joined)  # these began empty
    return [read for read in store.reads if read.missing and read.node in replicas]


def telling_reads(store: StoreLog, since: float, until: float) -> list[Reading]:
    """Return the successful reads of replicas that could have been stale in a time span.

    Such a read follows a write that was sent and acknowledged in that span.
    """
    ends = (write.ended for write in store.writes if write.is_ok and write.began >= since)
    first_end = min(ends, default=until)
    reads = [read for read in store.reads if read.node in store.layout.replicas and not read.error]
    return [read for read in reads if first_end <= read.began < until]


def fault_began_at(history: TrialHistory) -> float:
    """Return when a trial's first fault began, or when the trial did if it has no fault."""
    return min((period.began for period in history.periods), default=history.start)


def describe_problems(ledger: LedgerFindings, fault_at: float) -> list[str]:
    """Return failure messages about a store's lost, changed and unreadable writes."""
    describe = partial(describe_origin, since=fault_at)
    if ledger.backup_at is not None:
        describe = partial(describe_origin, since=ledger.backup_at, event="the backup")
    lost_on = ", ".join(ledger.lost_on) or "every node"
    changed_on = ", ".join(ledger.changed_on)
    error = next(iter(ledger.unreadable.values()), "")
    changed = [write for write in ledger.changed if write.is_ok]
    lines = []
    if failed := [write for write in ledger.changed if not write.is_ok]:
        origin = describe(failed)
        lines.append(f"a failed write is stored with another value on {changed_on}: {origin}")
    for writes, fate in (
        (ledger.lost, f"missing on {lost_on}"),
        (changed, f"changed on {changed_on}"),
        (ledger.unverified, f"unreadable ({error})"),
    ):
        if writes:
            verb = "is" if len(writes) == 1 else "are"
            lines.append(
                f"{len(writes)} of {ledger.acknowledged} acknowledged writes {verb} {fate}: "
                f"{describe(writes)}"
            )
    if ledger.split:
        count = len(ledger.split)
        subject = "write is" if count == 1 else "writes are"
        lines.append(
            f"the replicas differ: {count} unacknowledged {subject} "
            f"missing on {', '.join(ledger.split_on)}, but stored on others: "
            f"{describe(ledger.split)}"
        )
    if ledger.has_lost_oldest:
        lines.append(
            "The oldest writes vanished first. If this store lets data expire, "
            "say so in x-straybit, as in `keeps_data_for: 40s`"
        )
    return lines


def shards_of(store: StoreLayout) -> list[str]:
    """Return the nodes of a store that are treated as shards, since no replication is known.

    Such a node may lack any write, as long as another node has it.
    """
    checked = set(store.replicas).union(*store.holders.values())
    return [node for node in store.readers if node not in checked]


def describe_origin(writes: Iterable[Operation], since: float, event: str = "the fault") -> str:
    """Describe which nodes some writes went through, and when they ended.

    The times are relative to the start of an `event`, such as the fault or a backup.
    """
    in_order = sorted(writes, key=lambda write: write.ended)
    nodes = ", ".join(sorted({write.node for write in in_order}))
    when = describe_moments(in_order, since)
    example = value_of(in_order[0].key).decode()
    return f"written through {nodes}, {when} {event} began; the first is {example}"


def describe_moments(writes: Sequence[Operation], since: float) -> str:
    """Describe when writes ended relative to `since`, as in `from 2 s before to 1 s after`."""
    first = _describe_moment(min(write.ended for write in writes) - since)
    last = _describe_moment(max(write.ended for write in writes) - since)
    return first if first == last else f"from {first.removesuffix(' after')} to {last}"


def _describe_moment(seconds: float) -> str:
    return f"{format_duration(abs(seconds))} {'after' if seconds > 0 else 'before'}"
