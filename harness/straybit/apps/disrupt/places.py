"""Tell equal writes apart by the request or the job that has caused them.

Two handlers may send the same statement, and only one of them may retry it safely.
This module does no I/O.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from straybit.apps.disrupt.sites import CallSite
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.operation import ServerRole


class CallPlace(NamedTuple):
    """The first or the last call with a `name` such as `step 2`, and its `position` among all.

    The first and the last call of a whole run have no name, so their ids stay as released.
    """

    name: str
    is_last: bool
    position: int


class RunCauses:
    """The steps and the jobs of one run. For `writing_reads`, see `StepLayout`."""

    def __init__(self, calls: Sequence[CallSite], writing_reads: Collection[str]) -> None:
        self._step_times = list(_step_times(calls, writing_reads))
        fronts = {call.key.callee for call in calls if call.key.caller == TEST}
        self._job_times: dict[str, list[float]] = defaultdict(list)
        for call in calls:
            if call.key.is_delivery and call.key.caller not in fronts:
                self._job_times[call.key.caller].append(call.at)

    def group(self, equal: Sequence[CallSite]) -> dict[str, list[int]]:
        """Return the positions of calls with one key, by the name of their place."""
        statements: dict[str, list[frozenset[bytes]]] = defaultdict(list)
        positions: dict[str, list[int]] = defaultdict(list)
        for position, call in enumerate(equal):
            cause = self._cause_of(call, equal)
            if call.words not in statements[cause]:
                statements[cause].append(call.words)
            number = statements[cause].index(call.words) + 1
            name = cause if number == 1 else f"{cause}, statement {number}"
            positions[name].append(position)
        return positions

    def _cause_of(self, call: CallSite, equal: Sequence[CallSite]) -> str:
        job_times = self._job_times.get(call.key.caller)
        if not job_times:
            return f"step {max(1, bisect_right(self._step_times, call.at))}"
        # A worker lags behind the test, so the time does not show the step.
        jobs = {bisect_right(job_times, other.at) for other in equal if other.at <= call.at}
        max_jobs = max(1, len(self._step_times))  # one step may fan out into hundreds
        return f"job {min(len(jobs), max_jobs)}"


def find_places(groups: Sequence[dict[str, list[int]]]) -> Iterator[CallPlace]:
    """Yield the places between a run's first and last call, given each baseline run's `group`."""
    count = sum(map(len, groups[-1].values()))
    for name, positions in groups[-1].items():
        least = min(len(of_run.get(name, ())) for of_run in groups)
        first = CallPlace(name, is_last=False, position=positions[0])
        last = CallPlace(name, is_last=True, position=positions[-1])
        for place in (first, last)[:least]:
            if 0 < place.position < count - 1:
                yield place


def _step_times(calls: Sequence[CallSite], writing_reads: Collection[str]) -> Iterator[float]:
    previous = None
    for call in calls:
        if call.key.caller != TEST or call.messages[0].protocol.role is ServerRole.STORE:
            continue
        is_new_read = call.key.name in writing_reads and call.key != previous
        if call.requests and (call.is_write or is_new_read):
            previous = call.key
            yield call.at
