"""Conduct a campaign: play the trials of its plan that have no result yet,
and record each try as soon as it ends.

Two golden runs come first: they show that the system is steady without a fault.
Each session writes a journal.
A resumed campaign plays only the trials that no journal has, even after a SIGKILL.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.campaign.executors import Lanes
from straybit.campaign.space import Plan
from straybit.campaign.spec import TrialSpec
from straybit.campaign.stop import Stop
from straybit.campaign.store import Store, journal_paths
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.journal.head import describe_run
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome


class Tally(msgspec.Struct, frozen=True):
    """Progress of a campaign: `done` of `planned` trials have a result,
    and `dangerous` flips were found.

    `played` and `elapsed_s` are about this session. `stopped` says why it stopped early, if it did.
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
        """Return the progress in one line,
        with the time that the rest takes at this session's rate.
        """
        left = (
            f", {(self.planned - self.done) * self.elapsed_s / self.played:.0f} s left"
            if self.played
            else ""
        )
        return (
            f"{self.done} of {self.planned} trials, {self.per_second:.1f}/s{left}, "
            f"{self.dangerous} dangerous"
        )


def conduct(
    store: Store,
    folder: Path,
    lanes: Lanes,
    *,
    stop: Stop = Stop(),  # noqa: B008 - frozen
    command: str = "",
    progress: Callable[[Tally], None] = lambda _: None,
) -> Tally:
    """Play the trials of the store's plan that have no result yet, on `lanes`,
    until all are done or `stop` applies.

    Finished trials are saved even if an exception is raised, and a later call continues after them.
    Raises ExecutorError, OSError, KeyboardInterrupt,
    and what playing a trial raises (BackendError).
    """
    if store.done and not journal_paths(
        folder
    ):  # the trials are only in the database, which `save` replaces
        with _open_journal(store, folder, command) as journal:
            for trial in store.trials():
                journal.write(trial)
    store.save(folder)
    pending, began = store.pending(), time.monotonic()
    tally = _count(store, stop, played=0, elapsed_s=0.0)
    if pending and not tally.stopped:
        with (
            _open_journal(store, folder, command) as journal,
            closing(lanes.run(store.backend, pending)) as ended,
        ):
            for played, attempts in enumerate(ended, 1):
                for trial in attempts:
                    journal.write(trial)
                    store.put(trial)
                tally = _count(store, stop, played=played, elapsed_s=time.monotonic() - began)
                progress(tally)
                if tally.stopped:
                    break
    return tally


def _count(store: Store, stop: Stop, *, played: int, elapsed_s: float) -> Tally:
    dangerous = sum(store.counts[outcome] for outcome in DANGEROUS)
    return Tally(
        len(store.plan.flips),
        store.done,
        dangerous,
        played,
        elapsed_s,
        stop.reason(store.counts, elapsed_s),
    )


@contextmanager
def _open_journal(store: Store, folder: Path, command: str) -> Iterator[Journal]:
    """Start this session's journal with the plan in it.

    Exceptions of the block are recorded and raised again.
    """
    plan, number = store.plan, len(journal_paths(folder)) + 1
    head = describe_run(
        f"{'census' if plan.whole else 'sample'} {plan.message.aimed}",
        command=command,
        id=folder.name,
        backend=store.backend,
        seed=plan.setup.seed,
        defences=plan.setup.defences,
        servers={} if plan.setup.target else {"eu": (plan.setup.nodes, 0)},
        target=plan.setup.target or "reference",
    )
    with Journal(
        folder / ("journal.ndjson" if number == 1 else f"journal-{number}.ndjson")
    ) as journal:
        journal.write(head)
        journal.write(records.Campaign(backend=store.backend, plan=msgspec.to_builtins(plan)))
        try:
            yield journal
        except KeyboardInterrupt:
            journal.write(records.Interrupted())
            raise
        except Exception as error:
            journal.write(records.Error(what=" ".join(f"{type(error).__name__}: {error}".split())))
            raise
        finally:
            journal.write(records.RunEnded())
            store.save(folder)


def play_golden_runs(plan: Plan, lanes: Lanes, backend: str) -> None:
    """Play the plan's first trial, which is a control, twice.

    Raises BackendError if the run is not steady: its outcome is not MASKED, it loses a request,
    its message is not the recorded one, or, in the simulator, the two runs differ.
    """
    specs = [
        TrialSpec(id=f"golden-{number}", flips=plan.flips[:1], setup=plan.setup)
        for number in (1, 2)
    ]
    with closing(lanes.run(backend, specs)) as played:
        runs = [attempts[-1] for attempts in played]
    for run in runs:
        _check_golden(
            run, "" if plan.setup.target else plan.message.crc
        )  # a target's messages may vary
    if backend == "sim" and runs[0] != msgspec.structs.replace(runs[1], id=runs[0].id):
        raise BackendError(
            "two golden runs of one seed differ in the simulator: this is a bug in straybit"
        )


def _check_golden(run: Trial, crc: str) -> None:
    if run.outcome is not Outcome.MASKED:
        raise BackendError(
            f"the golden run is not steady: without a fault it ended {run.outcome}, {run.why}"
        )
    if run.requests_lost:
        raise BackendError(
            "the golden run is not steady: "
            f"without a fault it lost {run.requests_lost} request legs"
        )
    carried = run.receipts[0].crc
    if crc and carried and carried != crc:
        raise BackendError(
            f"the golden run carried another message ({carried}) than was recorded ({crc})"
        )
