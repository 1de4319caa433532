"""The requests that straybit sends to the view of a copy. Each is one line of JSON."""

from __future__ import annotations

from typing import Any

import msgspec

SOCKETS = "/sockets"
"""The folder in which the view listens."""

Json = dict[str, Any]
"""An object in the form of the Engine API."""


class Refusal(msgspec.Struct, frozen=True):
    """The first request of a service that the view did not answer, such as `POST /build`."""

    service: str
    request: str


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class OpenView(_Request, frozen=True, kw_only=True):
    """Listen from now on. `sockets` has the name of each service's socket."""

    sockets: dict[str, str]
    version: Json
    info: Json
    networks: list[Json]


class ShowChange(_Request, frozen=True):
    """Show a container as it is after an event, and then send that event. None means removed."""

    event: Json
    container: Json | None


class ListRefusals(_Request, frozen=True):
    """Return a `Refusal` for each service that has had one."""


ViewRequest = OpenView | ShowChange | ListRefusals
