"""The lines of JSON between straybit and the program that replays a visit in the visitor."""

from __future__ import annotations

from typing import Literal

import msgspec

from straybit_faults.visit.records import Section, Visit

Action = Literal["log_in", "write", "write_logged_out", "read", "open_pages"]


class Stop(msgspec.Struct, frozen=True):
    """The request at which a visit has stopped. `index` counts from 0 within its section.

    `reason` continues a sentence about that request, such as `got 500, and not 200`.
    `excerpt` is the beginning of the reply without its markup. Both may have secrets.
    """

    section: Section
    index: int
    kind: Literal["reply", "connection", "timeout"]
    reason: str
    status: int = 0
    excerpt: str = ""

    @property
    def is_unreached(self) -> bool:
        """Whether the application gave no reply, or a proxy gave one in its place."""
        return self.kind != "reply" or self.status in (502, 503, 504)


class VisitError(Exception):
    """A request has failed, or its reply was not as expected."""

    def __init__(self, stop: Stop) -> None:
        super().__init__(f"request {stop.index + 1} of `{stop.section}` {stop.reason}")
        self.stop = stop


class Setup(msgspec.Struct, frozen=True):
    """The first line, with the arguments of a `Replayer`."""

    visit: Visit
    variables: dict[str, str]
    via: str


class Call(msgspec.Struct, frozen=True):
    """A call of a method of that `Replayer`. Calls may overlap."""

    number: int
    action: Action
    id: str = ""
    written: dict[str, str] = {}


class Result(msgspec.Struct, frozen=True, omit_defaults=True):
    """What the call of that number has returned. `failure` is an error of the program itself."""

    number: int
    text: str = ""
    written: dict[str, str] = {}
    displaced: list[int] = []
    stop: Stop | None = None
    failure: str = ""
