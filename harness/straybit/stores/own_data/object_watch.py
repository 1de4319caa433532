"""Read the objects of a store before its backup, and again after the restore."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import closing
from functools import partial

from straybit.backends.clock import LIVE
from straybit.chaos.history.own_data import ObjectCheck
from straybit.chaos.workload.connections.pool import Connect
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.own_data.objects import (
    Inventory,
    ObjectReader,
    find_common,
    find_lost,
    find_used_roles,
)

TIMEOUT_S = 20.0


class ObjectWatch:
    """Reads them at once. `is_named` tells whether a service's settings name a role."""

    def __init__(
        self,
        nodes: Sequence[str],
        connect: Connect,
        *,
        is_exempt: Callable[[str], bool],
        is_named: Callable[[str], bool],
    ) -> None:
        self._nodes = nodes
        self._connect = connect
        self._is_exempt = is_exempt
        self._is_named = is_named
        self._error = ""
        self._before = self._read()

    def _read(self) -> list[Inventory]:
        def ask(node: str) -> Inventory | None:
            try:
                with closing(self._connect(node, TIMEOUT_S)) as connection:
                    return ObjectReader.of(connection).list_objects()
            except OSError as error:
                self._error = describe_error(error)
            except Exception as error:  # a fork may answer in another form, which this may quote
                self._error = f"an unexpected reply ({type(error).__name__})"
            return None

        return list(filter(None, LIVE.together([partial(ask, node) for node in self._nodes])))

    def keep_resting(self) -> None:
        """Read them again, and forget those that have been dropped."""
        if self._before:
            self._before += self._read()

    def compare(self, gone: Collection[str]) -> ObjectCheck:
        """Leave out those of the datasets that are `gone`."""
        if not (self._before and (restored := self._read())):
            return ObjectCheck(unread={"roles, indexes and the like": self._error})
        before = find_common(self._before)
        unread = before.unread | find_common(restored).unread
        owed = {
            one: position
            for one, position in before.objects.items()
            if one.kind not in unread and one.dataset not in gone
            if not (self._is_exempt(one.name) or self._is_exempt(one.dataset))
        }
        return ObjectCheck(
            compared=len(owed),
            lost=tuple(find_lost(owed, restored, find_used_roles(before, self._is_named))),
            unread={f"any {kind}": reason for kind, reason in unread.items()},
        )
