"""Make sure that the move to private disks loses no data unnoticed.

A trial's own workload begins after that restart, and so would not miss anything.
A store may lose what it keeps only in memory. The evidence for that is that new writes change
none of its files.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress

from straybit.backends.clock import LIVE
from straybit.chaos.errors import EarlyLossError, InvalidTrial
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial.workloads import SEED_TIMEOUT_S
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.seeding import seed
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.values import digits_of
from straybit.targets.announce import announce

ANY_NAME = "^/"
"""A pattern that matches the path of every file."""

_RESTART = "when straybit restarted the nodes as `docker stop` does, to move them to private disks"


class RestartCheck:
    """Writes to the `stores` before a restart, and reads them after it.

    `sync` syncs all private disks.
    `has_changed` returns whether a pattern matches a file that some nodes have changed since.
    """

    def __init__(
        self,
        stores: Sequence[Store],
        *,
        sync: Callable[[], None],
        has_changed: Callable[[Collection[str], str], bool],
    ) -> None:
        self._stores = stores
        self._sync = sync
        self._has_changed = has_changed

    @contextmanager
    def around_restart(self) -> Iterator[None]:
        """Raise EarlyLossError if the block loses data; InvalidTrial if that may be by design."""
        witnesses = []
        for store in self._stores:
            if not store.path.is_usable:
                continue
            witness = WriteOnce(store, LIVE)
            with suppress(NotReadyError):  # the trial reports that
                seed(witness.keys, SEED_TIMEOUT_S)
                witnesses.append(witness)
        yield
        for witness in witnesses:
            if await_no_problems(witness.find_new_harm, LIVE, SEED_TIMEOUT_S):
                self._judge(witness)

    def _judge(self, witness: WriteOnce) -> None:
        """A node that cannot be read may only have a new role, so that alone is no harm."""
        store = witness.store
        holdings = witness.keys.read_everywhere(TrialStage.INTERLUDE)
        if not (loss := next(witness.describe_new_losses(holdings), "")):
            return
        lost = f"{store.name} lost data {_RESTART}: {loss}"

        self._sync()
        keys = UniqueKeys(store, store.path, LIVE)
        try:
            seed(keys, SEED_TIMEOUT_S)
        except NotReadyError:
            raise EarlyLossError(lost) from None
        if self._has_changed(store.nodes, digits_of(keys.run)):
            raise EarlyLossError(f"{lost}\nIt writes its data to a volume, so that is no cache.")
        if self._has_changed(store.nodes, ANY_NAME):
            raise InvalidTrial(
                f"{lost}\nIt changes its files, but the data was not found in them, so straybit "
                'cannot tell whether that is by design. Test a clean stop with Restart("GROUP").'
            )
        announce(f"{lost}. New writes change none of its files, so it keeps them only in memory.")
