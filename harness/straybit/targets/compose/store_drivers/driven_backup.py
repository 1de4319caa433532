"""What a store's driver adds to the test of a backup."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext

from straybit.chaos.workload.connections.connection import Connection
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.capabilities import BackupStressor
from straybit.stores.driver import has_answered
from straybit.targets.compose.store_drivers.driven_store import DrivenStore

_NO_WAY = "straybit has no way to make this store checkpoint or compact"


class DrivenBackup:
    """`store` is None if it has no driver. See `Drill` for the methods."""

    def __init__(self, store: DrivenStore | None) -> None:
        self._store = store

    @contextmanager
    def during_drill(self) -> Iterator[None]:
        """Let the workload use two tables, and compare the user's data, during the block."""
        with self._store.backed_up() if self._store else nullcontext():
            yield

    def prepare(self) -> str:
        """Return why the store will not behave like a large one, or an empty string."""
        return self._tell_each(lambda driver: BackupStressor.of(driver).prepare_backup())

    def churn(self) -> str:
        """Return why the store has not checkpointed or compacted, or an empty string."""
        return self._tell_each(lambda driver: BackupStressor.of(driver).churn())

    def describe_archive(self) -> str:
        """Return what a leader says is wrong with the archive of its log."""
        problems = []

        def ask(driver: Connection) -> None:
            problems.append(BackupStressor.of(driver).describe_archive())

        self._tell_each(ask)
        return next(filter(None, problems), "")

    def _tell_each(self, request: Callable[[Connection], None]) -> str:
        if self._store is None or not self._store.has_capability(BackupStressor):
            return _NO_WAY
        errors = self._store.errors_of(request).items()
        return next((f"{node}: {describe_error(error)}" for node, error in errors), "")

    def answers(self) -> bool:
        """Return whether each node answers, if only with an error."""
        return self._store is not None and all(map(has_answered, self._store.try_login().values()))
