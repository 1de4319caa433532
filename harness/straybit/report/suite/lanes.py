"""Reduce the workload's operations to a lane for each node. No I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from straybit.chaos.checkers.availability import has_every_write_failed
from straybit.chaos.checkers.ledger import check_ledger, describe_data, store_logs
from straybit.chaos.history.records import TrialHistory
from straybit.journal.data_checks import DataCheck, WriteFate, WriteLane, WriteRun
from straybit.outcome import Outcome
from straybit.report.suite.hot_keys import check_hot_keys

MAX_SLOTS = 200
"""The number of parts into which a long trial is divided."""
MIN_SLOT_S = 0.25

_RANKS = {fate: rank for rank, fate in enumerate(WriteFate)}


def check_data(
    history: TrialHistory,
    *,
    zero: float,
    counted: set[int] | None = None,
    outcome: Outcome | None = None,
) -> DataCheck:
    """Return what the workload did, with times that count from `zero`.

    `counted` has the events of the intact writes of earlier checks, and gets those of this one.
    Without the `outcome` of the trial, no promise has a verdict.
    """
    by_node: dict[str, list[tuple[float, WriteFate]]] = defaultdict(list)
    intact: set[int] = set()
    stores = store_logs(history)
    for store in stores:
        ledger = check_ledger(store)
        lost = {write.key for write in (*ledger.lost, *ledger.changed) if write.is_ok}
        intact.update(write.invoked for write in ledger.intact)
        began = min((write.began for write in store.writes), default=history.start)
        for write in store.puts.values():
            fate = WriteFate.ACKNOWLEDGED if write.is_ok else WriteFate.FAILED
            if write.key in lost:
                fate = WriteFate.LOST
            drawn_at = max(write.began, began)  # an older write may precede the test
            by_node[write.node].append((drawn_at - zero, fate))
    lanes = tuple(_make_lane(node, by_node[node]) for node in sorted(by_node))
    repeated = len(intact.intersection(counted or ()))
    if counted is not None:
        counted |= intact
    return DataCheck(
        summary=describe_data(history),
        intact=len(intact),
        lanes=lanes,
        repeated=repeated,
        was_outage=any(has_every_write_failed(history, store) for store in stores),
        hot_keys=check_hot_keys(history, outcome, zero=zero) if history.hot_keys else None,
    )


def _make_lane(node: str, writes: Sequence[tuple[float, WriteFate]]) -> WriteLane:
    counts = Counter(fate for _, fate in writes)
    return WriteLane(
        node=node,
        acknowledged=len(writes) - counts[WriteFate.FAILED],
        failed=counts[WriteFate.FAILED],
        lost=counts[WriteFate.LOST],
        runs=_find_runs(writes),
    )


def _find_runs(writes: Sequence[tuple[float, WriteFate]]) -> tuple[WriteRun, ...]:
    """Give each slot of time its worst fate, and join neighbours with the same one."""
    times = [at_s for at_s, _ in writes]
    slot_s = max(MIN_SLOT_S, (max(times) - min(times)) / MAX_SLOTS)
    worst: dict[int, WriteFate] = {}
    for at_s, fate in writes:
        slot = int(at_s // slot_s)
        if _RANKS[fate] >= _RANKS[worst.get(slot, fate)]:
            worst[slot] = fate

    runs = []
    for first, fate in sorted(worst.items()):
        if worst.get(first - 1) is fate:
            continue
        length = 1
        while worst.get(first + length) is fate:
            length += 1
        at_s = round(first * slot_s, 3)
        runs.append(WriteRun(fate=fate, at_s=at_s, took_s=round(length * slot_s, 3)))
    return tuple(runs)


def join_lanes(checks: Iterable[DataCheck]) -> list[WriteLane]:
    """Return one lane for each node of several trials."""
    by_node = defaultdict(list)
    for check in checks:
        for lane in check.lanes:
            by_node[lane.node].append(lane)
    return [
        WriteLane(
            node=node,
            acknowledged=sum(lane.acknowledged for lane in lanes),
            failed=sum(lane.failed for lane in lanes),
            lost=sum(lane.lost for lane in lanes),
            runs=tuple(run for lane in lanes for run in lane.runs),
        )
        for node, lanes in by_node.items()
    ]


@dataclass(frozen=True)
class WriteCounts:
    """The writes of several trials. `unchecked` is the number of trials that read nothing back."""

    intact: int
    lost: int
    failed: int
    unchecked: int
    intact_keys: int
    harmed_keys: int
    unread_keys: int

    @classmethod
    def of(cls, checks: Sequence[DataCheck], *, each_once: bool = False) -> WriteCounts:
        """Add up these checks. `each_once` leaves out writes that several of them have read."""
        lanes = [lane for check in checks for lane in check.lanes]
        checked = [check for check in checks if check.was_read]
        repeated = sum(check.repeated for check in checks) if each_once else 0
        mixed = [check.hot_keys for check in checks if check.hot_keys]
        return cls(
            intact=sum(check.intact for check in checks) - repeated,
            lost=sum(lane.lost for lane in lanes),
            failed=sum(lane.failed for lane in lanes),
            unchecked=len(checks) - len(checked),
            intact_keys=sum(keys.intact for keys in mixed),
            harmed_keys=sum(keys.harmed for keys in mixed),
            unread_keys=sum(keys.unread for keys in mixed),
        )

    def __str__(self) -> str:
        parts = []
        if hot_keys := self._describe_hot_keys():
            parts.append(hot_keys)
        if self.intact or self.lost:
            writes = "acknowledged writes to other keys" if hot_keys else "acknowledged writes"
            parts.append(f"{self.intact:,} {writes} intact, {self.lost:,} lost")
        if not parts:
            return "no data was checked"
        text = "; ".join(parts)
        if self.unchecked:
            faults = "1 fault" if self.unchecked == 1 else f"{self.unchecked} faults"
            text += f"; no data was checked after {faults}"
        return text

    def _describe_hot_keys(self) -> str:
        total = self.intact_keys + self.harmed_keys + self.unread_keys
        if not total:
            return ""
        unread = f", {self.unread_keys:,} unreadable" if self.unread_keys else ""
        if self.harmed_keys:
            return f"{self.harmed_keys:,} of {total:,} hot keys harmed{unread}"
        return f"{self.intact_keys:,} hot keys intact{unread}"
