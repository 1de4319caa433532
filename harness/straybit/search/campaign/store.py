"""The results of a campaign: read from its journals, and copied to SQLite for other programs."""

from __future__ import annotations

import errno
import sqlite3
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import google_crc32c
import msgspec

from straybit.disk import DiskFull
from straybit.inputs.errors import UserError
from straybit.journal.file import intact_records
from straybit.journal.head import describe_run
from straybit.journal.records import Campaign, Detail, JournalRecord, RunStarted, Trial, TrialKind
from straybit.old_files.campaigns import records_of
from straybit.outcome import Outcome
from straybit.search.campaign.map import Map
from straybit.search.campaign.space import Plan, flipped_bit
from straybit.search.campaign.spec import TrialSpec

DATABASE = "campaign.sqlite"
_TABLE = """
CREATE TABLE trials (
    number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE, kind TEXT NOT NULL, flips TEXT NOT NULL,
    outcome TEXT NOT NULL, record TEXT NOT NULL, crc INTEGER NOT NULL
)
"""


class StoreError(UserError):
    """A folder lacks a campaign, or already contains one. The message says why and what to do."""


class Store:
    """The trials of a plan that have a result, each counted once.

    `counts` has the number of trials with each outcome, excluding controls.
    `baseline` is the map that the latest session was judged against, if any.
    """

    def __init__(self, plan: Plan, backend: str) -> None:
        self.plan = plan
        self.backend = backend
        self.counts: Counter[Outcome] = Counter()
        self.baseline: Map | None = None
        self.first_session: RunStarted | None = None
        self._trials: dict[int, Trial] = {}

    def put(self, trial: Trial) -> None:
        """Store a trial's record, replacing any earlier record of the same trial.

        An INVALID attempt does not replace an earlier result.
        """
        number = int(trial.id.rpartition("-")[2])
        earlier = self._trials.get(number)
        if earlier is not None and trial.outcome is Outcome.INVALID:
            return
        self._trials[number] = trial
        if trial.kind is TrialKind.FAULT:
            self.counts[trial.outcome] += 1
        if earlier is not None and earlier.kind is TrialKind.FAULT:
            self.counts[earlier.outcome] -= 1

    @property
    def done(self) -> int:
        """Number of trials that have a result."""
        return len(self._trials)

    def pending(self) -> list[TrialSpec]:
        """Return the trials of the plan that have no result yet."""
        done = {trial.id for trial in self._trials.values()}
        return [spec for spec in self.plan.trials() if spec.id not in done]

    def pending_fields(self) -> list[str]:
        """Return the names of the fields in which trials have no result yet."""
        bits = (flipped_bit(spec.parsed()[0]) for spec in self.pending())
        return sorted({field for field, _ in bits})

    def describe_session(self, folder: Path, command: str) -> RunStarted:
        """Return the first record of the journal of a session that starts now."""
        setup = self.plan.setup
        kind = "census" if self.plan.whole else "sample"
        return describe_run(
            f"{kind} {self.plan.message.aimed}",
            command=command,
            id=folder.name,
            backend=self.backend,
            seed=setup.seed,
            defences=setup.defences,
            servers={} if setup.target else {"eu": (setup.nodes, 0)},
            target=setup.target or "reference",
        )

    def trials(self) -> tuple[Trial, ...]:
        """Return every trial's record, in the plan's order."""
        return tuple(trial for _, trial in sorted(self._trials.items()))

    def save(self, folder: Path) -> None:
        """Rewrite the database, with one row per trial.

        The database is an export for other programs; straybit reads the journals.
        Raises OSError.
        """
        new = folder / f"{DATABASE}.new"
        new.unlink(missing_ok=True)
        try:
            self._export(new)
            for suffix in ("-wal", "-shm"):  # older versions of straybit leave these files
                (folder / f"{DATABASE}{suffix}").unlink(missing_ok=True)
            new.replace(folder / DATABASE)
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
                raise DiskFull(errno.ENOSPC, str(error), str(folder / DATABASE)) from error
            raise
        finally:
            new.unlink(missing_ok=True)

    def _export(self, path: Path) -> None:
        with closing(sqlite3.connect(path)) as database, database:
            database.execute("PRAGMA journal_mode = OFF")  # after an error, the file is removed
            database.execute(_TABLE)
            rows = (_row(number, trial) for number, trial in sorted(self._trials.items()))
            database.executemany("INSERT INTO trials VALUES (?, ?, ?, ?, ?, ?, ?)", rows)


def _row(number: int, trial: Trial) -> tuple[object, ...]:
    """Return the row of a trial.

    Its last column is the CRC32C of the others, joined by NUL characters.
    """
    record = msgspec.json.encode(trial).decode()
    columns = (number, trial.id, str(trial.kind), " ".join(trial.flips), str(trial.outcome), record)
    return (*columns, google_crc32c.value("\0".join(map(str, columns)).encode()))


def baseline_record(baseline: Map) -> Detail:
    """Return the journal record that stores a session's baseline map."""
    return Detail(of="campaign", data={"baseline": msgspec.to_builtins(baseline)})


def journal_paths(folder: Path) -> tuple[Path, ...]:
    """Return the journals of a campaign's sessions, oldest first."""
    paths = folder.glob("journal*.ndjson")
    return tuple(sorted(paths, key=lambda path: (len(path.name), path.name)))


def read_campaign(folder: Path) -> Store:
    """Return the campaign in `folder`. A damaged or unfinished journal is read up to the damage.

    Raises StoreError if no journal contains the plan.
    """
    store = None
    session = None
    for record in _read_records(folder):
        if isinstance(record, RunStarted):
            session = record
        elif isinstance(record, Campaign):
            if store is None:
                store = Store(msgspec.convert(record.plan, Plan), record.backend)
                store.first_session = session
            store.baseline = None  # each session records its own baseline
        elif store is not None and isinstance(record, Detail):
            store.baseline = msgspec.convert(record.data["baseline"], Map)
        elif store is not None and isinstance(record, Trial):
            store.put(record)
    if store is None:
        raise StoreError(f"{folder} has no journal of a campaign: name a campaign's folder")
    return store


def _read_records(folder: Path) -> Iterator[JournalRecord]:
    journals = journal_paths(folder)
    if not journals:
        yield from records_of(folder / DATABASE)
    for path in journals:
        yield from intact_records(path)
