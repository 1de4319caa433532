"""The stores of a compose application, and how they get along with `reset` and `state`."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.workloads import SEED_TIMEOUT_S
from straybit.chaos.workload.catalog import rehearsal_for
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.discovery import find_object_store, find_stores
from straybit.targets.announce import announce
from straybit.targets.compose.system.data_commands import command_clients
from straybit.targets.compose.system.host import ComposeHost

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
        self.stores: list[Store] = []
        self.stores_in_use: Callable[[], Sequence[Store]] = tuple
        """Returns the stores that the current test writes to, also with its own clients."""
        self.has_workload: Callable[[], bool] = lambda: False

    @property
    def forbids_reset(self) -> bool:
        """Whether a reset would erase writes that may still be read back."""
        return self._is_erased_by_reset and self.has_workload()

    def learn(self) -> None:
        """Find the stores of x-straybit."""
        self._host.count_s3_servers()
        for store in find_object_store(self._host.s3_endpoints, LIVE):
            if self._can_keep_data(store):
                self.stores.append(store)
            else:
                announce(f"S3 is not checked for lost objects: {NEEDS_RESET}")
        for driven in self._host.driven:
            if objection := driven.why_unsafe():
                raise TargetError(f"{objection}.")
            store = driven.new_store()
            store.adapt(())
            rehearsal_for(store, LIVE).survey()
            self.admit(store)
            self.stores.append(store)
        if clients := command_clients(self._host):
            groups = self._host.node_names.all_groups()
            for store in find_stores(clients, groups, LIVE, rename=self._unused_name):
                if store.path.is_usable:
                    self.admit(store)
                self.stores.append(store)
        for store in self.stores:
            announce(store.path.early_loss)

    def retire_topics(self) -> None:
        """See `Topics.retire`."""
        for store in self.stores:
            store.topics.retire()
            store.adapt(())

    def _unused_name(self, name: str) -> str:
        """Logs tell stores apart by their names, and a group may be called S3."""
        is_taken = any(store.name == name for store in self.stores)
        return f"the commands of {name}" if is_taken else name

    def admit(self, store: Store) -> None:
        """Check a store to which the workload has just written."""
        if not self._is_as_learned():
            raise TargetError(
                f"{store.name}: the workload changes what `state` prints. "
                "Let `state` leave that data out, or print each id on a line of its own."
            )
        if not self._can_keep_data(store):
            raise TargetError(NEEDS_RESET)

    def _can_keep_data(self, store: Store) -> bool:
        """Return whether the reset spares a store, or the traffic can do without the reset."""
        if not self._host.services.description.reset:
            return True
        if not rehearsal_for(store, LIVE).is_erased_by(self._start_over, SEED_TIMEOUT_S):
            return True
        is_repeatable = self._run_traffic() and self._is_as_learned()
        self._start_over()
        self._is_erased_by_reset |= is_repeatable
        return is_repeatable

    def _start_over(self) -> None:
        self._host.services.reset()
        self._run_traffic()
