"""A node's HTTP listener.

It is aiohttp's low-level server, without routing, body limits or decompression.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable

from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError

from straybit_nodes.listening import Listener

Handler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]

_HEAD_LIMIT = 16 * 1024
"""Maximum size of a request line or header: a key of 1,024 bytes has 3,072 when quoted.

S3 allows 8 KiB of headers.
"""
_CLOSE_AFTER_S = 0.5
LINGER_S = 1.0
"""How long the rest of a refused body is read and dropped,
so that its sender can still receive the answer.
"""
_PIECE = 128 * 1024
"""Number of bytes of a reply that are sent at a time."""
_IDLE_S = 5.0
"""Time limit for reading one piece of a reply;
slower clients are disconnected, since their replies use memory.
"""


class HttpListener(Listener):
    """Serves `handler` on one address.

    For a request that cannot be read, aiohttp answers 400 and closes the connection;
    `on_unreadable` gets the reason.
    Bodies are not decoded (`Content-Encoding` is left to the client),
    and `handler` must handle `Expect`.
    The rest of a body that `handler` did not read is dropped for at most `linger_s` seconds.
    """

    def __init__(
        self,
        handler: Handler,
        on_unreadable: Callable[[str], None] = lambda _: None,
        *,
        linger_s: float = LINGER_S,
    ) -> None:
        self._handler = handler
        self._on_unreadable = on_unreadable
        self._linger_s = linger_s
        self._web: web.Server | None = None

    async def open(self, host: str, port: int) -> None:
        """Start listening. Raises OSError if the port is taken."""
        logger = logging.Logger("straybit_nodes.web")
        logger.addFilter(self._report_unreadable)
        self._web = web.Server(
            self._handler,
            logger=logger,
            access_log=None,
            auto_decompress=False,
            max_line_size=_HEAD_LIMIT,
            max_field_size=_HEAD_LIMIT,
            lingering_time=self._linger_s,
        )
        await self.listen(self._web, host, port)

    async def close(self) -> None:
        """Stop listening, give pending requests half a second, and close all connections."""
        await super().close()
        if self._web is not None:
            open_ = [connection.transport for connection in self._web.connections]
            self._web.pre_shutdown()
            await self._web.shutdown(_CLOSE_AFTER_S)
            for transport in open_:
                if isinstance(transport, asyncio.Transport):
                    transport.abort()  # otherwise a connection would stay open until its peer reads
            await asyncio.sleep(0)

    def _report_unreadable(self, record: logging.LogRecord) -> bool:
        """Report why aiohttp could not read a request, and drop everything that it logs."""
        error = record.exc_info[1] if record.exc_info else None
        if isinstance(error, HttpProcessingError):
            self._on_unreadable(
                error.message.partition("\n")[0].rstrip(":")
            )  # the next lines quote the request
        return False


async def send(request: web.BaseRequest, response: web.Response) -> web.StreamResponse:
    """Send a large reply piece by piece and return when it is sent.

    Return a small one for aiohttp to send.
    This tells the handler when the memory of its reply is free.
    """
    body = response.body
    if not isinstance(body, bytes) or len(body) <= _PIECE:
        return response
    stream = web.StreamResponse(
        status=response.status, reason=response.reason, headers=response.headers
    )
    stream.content_length = len(body)
    if response.keep_alive is False:
        stream.force_close()
    try:
        await stream.prepare(request)
        for at in range(0, len(body), _PIECE):
            async with asyncio.timeout(_IDLE_S):
                await stream.write(memoryview(body)[at : at + _PIECE])
    except (TimeoutError, ConnectionError):
        if request.transport is not None:
            request.transport.abort()
    return stream
