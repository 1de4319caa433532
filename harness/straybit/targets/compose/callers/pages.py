"""Ask the services of the application for pages. In a copy, the requests come from the visitor."""

from __future__ import annotations

import http.client
import socket
import ssl
import time
from contextlib import closing, suppress
from http import HTTPStatus

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.callers.answers import PageAnswer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import Page

GET_TIMEOUT_S = 5.0
MAX_BODY_BYTES = 256 * 1024


class PageClient:
    """Finds out by itself which ports speak TLS, and verifies no certificate."""

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._needs_tls: dict[tuple[str, int], bool] = {}

    def get(self, container: str, page: Page) -> PageAnswer:
        """Return the answer, without following a redirection. Raises OSError."""
        place = service_of(container), page.port
        if place in self._needs_tls:
            return self._send(container, page, over_tls=self._needs_tls[place])
        try:
            answer = self._send(container, page, over_tls=False)
        except OSError:
            if secure := self._try_tls(container, page):
                return secure
            raise
        if answer.status == HTTPStatus.BAD_REQUEST:  # how most servers for TLS refuse plain text
            return self._try_tls(container, page) or answer
        self._needs_tls[place] = False
        return answer

    def speaks_tls(self, service: str, port: int) -> bool:
        """Return whether an earlier request has needed it."""
        return self._needs_tls.get((service, port), False)

    def published_ports(self, service: str) -> dict[int, int]:
        """Return the number of each published port on the user's machine, by that in the container.

        If the engine chooses one, that is the same.
        """
        entries = self._services.application.model["services"][service].get("ports") or ()
        tcp = [entry for entry in entries if entry.get("protocol", "tcp") == "tcp"]
        outer = {entry["target"]: str(entry.get("published") or "") for entry in tcp}
        return {port: int(text) if text.isdigit() else port for port, text in outer.items()}

    def inner_port(self, service: str, port: int) -> int:
        """Return the port in the container, for a number that may be the published one."""
        published = self.published_ports(service)
        by_outer = {outer: inner for inner, outer in published.items()}
        return port if port in published else by_outer.get(port, port)

    def _try_tls(self, container: str, page: Page) -> PageAnswer | None:
        with suppress(OSError):
            answer = self._send(container, page, over_tls=True)
            self._needs_tls[service_of(container), page.port] = True
            return answer
        return None

    def _send(self, container: str, page: Page, *, over_tls: bool) -> PageAnswer:
        service = service_of(container)
        port = self.inner_port(service, page.port)
        address = self._services.routes.current(container, port)
        with closing(http.client.HTTPConnection(*address)) as connection:
            connection.sock = socket.create_connection(address, GET_TIMEOUT_S)
            if over_tls:
                connection.sock = _trusting().wrap_socket(
                    connection.sock, server_hostname=page.host
                )
            outer = self.published_ports(service).get(port, port)
            is_usual = outer == (http.client.HTTPS_PORT if over_tls else http.client.HTTP_PORT)
            host = page.host if is_usual else f"{page.host}:{outer}"
            try:
                connection.request("GET", page.path, headers={"Host": host, "Accept": "*/*"})
                with connection.getresponse() as reply:
                    return _read(reply)
            except http.client.RemoteDisconnected:
                raise OSError("the connection was closed without a reply") from None
            except http.client.HTTPException:
                raise OSError("the reply is not HTTP") from None


def _read(reply: http.client.HTTPResponse) -> PageAnswer:
    is_html = "html" in reply.getheader("Content-Type", "")
    body = bytearray()
    deadline = time.monotonic() + GET_TIMEOUT_S  # a stream of events never ends
    while is_html and len(body) < MAX_BODY_BYTES and time.monotonic() < deadline:
        if not (chunk := reply.read1(MAX_BODY_BYTES)):
            break
        body += chunk
    html = body.decode(errors="replace")
    return PageAnswer.of_reply(reply.status, reply.getheader("Location", ""), html)


def _trusting() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
