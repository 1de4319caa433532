"""Which tests a merged report has, in which order, and which of them no job ran. No I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain

from straybit.journal import suite
from straybit.journal.records import Suite
from straybit.report.merge.jobs import Job

MAX_NAMED_TESTS = 3
"""Number of missing tests in the headline. "Not tested" names them all."""


class MergePlan:
    """The merged `suite` of these jobs. Raises ValueError if they did not test the same system.

    `numbers[j][n]` is the number in that suite of test `n` of job `j`.
    """

    def __init__(self, jobs: Sequence[Job]) -> None:
        _require_same_target(jobs)
        _require_same_conditions(jobs)
        self._jobs = jobs
        places = defaultdict(list)
        for job_number, job in enumerate(jobs):
            for number, id_ in enumerate(job.suite.tests):
                places[id_].append((job_number, number))
        order = _order_tests(jobs)
        owed = {id_ for job in jobs for id_ in job.suite.before_split}
        self._missing = [id_ for id_ in order if id_ not in places and id_ in owed]
        self._deselected = [id_ for id_ in order if id_ not in places and id_ not in owed]

        ids: list[str] = []
        self.numbers: list[dict[int, int]] = [{} for _ in jobs]
        for id_ in order:
            if id_ in owed and id_ not in places:
                ids.append(id_)
            for job_number, number in places.get(id_, ()):
                self.numbers[job_number][number] = len(ids)
                ids.append(id_)
        repeats = {id_: base for job in jobs for id_, base in job.suite.repeats.items()}
        self.suite = Suite(tests=tuple(ids), repeats=repeats)

    def list_problems(self) -> Iterator[str]:
        """Yield the reasons why the merged run is incomplete."""
        if self._missing:
            names = [_name_of(id_) for id_ in self._missing[:MAX_NAMED_TESTS]]
            if others := len(self._missing) - len(names):
                names.append(f"and {others} more")
            yield f"the folder of a job is missing, so no job ran {', '.join(names)}"
        for job in self._jobs:
            if job.incomplete:
                yield f"{job.folder}: {job.incomplete}"
            if job.suite.collected is None and "--splits" in job.head.command:
                yield f"{job.folder} is a part of a suite, but does not list the other parts"

    def list_gaps(self) -> Iterator[str]:
        """Yield the lines for "Not tested" that no single job has."""
        yield from (f"{id_}: no job ran it" for id_ in self._missing)
        for job in self._jobs:
            for test in job.tests:
                if test.status in (suite.INTERRUPTED, suite.NOT_RUN):
                    yield f"{test.id}: the job in {job.folder} did not finish it"
        if self._deselected:
            bases = dict.fromkeys(self.suite.repeats.get(id_, id_) for id_ in self._deselected)
            yield f"deselected in every job: {', '.join(map(_name_of, bases))}"
        yield from self._describe_uneven_runs()
        for job in self._jobs:
            if job.suite.collected is None:
                yield (
                    f"the tests that {job.folder} left out, if any: "
                    f"straybit {job.head.straybit} did not record them"
                )

    def _describe_uneven_runs(self) -> Iterator[str]:
        """A split suite may have run several times. Then a job may be missing, or was retried."""
        parts = [job for job in self._jobs if job.suite.before_split]
        counts = Counter(id_ for job in parts for id_ in dict.fromkeys(job.suite.tests))
        most = max(counts.values(), default=0)
        if fewer := [_name_of(id_) for id_, count in counts.items() if count < most]:
            yield f"other tests ran in {most} jobs, but these in fewer: {', '.join(fewer)}"


def _name_of(id_: str) -> str:
    return id_.partition("::")[2] or id_


def _order_tests(jobs: Sequence[Job]) -> list[str]:
    """Return every known id once, in the order of the whole suite."""
    suites = [job.suite for job in jobs]
    # Jobs that were given different files know only their own. pytest sorts files by name.
    splits = sorted(one.before_split for one in suites)
    selections = sorted(one.tests for one in suites)
    collections = sorted(one.collected or one.tests for one in suites)
    if selections[0] == selections[-1]:  # plugins may have changed the order of the collection
        return list(dict.fromkeys(chain(*splits, *selections, *collections)))
    return list(dict.fromkeys(chain(*splits, *collections, *selections)))


def _require_same_target(jobs: Sequence[Job]) -> None:
    for job in jobs:
        for other in jobs:
            checksums = {job.suite.target_crc, other.suite.target_crc}
            is_same = job.head.target == other.head.target
            if None not in checksums:
                is_same = len(checksums) == 1
            if is_same:
                continue
            targets = f"{job.head.target} and {other.head.target}"
            if job.head.target == other.head.target:
                targets = f"two versions of {job.head.target}, or of a compose file that it uses"
            raise ValueError(
                f"{job.folder} and {other.folder} have tested different targets: {targets}. "
                "Merge the folders of each target separately."
            )


def _require_same_conditions(jobs: Sequence[Job]) -> None:
    """A rate means nothing if its runs had different defences or backends."""
    first_seen: dict[str, tuple[Job, str]] = {}
    for job in jobs:
        for test in job.tests:
            if not (conditions := ", ".join(filter(None, (test.defended, test.backend)))):
                continue
            id_ = test.repeat_of or test.id
            other, expected = first_seen.setdefault(id_, (job, conditions))
            if conditions != expected and other is not job:
                raise ValueError(
                    f"{id_} ran with {expected} in {other.folder}, but with {conditions} in "
                    f"{job.folder}. Compare the two with `straybit diff` instead."
                )
