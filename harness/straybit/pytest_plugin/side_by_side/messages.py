"""What a worker and the controller send each other."""

from __future__ import annotations

import msgspec

from straybit.targets.compose.copying.footprint import Footprint
from straybit.targets.compose.copying.handover import Handover
from straybit.waiting import Wait


class _Message(msgspec.Struct, frozen=True, tag=True):
    pass


# -- from a worker ---------------------------------------------------------------------------------


class Collected(_Message, frozen=True):
    """A worker has collected the tests. `long` has the numbers of those that take long."""

    long: list[int]


class UsageErrors(_Message, frozen=True):
    """A worker has collected no tests, for these `reasons`, such as a misspelt name."""

    reasons: list[str]


class Claim(_Message, frozen=True):
    """A worker asks for its next test."""


class TestEnded(_Message, frozen=True):
    """All reports of the worker's test have been sent."""

    stops_run: bool
    """Whether no other test may begin, as with `-x`. The reports may arrive later than this."""


class AwaitOthers(_Message, frozen=True):
    """A worker asks to go on once no other test runs."""


class FindSeed(_Message, frozen=True):
    """A worker asks for the seed that another one has shared."""


class ShareSeed(_Message, frozen=True):
    """A worker shares the seed of a copy that works.

    The reply means that the controller has taken on the removal of that seed.
    """

    handover: Handover
    footprint: Footprint


class Line(_Message, frozen=True):
    """A line to print. Of an announcement, one worker's is enough."""

    text: str
    is_announcement: bool = False


class Waiting(_Message, frozen=True):
    """The status of a worker's test; see `Status`."""

    test: str
    activity: str
    wait: Wait
    waited_s: float


class Idle(_Message, frozen=True):
    """The worker has no status any more."""


class Finished(_Message, frozen=True):
    """The worker has removed its copies."""


# -- from the controller ---------------------------------------------------------------------------


class Reply(_Message, frozen=True):
    """The controller's answer to a worker, with the test or the seed that it asked for."""

    test: int | None = None
    handover: Handover | None = None


class Stop(_Message, frozen=True):
    """The controller tells a worker to stop, because the run was interrupted."""


Shown = Line | Waiting | Idle
FromWorker = (
    Collected
    | UsageErrors
    | Claim
    | TestEnded
    | AwaitOthers
    | FindSeed
    | ShareSeed
    | Finished
    | Shown
)

encode = msgspec.msgpack.encode
FROM_WORKER = msgspec.msgpack.Decoder(FromWorker)
FROM_CONTROLLER = msgspec.msgpack.Decoder(Reply | Stop)
