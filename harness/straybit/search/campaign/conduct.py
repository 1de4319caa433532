"""Conduct a campaign: run the trials that have no result yet, and record each one at once.

Two baseline runs come first, to show that the system is steady without a fault.
A session is one invocation of the campaign. Each session writes its own journal.
A resumed campaign skips the trials that are already in a journal, even after a SIGKILL.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.journal import records
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.search.campaign.executors import Lanes
from straybit.search.campaign.map import Map
from straybit.search.campaign.space import Plan
from straybit.search.campaign.spec import DamagedSystemError, TrialSpec
from straybit.search.campaign.stop import Stop
from straybit.search.campaign.store import Store, baseline_record, journal_paths
from straybit.search.campaign.worker import Records


class Tally(msgspec.Struct, frozen=True):
    """The progress of a campaign: `done` of `planned` trials have a result.

    `played` is the number of trials run in this session, and `elapsed_s` is its duration.
    `stopped` is the reason why the session stopped early, or an empty string.
    """

    planned: int
    done: int
    dangerous: int
    played: int
    elapsed_s: float
    stopped: str = ""

    @property
    def per_second(self) -> float:
        """Trials per second in this session."""
        return self.played / self.elapsed_s if self.elapsed_s else 0.0

    def line(self) -> str:
        """Return the progress in one line, with the time left at this session's rate."""
        parts = [f"{self.done} of {self.planned} trials", f"{self.per_second:.1f}/s"]
        if self.played:
            left_s = (self.planned - self.done) * self.elapsed_s / self.played
            parts.append(f"{left_s:.0f} s left")
        parts.append(f"{self.dangerous} dangerous")
        return ", ".join(parts)


def conduct(
    store: Store,
    folder: Path,
    lanes: Lanes,
    *,
    stop: Stop = Stop(),  # noqa: B008 - frozen
    baseline: Map | None = None,
    command: str = "",
    progress: Callable[[Tally], None] = lambda _: None,
) -> Tally:
    """Run the trials that have no result yet, until all are done or `stop` applies.

    The session also stops if a flip has left damage that cannot be removed.
    Finished trials are saved even if an exception is raised, and a later call continues after them.
    `baseline` is the map that the campaign is judged against from now on.
    Raises ExecutorError, BackendError and OSError.
    """
    if store.done and not journal_paths(folder):
        # The trials exist only in the database. Copy them to a journal before `save` replaces it.
        with _open_journal(store, folder, command) as journal:
            for trial in store.trials():
                journal.write(trial)
    store.save(folder)

    pending = store.pending()
    began = time.monotonic()
    tally = _count(store, stop, played=0, elapsed_s=0.0)
    has_work = pending and not tally.stopped
    if not has_work and baseline == store.baseline:
        return tally

    store.baseline = baseline
    with _open_journal(store, folder, command) as journal:

        def record(attempts: Records) -> None:
            nonlocal tally
            for trial in attempts:
                journal.write(trial)
                store.put(trial)
            elapsed_s = time.monotonic() - began
            tally = _count(store, stop, played=tally.played + 1, elapsed_s=elapsed_s)
            progress(tally)

        until_stopped = takewhile(lambda _: not tally.stopped, pending)
        try:
            lanes.run(store.backend, until_stopped, on_result=record)
        except DamagedSystemError as error:
            tally = msgspec.structs.replace(tally, stopped=str(error))
    return tally


def _count(store: Store, stop: Stop, *, played: int, elapsed_s: float) -> Tally:
    return Tally(
        planned=len(store.plan.flips),
        done=store.done,
        dangerous=sum(store.counts[outcome] for outcome in DANGEROUS),
        played=played,
        elapsed_s=elapsed_s,
        stopped=stop.reason(store.counts, elapsed_s),
    )


@contextmanager
def _open_journal(store: Store, folder: Path, command: str) -> Iterator[Journal]:
    """Start this session's journal with the plan. Exceptions are recorded and raised again."""
    session = len(journal_paths(folder)) + 1
    name = JOURNAL if session == 1 else f"journal-{session}.ndjson"
    with Journal(folder / name) as journal:
        journal.write(store.describe_session(folder, command))
        journal.write(records.Campaign(backend=store.backend, plan=msgspec.to_builtins(store.plan)))
        if store.baseline is not None:
            journal.write(baseline_record(store.baseline))
        try:
            yield journal
        except KeyboardInterrupt:
            journal.write(records.Interrupted())
            raise
        except Exception as error:
            description = f"{type(error).__name__}: {error}"
            journal.write(records.Error(what=" ".join(description.split())))
            raise
        finally:
            journal.write(records.RunEnded())
            store.save(folder)


def play_baseline_runs(plan: Plan, lanes: Lanes, backend: str) -> None:
    """Run the plan's first trial twice as a baseline. That trial is always a control.

    Raises BackendError if a run is not MASKED, loses a request, or sends a message that differs
    from the recorded one. In the simulator, the two runs must also be identical.
    """
    specs = [
        TrialSpec(id=f"baseline-{number}", flips=plan.flips[:1], setup=plan.setup)
        for number in (1, 2)
    ]
    first, second = (attempts[-1] for attempts in lanes.run(backend, specs))

    expected_crc = "" if plan.setup.target else plan.message.crc  # a target's messages may vary
    for run in (first, second):
        _check_baseline_run(run, expected_crc)
    if backend == "sim" and first != msgspec.structs.replace(second, id=first.id):
        raise BackendError(
            "two baseline runs with the same seed differ in the simulator; "
            "this is a bug in straybit"
        )


def _check_baseline_run(run: Trial, expected_crc: str) -> None:
    if run.outcome is not Outcome.MASKED:
        raise BackendError(
            "the baseline run is not steady: "
            f'without a fault its outcome was "{run.outcome.words}", {run.why}'
        )
    if run.requests_lost:
        raise BackendError(
            "the baseline run is not steady: "
            f"without a fault it lost {run.requests_lost} request legs"
        )
    crc = run.receipts[0].crc
    if expected_crc and crc and crc != expected_crc:
        raise BackendError(
            f"the baseline run carried another message ({crc}) than was recorded ({expected_crc})"
        )
