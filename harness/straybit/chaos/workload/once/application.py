"""Writes through an application, whose workers may finish them later.

Theory of operation.
A write that does not show yet is no loss. So straybit measures the workers without a fault, and
then writes no faster than they keep up.
An audit waits for as long as they make progress. A write that still waits for them in a store
counts as late, and not as lost.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.readings import USUAL_LAG_S, Reading
from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.connections.backlog import Backlog
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import SEED_WRITES
from straybit.chaos.workload.once.survey import SURVEY_TIMEOUT_S, SURVEY_WRITES
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.waiting import waiting_for

MAX_DELAY_S = 60.0
"""How long the first write may take to show."""
BURST_WRITES = 8
"""How many writes in a row are sent to measure the rate of the workers."""
HELD_S = 120.0
"""How long an audit waits for a worker's job to be delivered again.

Celery looks for unacknowledged jobs every 100 s.
"""
POLL_INTERVAL_S = 0.1
READ_INTERVAL_S = 1.0

_BLIND = "`read` shows no new write either, so the commands may have lost their login"
_ONE_PAGE = "If `read` prints only one page of a list, let it ask for one id"


class ApplicationSurvey:
    """Measures, without a fault, how quickly an application makes its writes readable.

    Methods raise TargetError.
    """

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self.keys = UniqueKeys(store, store.path, clock)
        self._store = store
        self._clock = clock
        self._longest_stall_s = 0.0

    def measure_delay(self, timeout_s: float = MAX_DELAY_S) -> float:
        """Write once through an application, and return the seconds until it can be read.

        Return 0 if the first read already has it.
        """
        self._write(1)
        began = self._clock.now()
        key = self.keys.acknowledged[-1:]
        if self._read(key).is_complete:
            return 0.0
        with waiting_for("`read` to show a write", timeout_s):
            reading = self._await(key, timeout_s)
        if not reading.is_complete:
            problem = f"no read shows a write that was acknowledged {timeout_s:g} s before"
            raise self._error(problem, reading)
        return self._clock.now() - began

    def has_slow_workers(self, timeout_s: float) -> bool:
        """Return whether the application's background workers are so slow that writes pile up.

        A replica or an index that only lags does not count.
        """
        if not (delay_s := self.measure_delay(timeout_s)):
            return False
        return BURST_WRITES / self._measure_workers(delay_s).rate > delay_s + USUAL_LAG_S

    def _measure_workers(self, delay_s: float) -> Backlog:
        keys, backlog = self.keys, Backlog(delay_s)
        is_cheap = not (delay_s or keys.path.reads_singly)
        began, before = self._clock.now(), len(keys.acknowledged)
        self._write(SURVEY_WRITES if is_cheap else BURST_WRITES)
        has_workers = bool(delay_s) or not self._read(keys.acknowledged[-1:]).is_complete
        self._await_all(MAX_DELAY_S if has_workers else backlog.patience_s)
        if has_workers:
            backlog.rate = (len(keys.acknowledged) - before) / (self._clock.now() - began)
            backlog.delay_s = self._longest_stall_s  # a worker may only run now and then
        return backlog

    def conclude(self, delay_s: float) -> Backlog:
        """Measure how many writes a second an application's background workers can finish.

        The result is returned, and kept in the `Store` object that stands for the application.
        """
        store, keys = self._store, self.keys
        backlog = self._measure_workers(delay_s)
        store.backlog = backlog
        store.path.is_surveyed = True
        store.path.replicas = set(store.path.readers)
        store.path.oldest_writes = list(keys.so_far().promised.values())[:SEED_WRITES]
        return backlog

    def _write(self, count: int) -> None:
        keys = self.keys
        before = len(keys.acknowledged)
        keys.write_until(lambda: len(keys.acknowledged) >= before + count, SURVEY_TIMEOUT_S)
        if len(keys.acknowledged) == before:
            error = keys.so_far().writes[-1].error
            raise TargetError(self._store.explain(keys.path, f"no write is acknowledged: {error}"))

    def _read(self, only: list[str]) -> Reading:
        """Read the workload's keys through the application, and return which ones are missing.

        A key also counts as missing if its value is wrong, or cannot be read.
        """
        (reading,) = self.keys.read_everywhere(TrialStage.BASELINE, only).values()
        unshown = {*reading.missing, *reading.unread, *reading.changed}
        missing = tuple(key for key in only if key in unshown)
        return Reading(reading.node, reading.began, reading.ended, missing, error=reading.error)

    def _await(self, keys: list[str], patience_s: float) -> Reading:
        """Poll an application until it returns all keys, or no new one for `patience_s`."""
        reading = self._read(keys)
        progress_at = self._clock.now()
        while reading.missing and self._clock.now() < progress_at + patience_s:
            self._clock.pause(POLL_INTERVAL_S)
            earlier, reading = reading, self._read(list(reading.missing))
            if len(reading.missing) < len(earlier.missing):
                stall_s, progress_at = self._clock.now() - progress_at, self._clock.now()
                self._longest_stall_s = max(self._longest_stall_s, stall_s)
        return reading

    def _await_all(self, patience_s: float) -> None:
        written = list(self.keys.acknowledged)
        with waiting_for("`read` to show all writes"):
            reading = self._await(written, patience_s)
        if reading.missing:
            problem = f"no read shows {len(reading.missing)} of {len(written)} acknowledged writes"
            advice = "" if self.keys.path.reads_singly else _ONE_PAGE
            raise self._error(problem, reading, advice)

    def _error(self, problem: str, reading: Reading, advice: str = "") -> TargetError:
        problem = ": ".join(filter(None, [problem, reading.error]))
        return TargetError(self._store.explain(self.keys.path, problem, advice=advice))


class BacklogAudit:
    """Decides how long to wait after a recovery for an application's workers to finish writes.

    It records the writes that are late, as opposed to lost.
    """

    def __init__(self, keys: UniqueKeys, backlog: Backlog, *, has_recovered: bool) -> None:
        self._keys = keys
        self._backlog = backlog
        self._has_recovered = has_recovered
        self._fewest = math.inf
        self._progress_at = self._confirmed_at = -math.inf
        keys.layout.late = {}
        keys.layout.why_blind = ""

    def is_pending(self, missing: set[str], *, is_late: bool) -> bool:
        """Return whether writes that an application lacks after a recovery may still appear.

        If so, its data is read again.
        """
        layout, now = self._keys.layout, self._keys.clock.now()
        layout.late = {key: clause for key, clause in layout.late.items() if key in missing}
        if len(missing) < self._fewest:
            self._fewest, self._progress_at = len(missing), now
        stalled_s = now - self._progress_at
        if not missing:
            return False
        # Workers may make progress although some other part has not recovered.
        may_progress = self._has_recovered or self._backlog.has_workers
        if may_progress and stalled_s < self._backlog.patience_s:
            return True
        if self._has_recovered and not is_late:
            return True

        layout.late = dict(self._find_late(missing))
        if layout.late.keys() != missing and self._confirmed_at < self._progress_at:
            self._confirmed_at = now
            return True  # a job may have been finished just before the search
        may_be_blind = self._keys.store.may_lose_login and not self._backlog.has_workers
        if may_be_blind and self._has_recovered and self._is_stalled(missing):
            layout.why_blind = _BLIND
        if not (self._has_recovered and layout.late and stalled_s < HELD_S):
            return False
        self._await_delivery(HELD_S - stalled_s)
        return True

    def _await_delivery(self, timeout_s: float) -> None:
        late = list(self._keys.layout.late)
        with waiting_for(f"the workers to finish {count_of(len(late), 'late write')}", timeout_s):
            self._keys.clock.wait_until(
                lambda: not self._lacks_all(late), timeout_s, every_s=READ_INTERVAL_S
            )

    def _lacks_all(self, keys: list[str]) -> bool:
        (reading,) = self._keys.read_everywhere(TrialStage.INTERLUDE, keys).values()
        return {*reading.missing, *reading.unread, *reading.expired}.issuperset(keys)

    def _is_stalled(self, missing: Collection[str]) -> bool:
        """Return whether an application seems stuck: it is not back, or lacks the newest write.

        straybit then cannot tell whether its other missing writes are lost, or only delayed.
        """
        return not self._has_recovered or self._keys.acknowledged[-1] in missing

    def _find_late(self, missing: Collection[str]) -> Mapping[str, str]:
        """Return the writes that an application lacks, but may still have in its job queue.

        The result maps the key of each to a phrase that says where it waits.
        A write that was finished before the fault cannot be late.
        """
        backlog = self._backlog
        steady = (one for one in self._keys.so_far().writes if one.stage is not TrialStage.BASELINE)
        recent = [write.key for write in steady if write.key in missing]
        if not (recent and backlog.has_workers):
            return {}
        clause = f"they may still be in {backlog.queue}, since no new write is finished either"
        is_unknown = backlog.queue and self._is_stalled(missing)
        return dict.fromkeys(recent if is_unknown else (), clause) | dict(backlog.find_held(recent))
