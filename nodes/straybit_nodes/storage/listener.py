"""The S3 listener of storage nodes and balancers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import msgspec
from aiohttp import web

from straybit_nodes import machine
from straybit_nodes.logs import NodeLog
from straybit_nodes.storage.answers import error_xml
from straybit_nodes.storage.errors import Outdated, S3Error
from straybit_nodes.storage.record import STAMP_HEADER, seal_stamp
from straybit_nodes.web import LINGER_S, HttpListener, send

Answer = Callable[[web.BaseRequest, Callable[[int], None]], Awaitable[web.Response]]


class Limits(msgspec.Struct, frozen=True):
    """The limits of one listener. Clients beyond `inflight` or `memory` are answered SlowDown."""

    inflight: int = 256
    """Maximum number of concurrent requests."""
    memory: int = 256 * 1024 * 1024
    """Maximum number of bytes of bodies in memory."""
    end_s: float = 2.0
    """How long to wait for requests when stopping:
    longer than any deadline, but not as long as a stalled client.
    """
    linger_s: float = LINGER_S
    """How long to read and drop the rest of a refused body,
    so that its sender can still receive the answer.
    """


class S3Listener(HttpListener):
    """Answers each request with the result of `answer`.

    `answer` should turn its errors into a `refusal`.
    `answer` gets the request and a function,
    which it must call with the size of data before holding it in memory.
    The function raises S3Error SlowDown if there is not enough memory left.
    """

    def __init__(self, answer: Answer, log: NodeLog, limits: Limits) -> None:
        super().__init__(
            self._handle,
            lambda why: log.write("parse-error", target="", why=why),
            linger_s=limits.linger_s,
        )
        self._limits = limits
        self._free = limits.memory
        self._answer = answer
        self._log = log
        self.inflight = 0
        """Requests in progress."""
        self._idle = asyncio.Event()
        self._idle.set()

    def admit(self) -> None:
        """Raise S3Error SlowDown if there are too many requests in progress."""
        if self.inflight > self._limits.inflight:
            raise S3Error("SlowDown", "Please reduce your request rate.")

    def refusal(self, request: web.BaseRequest, error: Exception) -> web.Response:
        """Return the answer to a failed request; unexpected errors are also logged."""
        if not isinstance(error, S3Error):
            self._log.write(
                "error", method=request.method, target=request.raw_path, why=repr(error)
            )
            error = S3Error("InternalError", "We encountered an internal error. Please try again.")
        headers = {"Content-Type": "application/xml", **own_headers()}
        if isinstance(error, Outdated):
            headers[STAMP_HEADER] = seal_stamp(error.newest)
        body = (
            b""
            if request.method == "HEAD"
            else error_xml(error, request.raw_path, headers["x-amz-request-id"])
        )
        return web.Response(status=error.status, body=body, headers=headers)

    async def wait_idle(self, *others: Callable[[], Awaitable[None]]) -> None:
        """Wait until no request is in progress and for `others`, up to a time limit."""
        try:
            async with asyncio.timeout(self._limits.end_s):
                for idle in (self._idle.wait, *others):
                    await idle()
        except TimeoutError:
            why = (
                f"{self.inflight} requests were still under way {self._limits.end_s} s "
                "after the stop"
            )
            self._log.write("error", why=why)

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        held = 0

        def hold(size: int) -> None:
            nonlocal held
            if size > self._free:
                raise S3Error("SlowDown", "Please reduce your request rate.")
            self._free -= size
            held += size

        self.inflight += 1
        self._idle.clear()
        try:
            response = await self._answer(request, hold)
            if not request.content.is_eof():
                # the body was not read, so the next bytes on this connection are not a request
                response.force_close()
            return await send(request, response)
        finally:
            self._free += held
            self.inflight -= 1
            if not self.inflight:
                self._idle.set()


def own_headers() -> dict[str, str]:
    """Return the headers of answers that this node creates itself."""
    return {"x-amz-request-id": machine.token_hex(8), "Server": "straybit"}
