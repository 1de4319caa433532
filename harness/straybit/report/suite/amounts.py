"""What some trials have compared and found. Every report takes its amounts from here. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from straybit.chaos.checkers.messages.wording import count_of
from straybit.journal.data_checks import DataCheck, LaneKind
from straybit.quoting.phrases import join_phrases
from straybit.report.suite.wording import in_stores


@dataclass(frozen=True, kw_only=True)
class DataAmounts:
    """The sum of several `DataCheck`s, which explains the members.

    `unchecked` is the number of trials that compared nothing.
    `own` has the most items of each kind that any trial compared, since all read the same ones.
    """

    intact: int
    lost: int
    unread: int
    failed: int
    noun: str
    intact_keys: int
    harmed_keys: int
    unread_keys: int
    own: Mapping[str, int]
    has_own_harm: bool
    possible_losses: tuple[str, ...]
    harmed_stores: tuple[str, ...]
    emptied_caches: tuple[str, ...]
    has_no_data: bool
    unchecked: int
    is_partial: bool
    """Whether any trial has left out some data."""

    @classmethod
    def of(cls, checks: Sequence[DataCheck], *, each_once: bool = False) -> DataAmounts:
        """Add up these checks. `each_once` leaves out writes that several of them have read."""
        lanes = [lane for check in checks for lane in check.lanes]
        lanes = [lane for lane in lanes if lane.kind is not LaneKind.DELIVERIES]
        repeated = sum(check.repeated for check in checks) if each_once else 0
        mixed = [check.hot_keys for check in checks if check.hot_keys]
        nouns = {"messages" if lane.kind is LaneKind.SENDS else "writes" for lane in lanes}
        own = Counter[str]()
        for check in checks:
            own |= Counter(check.own_compared)
        return cls(
            intact=sum(check.intact for check in checks) - repeated,
            lost=sum(lane.lost for lane in lanes),
            unread=sum(check.unread for check in checks),
            failed=sum(lane.failed for lane in lanes),
            noun=" and ".join(sorted(nouns, reverse=True)) or "writes",
            intact_keys=sum(keys.intact for keys in mixed),
            harmed_keys=sum(keys.harmed for keys in mixed),
            unread_keys=sum(keys.unread for keys in mixed),
            own=own,
            has_own_harm=any(check.has_own_harm for check in checks),
            possible_losses=tuple(name for check in checks for name in check.possible_losses),
            harmed_stores=tuple(store for check in checks for store in check.harmed_stores),
            emptied_caches=tuple(store for check in checks for store in check.emptied_caches),
            has_no_data=bool(checks) and all(check.has_no_data for check in checks),
            unchecked=sum(not check.has_compared for check in checks),
            is_partial=any(map(_is_partial, checks)),
        )

    @property
    def has_intact_data(self) -> bool:
        """Whether anything was compared that can show the absence of a loss."""
        return bool(self.intact or self.intact_keys or self.own)

    def describe_compared(self) -> str:
        """Name the amounts, as in `90 acknowledged writes, and 3 rows and 2 files of your own`."""
        of_workload = []
        if self.intact:
            of_workload.append(f"{self.intact:,} acknowledged {self.noun}")
        if self.intact_keys:
            of_workload.append(count_of(self.intact_keys, "hot key"))
        return ", and ".join(filter(None, [join_phrases(of_workload), self._own_items]))

    def __str__(self) -> str:
        parts = [*self._describe_workloads(), *self._describe_own()]
        if self.harmed_stores:
            parts.append(f"the harm was{in_stores(self.harmed_stores)}")
        if self.emptied_caches:
            parts.append(f"writes were lost{in_stores(self.emptied_caches)}, a cache")
        if parts and self.unchecked:
            parts.append(f"no data was checked after {count_of(self.unchecked, 'fault')}")
        if self.has_no_data:
            parts.append("your application has no data yet")
        return "; ".join(parts) or "no data was checked"

    def _describe_workloads(self) -> Iterator[str]:
        noun = self.noun
        if hot_keys := self._describe_hot_keys():
            yield hot_keys
            noun = noun.replace("writes", "writes to other keys")
        if self.intact or self.lost:
            yield f"{self.intact:,} acknowledged {noun} intact, {self.lost:,} lost"
        if self.unread:
            total = self.intact + self.lost + self.unread
            verb = "is" if self.unread == 1 else "are"
            yield f"{self.unread:,} of {total:,} acknowledged {noun} {verb} unreadable"

    def _describe_hot_keys(self) -> str:
        total = self.intact_keys + self.harmed_keys + self.unread_keys
        if not total:
            return ""
        unread = f", {self.unread_keys:,} unreadable" if self.unread_keys else ""
        if self.harmed_keys:
            return f"{self.harmed_keys:,} of {total:,} hot keys harmed{unread}"
        return f"{self.intact_keys:,} hot keys intact{unread}"

    @property
    def _own_items(self) -> str:
        items = [count_of(count, noun) for noun, count in self.own.items()]
        return f"{join_phrases(items)} of your own" if items else ""

    def _describe_own(self) -> Iterator[str]:
        if self.own:
            yield f"{self._own_items} compared"
        if self.has_own_harm:
            yield "some of your own data is lost, wrong or unreadable"
        if self.possible_losses:
            yield f"a possible loss{in_stores(self.possible_losses)}"


def _is_partial(check: DataCheck) -> bool:
    has_writes = any(lane.acknowledged for lane in check.lanes)
    lacks_writes = has_writes and not check.was_read
    return lacks_writes or not check.has_compared or bool(check.own_unread or check.own_not_found)
