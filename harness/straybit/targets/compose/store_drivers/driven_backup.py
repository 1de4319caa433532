"""What a store's driver adds to the test of a backup."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager

from straybit.chaos.workload.connections.connection import Connection
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.capabilities import BackupStressor
from straybit.stores.driver import has_answered
from straybit.targets.compose.store_drivers.driven_store import DrivenStore

_NO_WAY = "straybit has no way to make this store checkpoint or compact"


class DrivenBackup:
    """Keeps stores busy with checkpoints or compactions while the user's backup command runs.

    If the stores `are_optional`, it is no error if no store's driver supports that.
    """

    def __init__(self, stores: Sequence[DrivenStore], *, are_optional: bool) -> None:
        self._stores = stores
        self._are_optional = are_optional

    @property
    def logins(self) -> dict[str, dict[str, str]]:
        """The environment variables with each store node's login, such as STRAYBIT_PASSWORD."""
        return {
            container: {
                f"STRAYBIT_{name.upper()}": getattr(node.settings, name)
                for name in node.settings.login_names
            }
            for store in self._stores
            for container, node in zip(store.containers, store.nodes, strict=True)
        }

    @contextmanager
    def during_drill(self) -> Iterator[None]:
        """Set the stores up for the test of a backup, during a `with` block.

        The workload then writes to two tables instead of one, and the user's own data is checked
        for changes even if the description turns that off.
        """
        with ExitStack() as stack:
            for store in self._stores:
                stack.enter_context(store.backed_up())
            yield

    def prepare(self) -> str:
        """Prepare the stores so that backing them up takes a while, as it would with much data.

        Return why that failed, or an empty string.
        """
        return self._tell_each(lambda driver: BackupStressor.of(driver).prepare_backup())

    def churn(self) -> str:
        """Make the stores checkpoint or compact their files once. Return an error, or ""."""
        return self._tell_each(lambda driver: BackupStressor.of(driver).churn())

    def describe_archive(self) -> str:
        """Return what a store's leader says is wrong with the archiving of its write-ahead log."""
        problems = []

        def ask(driver: Connection) -> None:
            problems.append(BackupStressor.of(driver).describe_archive())

        self._tell_each(ask)
        return next(filter(None, problems), "")

    def _tell_each(self, request: Callable[[Connection], None]) -> str:
        able = [store for store in self._stores if store.has_capability(BackupStressor)]
        if not (able or self._are_optional):
            return _NO_WAY
        errors = [pair for store in able for pair in store.errors_of(request).items()]
        return next((f"{node}: {describe_error(error)}" for node, error in errors), "")

    def answer(self) -> bool:
        """Return whether each node of the stores answers a read, if only with an error."""
        errors = [error for store in self._stores for error in store.try_login().values()]
        return bool(self._stores) and all(map(has_answered, errors))
