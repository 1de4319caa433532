"""The stores of a compose application, and how they get along with `reset` and `state`."""

from __future__ import annotations

from collections.abc import Callable

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.workloads import SEED_TIMEOUT_S
from straybit.chaos.workload.session import StoreSession
from straybit.chaos.workload.stores import DataStore
from straybit.chaos.workload.survey import survey
from straybit.targets.announce import announce
from straybit.targets.compose.evidence.data_commands import command_store, key_store
from straybit.targets.compose.host import ComposeHost

NEEDS_RESET = (
    "`reset` erases the workload's data, and `traffic` cannot be repeated without it. "
    "Let `reset` remove only what `traffic` has stored."
)


class ComposeData:
    """Tries each store without a fault. Methods raise TargetError and BackendError.

    `run_traffic` returns whether the traffic passed, and `is_as_learned` compares the state.
    """

    def __init__(
        self,
        host: ComposeHost,
        *,
        run_traffic: Callable[[], bool],
        is_as_learned: Callable[[], bool],
    ) -> None:
        self._host = host
        self._run_traffic = run_traffic
        self._is_as_learned = is_as_learned
        self._is_erased_by_reset = False
        self.stores: list[DataStore] = []
        self.has_workload: Callable[[], bool] = lambda: False

    @property
    def forbids_reset(self) -> bool:
        """Whether a reset would erase writes that may still be read back."""
        return self._is_erased_by_reset and self.has_workload()

    def learn(self) -> None:
        """Find the stores of x-straybit."""
        self._host.count_s3_servers()
        for store in self._host.s3_endpoints.stores(LIVE):
            if self._can_keep_data(store):
                self.stores.append(store)
            else:
                announce(f"S3 is not checked for lost objects: {NEEDS_RESET}")
        for store in filter(None, [command_store(self._host), key_store(self._host)]):
            # Reading each key takes long, so that is left to the first trial that needs it.
            if not store.is_only_mixed and (problem := survey(store, LIVE)):
                raise TargetError(problem)
            self.admit(store)
            self.stores.append(store)

    def admit(self, store: DataStore) -> None:
        """Check a store to which the workload has just written."""
        if not self._is_as_learned():
            raise TargetError(
                f"{store.name}: the workload changes what `state` prints. "
                "Let `state` leave that data out, or print each id on a line of its own."
            )
        if not self._can_keep_data(store):
            raise TargetError(NEEDS_RESET)

    def _can_keep_data(self, store: DataStore) -> bool:
        """Return whether the reset spares a store, or the traffic can do without the reset."""
        services = self._host.services
        if not services.hints.reset:
            return True
        session = StoreSession(store, LIVE)
        session.seed(SEED_TIMEOUT_S)
        services.reset()
        self._run_traffic()
        if session.has_kept_data():
            return True
        is_repeatable = self._run_traffic() and self._is_as_learned()
        services.reset()
        self._run_traffic()
        self._is_erased_by_reset |= is_repeatable
        return is_repeatable
