"""Send a request of the test again, as a load balancer or an impatient user would."""

from __future__ import annotations

import socket
from collections.abc import Sequence
from contextlib import suppress

from straybit.apps.application.session import ApplicationSession
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.route import HOST
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.repeatable import is_repeatable, repeat_request
from straybit.target import Address
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit_faults.proxy.address import parse_address
from straybit_faults.proxy.tls.certificates import upstream_context


def can_resend(requests: Sequence[CapturedMessage]) -> bool:
    """Return whether `resend` can send the request that consists of these messages."""
    if len(requests) != 1:
        return False
    return link_ends(requests[0].link)[0] == TEST and is_repeatable(requests[0])


def resend(
    session: ApplicationSession, requests: Sequence[CapturedMessage], timeout_s: float
) -> None:
    """Send a request again through its link, and wait for the whole reply or the close.

    The next capture shows what happened. It has no reply after a timeout,
    and no request if the service cannot be reached from this machine.
    """
    (request,) = requests
    address = _entrance(session, request.link)
    if address is None:
        return
    containers = session.containers
    is_inside_tls = containers is not None and request.link in containers.links_inside_tls()
    with suppress(OSError), socket.create_connection(address, timeout_s) as plain:
        sock = upstream_context(()).wrap_socket(plain) if is_inside_tls else plain
        with sock:
            repeat_request(request, sock, timeout_s)


def _entrance(session: ApplicationSession, link: str) -> Address | None:
    """Return the address on this machine that leads through a link of the test, if any."""
    proxy = session.traffic.server.proxies()[link]
    if session.services is None:
        return proxy.address
    service, port = parse_address(proxy.upstream)
    with suppress(EngineError):
        return session.services.published(service, port)

    # Proxies that could not be attached have taken over the service's fixed ports.
    settings = session.services.application.model["services"].get(service, {})
    for binding in settings.get("ports", ()):
        published = str(binding.get("published") or "")
        if binding["target"] == port and published.isdigit():
            return binding.get("host_ip") or HOST, int(published)
    return None
