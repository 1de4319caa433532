"""Relays one request to a coordinator without changing its bytes.

Another coordinator is tried only if there was no reply.
The balancer gives each request a stamp, which is the same for every try:
a write is one version, even if several coordinators carry it out.
If a coordinator answers that it needs a newer stamp, the balancer makes one,
unless an earlier try may still take effect (see `storage.coordinator`).
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence

import msgspec

from straybit_nodes import machine
from straybit_nodes.http1 import HttpError, HttpReply, NoReply, Request, talk
from straybit_nodes.storage.errors import INTEGRITY_CODES, S3Error
from straybit_nodes.storage.gathering import RATE
from straybit_nodes.storage.record import STAMP_HEADER, Stamps, seal_stamp, unseal_stamp
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.storage.request import COPY_SOURCE, MAX_BODY
from straybit_nodes.topology import ServiceKind

TRIES = 0.95
"""Share of the client's deadline for all tries of a request, without its data,
until the head of a reply arrives.
"""
TRY = 0.5
"""Share of the client's deadline for one try.

It leaves time for a second one if a coordinator hangs.
"""
_EXTRA_S = 8.0
"""Additional time for a copy, a completion or a deletion of many keys,
since the balancer cannot know their cost.
"""
_SPAN = re.compile("bytes=([0-9]{1,19})-([0-9]{1,19})").fullmatch
_STAMPS = 3
"""Maximum number of stamps for one write."""

RETRY_SHARE = 0.2
"""Retries allowed per request; a higher value makes outages worse, a lower one gives up sooner."""
RESERVE_PER_S = 32.0
"""Retries allowed per second regardless of requests, so that a quiet cluster can always retry."""


class Account(msgspec.Struct):
    """The facts about one request.

    `checksum` is the header that covers its body, and `code` is the S3 error in the answer.
    """

    status: int = 0
    coordinator: str = ""
    tries: int = 0
    checksum: str = ""
    code: str = ""

    @property
    def rejected(self) -> bool:
        """Return whether the request was refused because of its digest."""
        return bool(self.checksum) and self.status == 400 and self.code in INTEGRITY_CODES


class _Unreached(OSError):
    """Raised if a try ends before the request was sent, so that it cannot take effect."""


def allowance_s(request: Request) -> float:
    """Return how much later all deadlines of a request are because of its data, in seconds."""
    if request.method == "POST" or _copies(request):
        return _EXTRA_S
    for name, value in request.headers:
        if name.lower() == "range" and (span := _SPAN(value)):
            return min(max(int(span[2]) - int(span[1]), 0), MAX_BODY) / RATE
    return len(request.body) / RATE


class RetryBudget:
    """The remaining retries, at most one second's reserve plus the share of 100 requests.

    `clock` is in seconds.
    Without a limit, each request to a failing cluster is sent three times,
    just when the cluster can least handle it.
    The design follows Finagle: a share for busy times, a reserve for quiet ones.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._most = RESERVE_PER_S + 100 * RETRY_SHARE
        self._left = self._most
        self._at = clock()

    def earn(self) -> None:
        """Count a request, which adds its share of a retry."""
        self._refill(RETRY_SHARE)

    def take(self) -> bool:
        """Use one retry; return False if none is left."""
        self._refill(0.0)
        if self._left < 1.0:
            return False
        self._left -= 1.0
        return True

    def _refill(self, earned: float) -> None:
        now = self._clock()
        self._left = min(self._most, self._left + earned + RESERVE_PER_S * (now - self._at))
        self._at = now


class Relay:
    """Tries coordinators of `region` in order. `deadline_s` is the client's deadline."""

    def __init__(self, region: StorageRegion, *, deadline_s: float) -> None:
        self._tries_s = TRIES * deadline_s
        self._try_s = TRY * deadline_s
        self._region = region
        self._retries = RetryBudget(machine.monotonic)
        self._stamps = Stamps(f"lb-{machine.token_hex(4)}", machine.time_ns)

    async def send(
        self,
        request: Request,
        candidates: Sequence[str],
        account: Account,
        hold: Callable[[int], None],
    ) -> HttpReply:
        """Relay the request to the first of the storage nodes `candidates` that replies.

        `account` records the coordinator that replied and the number of tries.
        `hold` is called with the size of the reply before it is read.
        Raises S3Error ServiceUnavailable if none replies within the deadline,
        BadGateway for an invalid reply.
        """
        allowance = allowance_s(request)
        deadline = machine.monotonic() + self._tries_s + allowance
        left = list(candidates)
        certain = True  # whether no earlier try can still take effect
        stamp = self._stamps.make()
        self._retries.earn()
        while left and (not account.tries or self._retries.take()):
            time_left = min(self._try_s + allowance, deadline - machine.monotonic())
            if time_left <= 0:
                break
            account.tries += 1
            node = left[0]
            try:
                reply = await self._try(_add_stamp(request, stamp), node, time_left, hold)
            except _Unreached:
                left.pop(0)
                continue
            except (NoReply, OSError):
                left = left[1:] if not _copies(request) else []
                certain = False
                continue
            except HttpError as error:
                raise S3Error(
                    "BadGateway", f"The reply of {node} cannot be passed on: {error}."
                ) from error
            newest = unseal_stamp(reply.header(STAMP_HEADER))
            if not newest or not certain or account.tries >= _STAMPS:
                account.coordinator = node
                return reply
            stamp = self._stamps.make(newest)
        raise S3Error("ServiceUnavailable", "No storage node answered; please try again.")

    async def _try(
        self, request: Request, node: str, left: float, hold: Callable[[int], None]
    ) -> HttpReply:
        loop = asyncio.get_running_loop()
        talking = sent = replied = False
        limit = asyncio.timeout(left)

        def on_head(status: int, length: int) -> None:
            nonlocal replied
            if status >= 200:
                replied = True
                hold(length)
            begins = loop.time() + self._tries_s
            if status < 200:  # data that was announced earlier is still being written
                begins = max(begins, limit.when() or begins)
            limit.reschedule(begins + length / RATE)

        try:
            async with limit, self._region.place(node) as address:
                talking = True
                stream = await self._region.dials.connect(address, ServiceKind.STORAGE)
                sent = True
                return await talk(stream, request, 2 * MAX_BODY, on_head)
        except (OSError, HttpError) as error:
            if talking:
                self._region.report_failure(node, str(error) or type(error).__name__)
            if replied and isinstance(error, TimeoutError):
                raise HttpError("its body did not come in time") from error
            if not sent:
                raise _Unreached(str(error)) from error
            raise


def _copies(request: Request) -> bool:
    """Return whether the request copies an object.

    It is then sent only once, since the source may change.
    """
    return any(name.lower() == COPY_SOURCE for name, _ in request.headers)


def _add_stamp(request: Request, stamp: str) -> Request:
    """Return the request with its stamp, which replaces any such header from the client.

    A read creates no version;
    its stamp only tells the coordinator that it may send interim replies.
    """
    headers = [(name, value) for name, value in request.headers if name.lower() != STAMP_HEADER]
    return msgspec.structs.replace(request, headers=(*headers, (STAMP_HEADER, seal_stamp(stamp))))
