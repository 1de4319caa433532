"""How a request is made to fail with an error of its server."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass

from straybit_faults.about import WholeMessage
from straybit_faults.wire import Parser

MARKER = b"straybit_refused"
"""A name that no server knows, and that its complaint repeats."""


@dataclass(frozen=True)
class StandIn:
    """A `request` that leaves the server as the error would, and the pattern of its `reply`."""

    request: bytes
    reply: re.Pattern[bytes]


@dataclass(frozen=True, kw_only=True)
class ErrorRecipe:
    """An error. The request is not executed, and the caller gets `reply`.

    `kinds` are the kinds of requests that can get it.
    `applies` says whether a real server could answer such a request with it. It must not rely on
    the request's `data`, most of which may not have arrived yet.
    `stand_in` takes the request's kind and the parser of requests, and may raise ValueError.
    Without it, the server gets nothing, and the connection is closed after the reply.
    With it, the connection is only closed if the error `hangs_up`.
    An error that `follows_failover` only comes on connections that are older than the toxic.
    """

    name: str
    kinds: tuple[str, ...]
    applies: Callable[[WholeMessage], bool]
    reply: bytes
    stand_in: Callable[[str, Parser], StandIn] | None = None
    follows_failover: bool = False
    hangs_up: bool = False


def changes_rows(request: WholeMessage) -> bool:
    """Return whether an SQL request begins with a statement that locks and changes rows."""
    return request.identity.partition(" ")[0] in ("INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE")
