"""The stores of a compose application, and whether they work beside `reset` and `state`."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.workloads import SEED_TIMEOUT_S
from straybit.chaos.workload.catalog import rehearsal_for
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.discovery import find_object_store, find_stores
from straybit.chaos.workload.once.application import ApplicationSurvey
from straybit.targets.announce import announce
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.data_commands import command_clients
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.visitor_commands import command_pairs, store_of
from straybit.targets.compose.writes.clients import ApplicationClient
from straybit.targets.compose.writes.proof import (
    PATIENCE_S,
    blame_missing_writes,
    require_plain_refusal,
)

NEEDS_RESET = (
    "`reset` erases the workload's data, and `traffic` cannot be repeated without it. "
    "Let `reset` remove only what `traffic` has stored."
)


class ComposeData:
    """Finds the stores of a compose application, and checks that the workload can use each.

    `run_traffic` runs the user's traffic, and returns whether it passed. `is_as_learned` returns
    whether the application's state is as in the baseline runs. Methods raise TargetError and
    BackendError.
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
        self._deferred: list[Store] = []
        self.stores: list[Store] = []

    @property
    def forbids_reset(self) -> bool:
        """Whether the user's `reset` commands would erase writes that a test may read back."""
        return self._is_erased_by_reset and self._host.test.has_data

    def learn(self) -> None:
        """Find the stores that the description names, and check that the workload runs on each."""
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
        if (clients := command_clients(self._host)) and self._has_workers(clients):
            self._deferred = [clients.part(next(iter(clients.nodes)), clients.nodes)]
            clients.close()
        elif clients:
            groups = self._host.node_names.all_groups()
            for store in find_stores(clients, groups, LIVE, rename=self._unused_name):
                if store.path.is_usable:
                    self.admit(store)
                self.stores.append(store)
        for store in self.stores:
            announce(store.path.early_loss)

    def _has_workers(self, clients: Store) -> bool:
        """Return whether the service behind the user's `write` command stores data asynchronously.

        That is so if its background workers need time before the data can be read from a store.
        """
        services = self._host.services
        stores = set(filter(services.known_store, services.names))
        (node, *others), path = clients.nodes, clients.path
        if others or not path.is_usable or not stores or container_of(node) in stores:
            return False
        with suppress(TargetError):  # the usual survey reports that
            return ApplicationSurvey(clients, LIVE).has_slow_workers(SEED_TIMEOUT_S)
        return False

    def learn_application(self) -> None:
        """Set up the clients that write and read through the application, once all of it works."""
        for store in self._deferred:
            self._add_application(store)
        services = self._host.services
        clients = {**command_pairs(services, services.description), **self._host.visits}
        for node, client in clients.items():
            try:
                self._add_client(node, client)
            except TargetError as error:
                raise TargetError("\n".join([str(error), *client.quote_outputs()])) from None
        self._host.learn_visited_links()

    def _add_client(self, node: str, client: ApplicationClient) -> None:
        store, pair = store_of(node, client, self._host.services.description.keeps_data_s)
        require_plain_refusal(client, PATIENCE_S)
        try:
            self._add_application(store)
        except TargetError:
            blame_missing_writes(client)
            raise
        pair.require_true_reads()

    def _add_application(self, store: Store) -> None:
        self._host.writes.learn(store)
        self.admit(store)
        self.stores.append(store)

    def retire_topics(self) -> None:
        """Give the next test a new topic in each store that is a message broker."""
        for store in self.stores:
            store.topics.retire()
            store.adapt(())

    def _unused_name(self, name: str) -> str:
        """Return a unique store name for the data behind the user's `write` and `read` commands.

        The workload tells stores apart by name, and the preferred name may be taken: the user may
        have called a group of nodes "S3", for example.
        """
        is_taken = any(store.name == name for store in self.stores)
        return f"the commands of {name}" if is_taken else name

    def admit(self, store: Store) -> None:
        """Raise TargetError if the workload and the user's commands would disturb each other.

        They do if the workload's writes to a store change the output of the user's `state` command,
        or if the user's `traffic` needs a `reset` command that erases those writes.
        """
        if not self._is_as_learned():
            raise TargetError(
                f"{store.name}: the workload changes what `state` prints. "
                "Let `state` leave that data out, or print each id on a line of its own."
            )
        if not self._can_keep_data(store):
            raise TargetError(NEEDS_RESET)

    def _can_keep_data(self, store: Store) -> bool:
        """Return whether the workload's data in a store is safe from the user's `reset` command.

        It is if that command does not erase it, or if the user's `traffic` works without a reset.
        """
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
