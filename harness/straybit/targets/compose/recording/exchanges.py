"""The requests and replies of a recording. They have passwords, so they only stay in memory."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property

from straybit.inputs.errors import UserError

_ASSET_TYPE = re.compile(r"text/css|image/|font|wasm|video/|audio/")
_SAFE_METHODS = frozenset({"GET", "HEAD", "OPTIONS", "PROPFIND", "REPORT", "SEARCH", "QUERY"})


class RecordingError(UserError):
    """Raised when a visit cannot be recorded, or nothing can be learned from it."""


@dataclass(frozen=True, kw_only=True, eq=False)
class Exchange:
    """A request and its reply. Names of headers are in lower case, and bodies are not compressed.

    `host` is as the client has written it, and `target` is the path with the query.
    `began` and `answered` count the events of the recording, so they only tell their order.
    """

    method: str
    host: str
    port: int
    target: str = field(repr=False)
    headers: Mapping[str, str] = field(repr=False)
    body: bytes = field(repr=False)
    status: int
    reply_headers: Sequence[tuple[str, str]] = field(repr=False)
    reply: bytes = field(repr=False)
    began: int
    answered: int

    @property
    def path(self) -> str:
        """The target without its query."""
        return self.target.partition("?")[0]

    @property
    def may_change_data(self) -> bool:
        """Whether the request's method is not safe, in the sense of RFC 9110."""
        return self.method not in _SAFE_METHODS

    @property
    def is_script(self) -> bool:
        """Whether the reply is JavaScript that the browser has loaded."""
        is_typed = "javascript" in self.reply_header("content-type")
        return is_typed and not self.may_change_data

    @property
    def is_asset(self) -> bool:
        """Whether the reply is a script, a style, an image or a font."""
        return self.is_script or bool(_ASSET_TYPE.search(self.reply_header("content-type")))

    @cached_property
    def text(self) -> str:
        """The body of the reply."""
        return self.reply.decode(errors="replace")

    def reply_header(self, name: str) -> str:
        """Return the first value of a header of the reply, or an empty string."""
        return next((value for key, value in self.reply_headers if key == name), "")

    def precedes(self, other: Exchange) -> bool:
        """Return whether this reply had begun when the `other` request was sent."""
        return self.answered < other.began


class Obstacle(Enum):
    """Why the proxy has refused a request."""

    OTHER_ADDRESS = "it is not an address of the application"
    WEBSOCKET = "straybit cannot record a WebSocket"
    TLS = "straybit cannot record HTTPS"
    TOO_LARGE = "the recording has reached its limit of size"


@dataclass(frozen=True)
class Refusal:
    """A request that the user has caused, and that has gone nowhere."""

    host: str
    obstacle: Obstacle

    def describe(self) -> str:
        """Return a sentence on the refused request, and the reason."""
        return f"Refused a request to {self.host}: {self.obstacle.value}."


@dataclass(frozen=True)
class Recording:
    """The `exchanges` of a recorded visit in the order of their requests, and its `refusals`.

    The application denies access if one of the `required` values is wrong.
    """

    exchanges: Sequence[Exchange]
    refusals: Sequence[Refusal] = ()
    required: frozenset[str] = field(default=frozenset(), repr=False)
