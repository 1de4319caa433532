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
    """A message in which an xdist worker tells the main process that it has collected the tests.

    `long` has the indexes of the slow tests, which should start early.
    """

    long: list[int]


class UsageErrors(_Message, frozen=True):
    """An xdist worker's message on why it collected no tests, such as a misspelt name."""

    reasons: list[str]


class Claim(_Message, frozen=True):
    """An xdist worker's request to the main process for the next test to run."""


class TestEnded(_Message, frozen=True):
    """An xdist worker's message that its test has ended, and all reports of it were sent."""

    stops_run: bool
    """Whether no other test may begin, as with `-x`. The reports may arrive later than this."""


class AwaitOthers(_Message, frozen=True):
    """An xdist worker's request to be told when no other test runs, so its own can run alone."""


class FindSeed(_Message, frozen=True):
    """An xdist worker's request for the snapshot of the application that another has shared.

    Copies are made from that snapshot, which is called the seed.
    """


class ShareSeed(_Message, frozen=True):
    """A message in which an xdist worker offers its snapshot of the application to the others.

    The worker has made a copy from those files, and that copy works. The code calls such a snapshot
    the seed. The main process's reply means that it will delete the snapshot at the end of the run.
    """

    handover: Handover
    footprint: Footprint


class Line(_Message, frozen=True):
    """A line of output that an xdist worker asks the main process to print.

    If several workers send the same announcement, it is printed for only one of them.
    """

    text: str
    is_announcement: bool = False


class Waiting(_Message, frozen=True):
    """A message in which an xdist worker tells the main process what its test is waiting for."""

    test: str
    activity: str
    wait: Wait
    waited_s: float


class Idle(_Message, frozen=True):
    """An xdist worker's message that its status line can be removed from the terminal."""


class Finished(_Message, frozen=True):
    """An xdist worker's last message, which says that it has removed its copies."""


# -- from the controller ---------------------------------------------------------------------------


class Reply(_Message, frozen=True):
    """The reply of xdist's main process to a worker's request.

    Depending on the request, it has the worker's next test, or the snapshot of the application from
    which copies are made.
    """

    test: int | None = None
    handover: Handover | None = None


class Stop(_Message, frozen=True):
    """A message from xdist's main process that tells a worker to stop an interrupted run."""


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
