"""Find what a store does now, and would no longer do after its next start.

A copy has just started on the original's files. So it lacks what somebody has only set at run time,
such as a user of Redis, or the promotion of a replica.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any, NamedTuple

from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import Driver, FollowerError, LoginError
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.original_store import works_in_original

_ADDRESS = re.compile(r"\d+(\.\d+){3}")
"""A pattern for an IP address in an error.

A server may reject a client for its address, and the copy has other ones.
"""
_REMEDY = (
    "Don't restart it yet. Put what was changed at run time into its command or its settings, "
    "so that a start has it, too."
)


class _Question(NamedTuple):
    ask: Callable[[Driver[Any, Any]], object]
    refusal: type[OSError]
    predicate: str


_LOGIN = _Question(lambda driver: driver.require_login(), LoginError, "rejects the login")
_ROLE = _Question(lambda driver: driver.require_leader(), FollowerError, "takes no writes")


def describe_regression(store: DrivenStore, services: ComposeServices) -> str:
    """Describe how a store's copy rejects a login or writes, although the original accepts them.

    Such a setting was only made at run time, so the original would lose it at its next start.
    Return "" if there is no such difference.
    """
    # A cluster may lack a leader for many other reasons.
    for ask, refusal, predicate in [_LOGIN, _ROLE] if len(store.nodes) == 1 else [_LOGIN]:
        error = store.errors_of(ask).get(store.nodes[0].name)
        if not isinstance(error, refusal) or _ADDRESS.search(str(error)):
            continue
        if works_in_original(ask, store.nodes, services):
            return (
                f"After a start, {store.name} {predicate} ({describe_error(error)}), "
                f"although it works in your own application now. {_REMEDY}"
            )
    return ""
