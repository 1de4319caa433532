"""Ask the services of the application for pages. In a copy, the requests come from the visitor."""

from __future__ import annotations

import http.client
import socket
import ssl
import time
from contextlib import closing, suppress
from enum import Enum, auto
from functools import cached_property, partial
from http import HTTPStatus

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.callers.answers import PageAnswer, PageBaseline
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.description.sites import Site, find_sites, site_of

GET_TIMEOUT_S = 5.0
MAX_HTML_BYTES = 256 * 1024
MAX_JSON_BYTES = 8 << 20
"""How much of a JSON page is read. An OpenAPI file can only be parsed as a whole."""


class PageBody(Enum):
    """Which HTTP replies have their body read: HTML only, also JSON, or any."""

    HTML = auto()
    JSON = auto()
    ANY = auto()


class PageClient:
    """An HTTP client for the pages of the application's containers.

    It finds out by itself which ports speak TLS, and verifies no certificate.
    """

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._needs_tls: dict[tuple[str, int, str], bool] = {}

    def get(self, container: str, page: Page, *, reads: PageBody = PageBody.HTML) -> PageAnswer:
        """Request a page of a container, and return the answer without following redirections.

        Raises OSError.
        """
        send = partial(self._send, container, page, reads=reads)
        place = _place_of(container, page)
        if place in self._needs_tls:
            return send(over_tls=self._needs_tls[place])
        try:
            answer = send(over_tls=False)
        except OSError as error:
            try:
                answer = send(over_tls=True)
            except OSError:
                raise error from None
            self._needs_tls[place] = True
            return answer

        if not self._may_need_tls(container, page, answer):
            self._needs_tls[place] = False
            return answer
        with suppress(OSError):
            secure = send(over_tls=True)
            if answer.status == HTTPStatus.BAD_REQUEST or not secure.is_plain_not_found:
                self._needs_tls[place] = True
                return secure
        return answer

    def _may_need_tls(self, container: str, page: Page, plain: PageAnswer) -> bool:
        """Return whether the reply to a plain HTTP request suggests that the port needs TLS.

        Most TLS servers refuse plain text with 400. Traefik takes both on every port.
        """
        if plain.status == HTTPStatus.BAD_REQUEST:
            return True
        if self.site_of(container, page) is None:
            return False
        service = service_of(container)
        secure_port = _find_upgrade(page, plain)
        is_same_port = self.inner_port(service, secure_port) == self.inner_port(service, page.port)
        return is_same_port or plain.is_plain_not_found

    def speaks_tls(self, service: str, page: Page) -> bool:
        """Return whether an earlier request to a web page's port and host has needed TLS."""
        return self._needs_tls.get(_place_of(service, page), False)

    # -- proxies that route by labels --------------------------------------------------------------

    @cached_property
    def sites(self) -> list[Site]:
        """The routing rules by which the application's reverse proxies reach running services.

        They are read from the original's compose configuration, since a copy lacks its labels.
        """
        services = self._services
        application = services.copy.original if services.copy else services.application
        running = set(map(service_of, services.names))
        return [one for one in find_sites(application.model) if {one.proxy, one.service} <= running]

    def site_of(self, container: str, page: Page) -> Site | None:
        """Return the routing rule by which a reverse proxy's container forwards a page's request.

        Return None if the container is no reverse proxy, or has no rule for that web page.
        """
        return site_of(self.sites, service_of(container), page)

    def is_from_proxy(self, container: str, page: Page, answer: PageAnswer) -> bool:
        """Return whether an HTTP reply comes from a reverse proxy, and not the service behind it.

        That is so for a redirection to HTTPS, and for any reply that the proxy also gives to a URL
        that it does not route to that service.
        """
        if (site := self.site_of(container, page)) is None:
            return False
        over_tls = self.speaks_tls(container, page)
        if not over_tls and _find_upgrade(page, answer):
            return True
        if (beside := site.beside(page)) is None:
            return answer.is_plain_not_found or self._is_dashboard(container, page.port)
        try:
            unrouted = self._send(container, beside, over_tls=over_tls)
        except OSError:
            return False
        return not (unrouted.is_throttled or PageBaseline(answer, answer).describe_change(unrouted))

    def _is_dashboard(self, container: str, port: int) -> bool:
        """Return whether a container's port serves Traefik's own API, which has no other routes."""
        with suppress(OSError):
            version = self._send(
                container, Page(port, "/api/version"), over_tls=False, reads=PageBody.JSON
            )
            return '"Codename"' in version.body
        return False

    # -- ports and connections ---------------------------------------------------------------------

    def published_ports(self, service: str) -> dict[int, int]:
        """Map each published TCP port inside a service's container to its port on the host.

        If Docker chooses the host's port, the container's port number is used in its place.
        """
        entries = self._services.application.model["services"][service].get("ports") or ()
        tcp = [entry for entry in entries if entry.get("protocol", "tcp") == "tcp"]
        outer = {entry["target"]: str(entry.get("published") or "") for entry in tcp}
        return {port: int(text) if text.isdigit() else port for port, text in outer.items()}

    def inner_port(self, service: str, port: int) -> int:
        """Translate a service's published port number to the port inside its container.

        Any other number is returned unchanged.
        """
        published = self.published_ports(service)
        by_outer = {outer: inner for inner, outer in published.items()}
        return port if port in published else by_outer.get(port, port)

    def _send(
        self, container: str, page: Page, *, over_tls: bool, reads: PageBody = PageBody.HTML
    ) -> PageAnswer:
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
                    return _read(reply, reads=reads)
            except http.client.RemoteDisconnected:
                raise OSError("the connection was closed without a reply") from None
            except http.client.HTTPException:
                raise OSError("the reply is not HTTP") from None


def _place_of(container: str, page: Page) -> tuple[str, int, str]:
    return service_of(container), page.port, page.host


def _find_upgrade(page: Page, answer: PageAnswer) -> int:
    """Return the port to which an HTTP reply redirects the same path over HTTPS, or else 0."""
    if answer.location.startswith("https://"):
        with suppress(ValueError):
            target = Page.parse(answer.location)
            return target.port if target.path == page.path else 0
    return 0


def _read(reply: http.client.HTTPResponse, *, reads: PageBody) -> PageAnswer:
    media_type = reply.getheader("Content-Type", "").partition(";")[0].strip().lower()
    limit = MAX_HTML_BYTES if "html" in media_type else 0
    if reads is PageBody.ANY or (reads is PageBody.JSON and "json" in media_type):
        limit = MAX_JSON_BYTES
    body = bytearray()
    deadline = time.monotonic() + GET_TIMEOUT_S  # a stream of events never ends
    while len(body) < limit and time.monotonic() < deadline:
        if not (chunk := reply.read1(limit)):
            break
        body += chunk
    location = reply.getheader("Location", "")
    text = body.decode(errors="replace")
    return PageAnswer.of_reply(reply.status, location, text, media_type=media_type)


def _trusting() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context
