"""Replay a visit from any thread, on connections that stay open."""

from __future__ import annotations

import asyncio
import hashlib
import secrets
import threading
import time
import uuid
from collections.abc import Coroutine, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TypeVar

import aiohttp

from straybit_faults.visit.lists import ListWatch, UndecidedError, await_text
from straybit_faults.visit.protocol import VisitError
from straybit_faults.visit.records import ID, NAME, Section, Visit
from straybit_faults.visit.session import Session

T = TypeVar("T")

KEEP_IDLE_S = 1.0
"""Servers close idle connections after 2 s or more. A write that met such a close would fail."""


class Replayer:
    """Follows a visit with the values of its `variables`. Thread-safe; close it after use.

    It connects to the URL `via`, or else to the visit's address, which `Host` names either way.
    It logs in when it first needs to, and again after a write was refused.
    Methods raise VisitError.
    """

    def __init__(self, visit: Visit, variables: Mapping[str, str], *, via: str = "") -> None:
        self._visit = visit
        self._variables = {f"${name}": value for name, value in variables.items()}
        self._server = via or visit.address
        self._session: Session | None = None
        self._sent_words: set[str] = set()
        pages = () if visit.edits else visit.pages
        self._lists = [ListWatch(self._sent_words, self._add_row) for _ in pages]
        self._logging_in: asyncio.Task[Session] | None = None
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="visit", daemon=True)
        self._thread.start()
        self._client = self._run(_open_client())

    def log_in(self) -> None:
        """Begin a new session. If that fails, the old one goes on."""
        self._run(self._renew())

    def write(self, id: str) -> dict[str, str]:
        """Store an id, and return the values that its `read` needs."""
        return self._run(self._write(id))

    def write_logged_out(self, id: str) -> dict[str, str]:
        """Like `write`, in a session that the server does not know. That session then ends."""
        return self._run(self._write_logged_out(id))

    def read(self, id: str, written: Mapping[str, str]) -> str:
        """Return the last reply of `read`. `written` is what `write` has returned."""
        return self._run(self._show("read", {**self._new_values(id), **written, ID: id}))

    def open_pages(self) -> list[int]:
        """Send the requests of `pages`, and return those whose old text our writes have displaced.

        It may write once to find that out. Requests are counted from 0.
        """
        self._run(self._show("pages", {}, lists=self._lists))
        return [index for index, watch in enumerate(self._lists) if watch.full_with is not None]

    def close(self) -> None:
        """Close the connections, and end the thread."""
        self._run(self._client.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _run(self, coroutine: Coroutine[object, object, T]) -> T:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    async def _renew(self) -> Session:
        """Those who ask at the same time share one login."""
        if self._logging_in is None or self._logging_in.done():
            self._logging_in = asyncio.create_task(self._log_in())
        return await self._logging_in

    async def _log_in(self) -> Session:
        session = Session(self._visit, self._variables, self._client, self._server)
        await session.log_in()
        self._session = session
        return session

    async def _write(self, id: str) -> dict[str, str]:
        session = self._session or await self._renew()
        values = self._new_values(id)
        self._sent_words |= {id, values[NAME]}
        try:
            written, _ = await session.follow("write", values)
        except VisitError as error:
            # Some applications answer 500 to a session that they do not know.
            if self._session is session and not error.stop.is_unreached:
                self._session = None
            raise
        return written

    async def _add_row(self) -> str:
        id = f"n{secrets.token_hex(10)[1:]}"
        with suppress(VisitError):
            written = await self._write(id)
            if id in await await_text(partial(self._show, "read", written), id):
                return id
        raise UndecidedError

    async def _write_logged_out(self, id: str) -> dict[str, str]:
        session = self._session or await self._renew()
        self._session = None
        session.forget_login()
        written, _ = await session.follow("write", self._new_values(id))
        return written

    async def _show(
        self, section: Section, values: Mapping[str, str], *, lists: Sequence[ListWatch] = ()
    ) -> str:
        session = self._session or await self._renew()
        with suppress(KeyError):  # the write was not acknowledged, so a value is unknown
            _, reply = await session.follow(section, values, lists=lists)
            return reply.text if reply else ""
        return ""

    def _new_values(self, id: str) -> dict[str, str]:
        kinds = {NAME: "word", **self._visit.invent}
        return {ID: id} | {name: _invent(kind, f"{name} {id}") for name, kind in kinds.items()}


async def _open_client() -> aiohttp.ClientSession:
    """An application's certificate is not for the address of its copy, so none is verified."""
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(
            ssl=False, keepalive_timeout=KEEP_IDLE_S, use_dns_cache=False
        ),
        cookie_jar=aiohttp.DummyCookieJar(),
        skip_auto_headers=["Content-Type"],
        max_field_size=1 << 16,  # such as a long Content-Security-Policy
    )


def _format_now(kind: str) -> str:
    if kind == "time":
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    return str(int(time.time() * (1000 if kind == "milliseconds" else 1)))


def _invent(kind: str, seed: str) -> str:
    """Apart from the time, the same seed gives the same value."""
    digest = hashlib.sha512(seed.encode())
    match kind.split():
        case ["uuid"]:
            return str(uuid.UUID(bytes=digest.digest()[:16], version=4))
        case ["hex", length]:
            return digest.hexdigest()[: int(length)]
        case ["digits", length]:
            return f"1{int.from_bytes(digest.digest())}"[: int(length)]
        case ["time" | "seconds" | "milliseconds"]:
            return _format_now(kind)
    return f"n{digest.hexdigest()[:13]}"
