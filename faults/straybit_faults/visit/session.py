"""One browser's session with an application: its cookies, and the values of its login."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

import aiohttp
from msgspec.structs import replace
from yarl import URL

from straybit_faults.visit.bodies import build_body, build_path
from straybit_faults.visit.lists import ListWatch, UndecidedError
from straybit_faults.visit.protocol import Stop, VisitError
from straybit_faults.visit.records import Expect, Request, Section, Visit
from straybit_faults.visit.replies import Reply, excerpt_of, find_mismatch, take_value
from straybit_faults.visit.templates import fill

REQUEST_TIMEOUT_S = 10.0
MAX_REPLY_BYTES = 32 * 10**6


class Session:
    """Sends every request to `server`, whatever a reply says. Create it in an event loop."""

    def __init__(
        self, visit: Visit, values: Mapping[str, str], client: aiohttp.ClientSession, server: str
    ) -> None:
        self._visit = visit
        self._client = client
        self._server = server.rstrip("/")
        self._address = URL(visit.address)
        self._jar = aiohttp.CookieJar(unsafe=True, quote_cookie=False)
        self._values = dict(values)
        self._is_anonymous = False

    async def log_in(self) -> None:
        """Send the requests of `login`, and keep what they take. Raises VisitError."""
        self._values |= (await self.follow("login", {}))[0]

    def forget_login(self) -> None:
        """Go on as if the server had ended the session."""
        self._jar.clear()
        self._is_anonymous = True

    async def follow(
        self, section: Section, own: Mapping[str, str], *, lists: Sequence[ListWatch] = ()
    ) -> tuple[dict[str, str], Reply | None]:
        """Send the requests of a section. Return `own` with what they took, and the last reply.

        `lists` has a watch for each request, if writes may displace what it should show.
        Raises VisitError.
        """
        own, reply = dict(own), None
        for index, request in enumerate(self._visit.requests(section)):
            values = self._values | own
            ask = partial(self._ask, section, index, values)
            reply = await ask()
            expect = request.expect
            if lists:
                expect = await _allow_displacement(expect, reply, values, lists[index], ask)
            reason = find_mismatch(reply, expect, values) or _take(request, reply, values, own)
            if reason:
                stop = Stop(section, index, "reply", reason, reply.status, excerpt_of(reply.text))
                raise VisitError(stop)
        return own, reply

    async def _ask(self, section: Section, index: int, values: Mapping[str, str]) -> Reply:
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                return await self._send(self._visit.requests(section)[index], values)
        except TimeoutError:
            reason = f"got no reply within {REQUEST_TIMEOUT_S:g} s"
            raise VisitError(Stop(section, index, "timeout", reason)) from None
        except (aiohttp.ClientError, OSError, ValueError) as error:
            reason = _describe(error, self._visit.address)
            raise VisitError(Stop(section, index, "connection", reason)) from None

    async def _send(self, request: Request, values: Mapping[str, str]) -> Reply:
        path = build_path(request, values)
        body, content_type = build_body(request, values)
        # Browsers send secure cookies to localhost, too.
        page = URL(f"https://{self._address.raw_authority}{path}", encoded=True)
        headers = self._build_headers(request, values, page, content_type)
        async with self._client.request(
            request.method,
            URL(self._server + path, encoded=True),
            headers=headers,
            data=body or None,
            allow_redirects=False,
            server_hostname=self._address.host if self._server.startswith("https") else None,
        ) as response:
            content = await _read_body(response)
        self._jar.update_cookies(response.cookies, page)
        return Reply(
            response.status,
            content.decode(errors="replace"),
            {name.lower(): value for name, value in response.headers.items()},
            {cookie.key: cookie.value for cookie in self._jar},
        )

    def _build_headers(
        self, request: Request, values: Mapping[str, str], page: URL, content_type: str
    ) -> dict[str, str]:
        headers = {"host": self._address.raw_authority}
        if content_type:
            headers["content-type"] = content_type
        if cookies := self._jar.filter_cookies(page).values():
            headers["cookie"] = "; ".join(f"{one.key}={one.coded_value}" for one in cookies)
        for name, template in self._visit.headers.items():
            with suppress(KeyError):  # the login has yet to take its value
                headers[name.lower()] = fill(template, values)
        headers |= {name.lower(): fill(text, values) for name, text in request.headers.items()}
        if request.multipart is not None:  # only this one has the boundary
            headers["content-type"] = content_type
        if self._is_anonymous:
            headers.pop("authorization", None)
        if login := fill(self._visit.basic_auth, values):
            headers["authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
        return {name.title(): value for name, value in headers.items()}


async def _read_body(response: aiohttp.ClientResponse) -> bytes:
    content = bytearray()
    async for chunk in response.content.iter_any():
        content += chunk
        if len(content) > MAX_REPLY_BYTES:
            raise ValueError(f"its reply has more than {MAX_REPLY_BYTES // 10**6} MB")
    return bytes(content)


async def _allow_displacement(
    expect: Expect,
    reply: Reply,
    values: Mapping[str, str],
    watch: ListWatch,
    ask: Callable[[], Awaitable[Reply]],
) -> Expect:
    """Return what to expect of a page: no old text, if our writes have pushed that off."""
    lenient = replace(expect, shows=())

    async def open_page() -> str:
        again = await ask()
        if find_mismatch(again, lenient, values):
            raise UndecidedError
        return again.text

    if not find_mismatch(reply, expect, values):
        watch.reset()
    elif not find_mismatch(reply, lenient, values):
        with suppress(UndecidedError):
            return lenient if await watch.is_displaced(reply.text, open_page) else expect
    return expect


def _take(request: Request, reply: Reply, values: Mapping[str, str], taken: dict[str, str]) -> str:
    """Add the values of a reply to `taken`, or return which one it lacks."""
    for name, take in request.take.items():
        try:
            taken[name] = take_value(take, reply, values)
        except LookupError as lack:
            return f"got a reply without {lack.args[0]}, for {{{{{name}}}}}"
    return ""


def _describe(error: Exception, address: str) -> str:
    if isinstance(error, aiohttp.ClientConnectorError):
        return f"found no server at {address}"
    if isinstance(error, aiohttp.ClientConnectionError | ConnectionError):
        return "lost its connection without a reply"
    if isinstance(error, aiohttp.ClientError):
        return "got a reply that is cut short, or is not HTTP"
    return f"failed: {error}"
