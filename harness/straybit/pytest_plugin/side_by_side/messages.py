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
    """The numbers of the tests that take long."""

    long: list[int]


class UsageErrors(_Message, frozen=True):
    """Why no test was collected, such as a misspelt name."""

    reasons: list[str]


class Claim(_Message, frozen=True):
    """Asks for the next test."""


class TestEnded(_Message, frozen=True):
    """All reports of the worker's test have been sent."""

    stops_run: bool
    """Whether no other test may begin, as with `-x`. The reports may arrive later than this."""


class AwaitOthers(_Message, frozen=True):
    """Asks to go on once no other test runs."""


class FindSeed(_Message, frozen=True):
    """Asks for the seed that a worker has shared."""


class ShareSeed(_Message, frozen=True):
    """A copy works. The reply means that the controller now removes its seed."""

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
    """The answer to a question, with the member that was asked for, if there is any."""

    test: int | None = None
    handover: Handover | None = None


class Stop(_Message, frozen=True):
    """The run was interrupted."""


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
