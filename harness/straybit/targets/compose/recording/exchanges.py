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
    """Raised when a user's visit cannot be recorded, or turned into requests to replay."""


@dataclass(frozen=True, kw_only=True, eq=False)
class Exchange:
    """A recorded HTTP request and its reply.

    Names of headers are in lower case, and bodies are not compressed. `host` is as the client has
    written it, and `target` is the path with the query. `began` and `answered` count the events of
    the recording, so they only tell their order.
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
        """The URL path of a recorded HTTP request, without its query."""
        return self.target.partition("?")[0]

    @property
    def may_change_data(self) -> bool:
        """Whether an HTTP request's method may change data: RFC 9110 does not call it safe."""
        return self.method not in _SAFE_METHODS

    @property
    def is_script(self) -> bool:
        """Whether a recorded HTTP reply is JavaScript that the browser has loaded."""
        is_typed = "javascript" in self.reply_header("content-type")
        return is_typed and not self.may_change_data

    @property
    def is_asset(self) -> bool:
        """Whether a recorded HTTP reply is a script, a style sheet, an image or a font."""
        return self.is_script or bool(_ASSET_TYPE.search(self.reply_header("content-type")))

    @cached_property
    def text(self) -> str:
        """The body of a recorded HTTP reply, decoded as text."""
        return self.reply.decode(errors="replace")

    def reply_header(self, name: str) -> str:
        """Return the first value of a header of a recorded HTTP reply, or an empty string."""
        return next((value for key, value in self.reply_headers if key == name), "")

    def precedes(self, other: Exchange) -> bool:
        """Return whether this recorded HTTP request got its reply before another one was sent.

        It is enough that the reply had begun.
        """
        return self.answered < other.began


class Obstacle(Enum):
    """Why the proxy that records a browser's requests has refused one of them."""

    OTHER_ADDRESS = "it is not an address of the application"
    WEBSOCKET = "straybit cannot record a WebSocket"
    TLS = "straybit cannot record HTTPS"
    TOO_LARGE = "the recording has reached its limit of size"


@dataclass(frozen=True)
class Refusal:
    """An HTTP request of the user's browser or script that the recording proxy has refused."""

    host: str
    obstacle: Obstacle

    def describe(self) -> str:
        """Return a message that says which request the recording proxy has refused, and why."""
        return f"Refused a request to {self.host}: {self.obstacle.value}."


@dataclass(frozen=True)
class Recording:
    """The HTTP requests and replies of a user's recorded visit, in order, and the refused ones.

    The application denies access if one of the `required` values is wrong.
    """

    exchanges: Sequence[Exchange]
    refusals: Sequence[Refusal] = ()
    required: frozenset[str] = field(default=frozenset(), repr=False)
