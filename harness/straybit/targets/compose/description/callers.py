"""Parse `callers` in x-straybit. This module does no I/O."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping

import msgspec

from straybit.targets.compose.description.errors import DescriptionError, dotted, shown
from straybit_faults.names import suggest_alternatives

EXAMPLE = "{worker: {requests: {db: [read, write]}}}"
ANY = "any"
"""Any request that is answered without an error, even a ping."""
SUBSCRIBE = "subscribe"
"""An open connection that waits for messages."""
OTHER = "other"
"""A request whose protocol does not say what it does, such as a script."""
KINDS = ("read", "write", "publish", "fetch", "acknowledge", SUBSCRIBE, OTHER, ANY)

_TARGET = re.compile(r":?(?P<port>[1-9]\d{0,4})(?P<path>/[!-~]*)?")


class CallerSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A service of the application. It works while each store answers its kinds of `requests`.

    Its `healthy` or `healthcheck` may cause these, or a `get` of a port and a path: `8000/health`.
    """

    requests: dict[str, tuple[str, ...]] = {}
    get: str = ""

    @property
    def target(self) -> tuple[int, str] | None:
        """The port and the path of `get`."""
        match = _TARGET.fullmatch(self.get)
        return (
            (int(match["port"]), match["path"] or "/")
            if match and int(match["port"]) < 2**16
            else None
        )


def find_mistakes(
    callers: Mapping[str, CallerSettings], stores: Collection[str]
) -> Iterator[DescriptionError]:
    """Yield an error for each caller that could not be checked."""
    for name, caller in callers.items():
        path = ["callers", name]
        for problem in _find_problems(caller, list(stores)):
            yield DescriptionError(f"{dotted(path)}{problem}", path)


def _find_problems(caller: CallerSettings, stores: list[str]) -> Iterator[str]:
    if caller.get and caller.target is None:
        yield ".get needs a port in its container and a path, as in `get: 8000/health`."
    if not (caller.requests and all(caller.requests.values())):
        yield f" needs the `requests` that reach a store. Write `callers: {EXAMPLE}`."
    for store, kinds in caller.requests.items():
        if store not in stores:
            suggestion = suggest_alternatives(store, stores, "there are") if stores else "add it"
            yield f".requests: `stores` has no {shown(store)!r}; {suggestion}"
        for kind in sorted(set(kinds) - set(KINDS)):
            suggestion = suggest_alternatives(kind, KINDS, "there are")
            yield f".requests has the unknown kind {shown(kind)!r}; {suggestion}"
