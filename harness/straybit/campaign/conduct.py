"""Conduct a campaign: play the trials of its plan that have no result yet, and record each try as soon as it ends.

Each session writes a journal. A resumed campaign plays only the trials that no journal has, even after a SIGKILL.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from straybit.campaign.executors import Lanes
from straybit.campaign.figures import Tally
from straybit.campaign.space import Plan
from straybit.campaign.stop import Stop
from straybit.campaign.store import Store, journal_paths
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.journal.head import describe_run


def conduct(
    store: Store,
    folder: Path,
    lanes: Lanes,
    *,
    stop: Stop = Stop(),  # noqa: B008 - frozen
    command: str = "",
    progress: Callable[[Tally], None] = lambda _: None,
) -> Tally:
    """Play the trials of the store's plan that have no result yet, on `lanes`, until all are done or `stop` applies.

    Finished trials are saved even if an exception is raised, and a later call continues after them.
    Raises ExecutorError, OSError, KeyboardInterrupt, and what playing a trial raises (BackendError).
    """
    if store.done() and not journal_paths(folder):  # the trials are only in the database, which `save` replaces
        with _open_journal(store, folder, command) as journal:
            for trial in store.trials():
                journal.write(trial)
    store.save(folder)
    plan = store.plan
    done = store.done()
    pending = [spec for spec in plan.trials() if spec.id not in done]
    tally = Tally(len(plan.flips), store.trials(), time.monotonic)
    tally.stopped = stop.reason(tally.counts, 0.0)
    if pending and not tally.stopped:
        with (
            _open_journal(store, folder, command) as journal,
            closing(lanes.run(store.backend, pending)) as ended,
        ):
            for one in ended:
                for trial in one.attempts:
                    journal.write(trial)
                    store.put(trial)
                tally.add(one)
                progress(tally)
                tally.stopped = stop.reason(tally.counts, tally.elapsed_s)
                if tally.stopped:
                    break
    return tally


@contextmanager
def _open_journal(store: Store, folder: Path, command: str) -> Iterator[Journal]:
    """Start this session's journal with the plan in it. Exceptions of the block are recorded and raised again."""
    with Journal(_next_journal(folder)) as journal:
        journal.write(_head(folder.name, store.plan, store.backend, command))
        journal.write(records.Campaign(backend=store.backend, plan=msgspec.to_builtins(store.plan)))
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


def _next_journal(folder: Path) -> Path:
    number = len(journal_paths(folder)) + 1
    return folder / ("journal.ndjson" if number == 1 else f"journal-{number}.ndjson")


def _head(name: str, plan: Plan, backend: str, command: str) -> records.RunStarted:
    return describe_run(
        f"{'census' if plan.whole else 'sample'} {plan.message.aimed}",
        command=command,
        id=name,
        backend=backend,
        seed=plan.setup.seed,
        defences=plan.setup.defences,
        servers={} if plan.setup.target else {"eu": (plan.setup.nodes, 0)},
        target=plan.setup.target or "reference",
    )
