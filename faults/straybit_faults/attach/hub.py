"""The hub: `python -m straybit_faults.attach.hub`; see the package.

Its container has no network, so the proxy's API can only be reached through standard input.
"""

from __future__ import annotations

import gc
import http.client
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import msgspec

from straybit_faults.attach.frames import (
    Attached,
    Frame,
    HubCall,
    HubReply,
    IncomingRoute,
    Lost,
    read_frame,
    write_frame,
)
from straybit_faults.attach.link import AttachedLink
from straybit_faults.attach.link_set import LinkSet
from straybit_faults.attach.packets import HUB_SOCKET, LINGER_S, Packet, receive_packet, send_packet
from straybit_faults.attach.set_server import LinkSetServer
from straybit_faults.attach.switch import DatagramSwitch
from straybit_faults.proxy.api import Api
from straybit_faults.proxy.bodies import ProxyBody, ToxicBody
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.serve import prepare_process
from straybit_faults.proxy.server import AUTO
from straybit_faults.proxy.tcp import TcpProxy
from straybit_faults.proxy.tls.certificates import ProxyCertificate

STOP_S = 2.0
"""How long sidecars may take to stop redirecting."""
MAX_HELD = 4_096
"""Number of connections that may wait for the name of one link; further ones are closed."""
API_CALLS = 4
"""Number of calls of the API that are served at the same time."""

SocketPair = tuple[socket.socket, socket.socket]


@dataclass(eq=False)
class _Sidecar:
    """A connected sidecar. `owner_fd` keeps its rules in place."""

    sock: socket.socket
    name: str = ""
    owner_fd: int | None = None
    is_released: bool = False
    unanswered: set[int] = field(default_factory=set)
    connections: dict[TcpProxy, set[int]] = field(default_factory=dict)
    """The numbers of the connections that it has handed over."""


class Hub:
    """Gives the connections of the sidecars to the proxies of `server`.

    Must only be used in the data thread. `send` passes a frame to straybit without blocking.
    """

    def __init__(self, server: LinkSetServer, send: Callable[[Frame], object]) -> None:
        self._server = server
        self._loop = server.loop
        self._send = send
        self._sidecars: list[_Sidecar] = []
        self._links: dict[IncomingRoute, str] = {}
        self._held: dict[IncomingRoute, list[SocketPair]] = {}
        self._is_stopping = False
        self._datagrams = DatagramSwitch(server)
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._listener.bind(HUB_SOCKET)
        Path(HUB_SOCKET).chmod(0o666)  # sidecars run as another user
        self._listener.listen(socket.SOMAXCONN)
        self._listener.setblocking(False)
        self._loop.add(self._listener.fileno(), lambda _: self._accept())

    def stop(self) -> None:
        """Detach all sidecars, then stop the loop."""
        if self._is_stopping:
            return
        self._is_stopping = True
        for sidecar in self._sidecars:
            self._release(sidecar)
        self._loop.at(time.monotonic() + (STOP_S if self._sidecars else 0), self._loop.stop)

    # -- sidecars ----------------------------------------------------------------------------------

    def _accept(self) -> None:
        with suppress(BlockingIOError):
            while True:
                sock, _ = self._listener.accept()
                sock.setblocking(False)
                sidecar = _Sidecar(sock)
                self._sidecars.append(sidecar)
                self._loop.add(sock.fileno(), partial(self._read, sidecar))
                if self._is_stopping:
                    self._release(sidecar)

    def _read(self, sidecar: _Sidecar, _: int) -> None:
        with suppress(BlockingIOError):
            while True:
                packet, fds = receive_packet(sidecar.sock)
                if packet is None:
                    self._remove(sidecar)
                    return
                self._handle(sidecar, packet, fds)

    def _handle(self, sidecar: _Sidecar, packet: Packet, fds: list[int]) -> None:
        match packet["kind"]:
            case "attached":
                sidecar.name = packet["name"]
                (sidecar.owner_fd,) = fds
                self._send(Attached(sidecar.name, has_missed=packet["has_missed"]))
            case "failed":
                self._send(Attached(packet["name"], error=packet["error"]))
            case "reply":
                sidecar.unanswered.discard(packet["id"])
                self._send(HubReply(packet["id"], packet.get("result"), packet.get("error", "")))
            case "tap":
                named_fds = dict(zip(packet["names"], fds, strict=True))
                self._datagrams.add_tap(sidecar.name, packet["service"], named_fds)
            case "connection":
                client, service = (socket.socket(fileno=fd) for fd in fds)
                route = IncomingRoute(sidecar.name, packet["caller"], packet["port"])
                self._dispatch(route, (client, service))

    def _release(self, sidecar: _Sidecar) -> None:
        """Tell a sidecar to exit. It stops redirecting before it closes its end."""
        sidecar.is_released = True
        with suppress(OSError):
            sidecar.sock.shutdown(socket.SHUT_WR)

    def _remove(self, sidecar: _Sidecar) -> None:
        """Close the connections of a sidecar that has exited, and then give up its rules."""
        self._loop.remove(sidecar.sock.fileno())
        sidecar.sock.close()
        self._sidecars.remove(sidecar)
        self._datagrams.remove_tap(sidecar.name)
        for proxy, numbers in sidecar.connections.items():
            for number in numbers & proxy.connections.keys():
                proxy.connections[number].reset()
        for route in [route for route in self._held if route.sidecar == sidecar.name]:
            _close(self._held.pop(route))
        if sidecar.name and not sidecar.is_released:
            self._send(Lost(sidecar.name))
            self.stop()
        for id in sidecar.unanswered:
            self._send(HubReply(id, error="its sidecar has exited"))

        later = time.monotonic() + LINGER_S
        if sidecar.owner_fd is not None:
            self._loop.at(later, partial(os.close, sidecar.owner_fd))
        if self._is_stopping and not self._sidecars:
            self._loop.at(later, self._loop.stop)

    def _find(self, name: str) -> _Sidecar | None:
        return next((sidecar for sidecar in self._sidecars if sidecar.name == name), None)

    # -- connections -------------------------------------------------------------------------------

    def _dispatch(self, route: IncomingRoute, pair: SocketPair) -> None:
        if route not in self._links:
            if route not in self._held:
                self._send(route)
            held = self._held.setdefault(route, [])
            if len(held) < MAX_HELD:
                held.append(pair)
            else:
                _close([pair])
            return

        proxy = self._server.proxies.get(self._links[route])
        sidecar = self._find(route.sidecar)
        if not isinstance(proxy, TcpProxy) or not proxy.enabled or sidecar is None:
            _close([pair])
            return
        numbers = sidecar.connections.setdefault(proxy, set())
        if len(numbers) > 2 * len(proxy.connections):
            numbers &= proxy.connections.keys()
        numbers.add(proxy.adopt(*pair, source=route.caller))

    # -- calls -------------------------------------------------------------------------------------

    def answer(self, call: HubCall) -> None:
        """Answer a call, or pass it on to its sidecar."""
        if not call.sidecar:
            self._send(HubReply(call.id, getattr(self, f"_do_{call.method}")(*call.arguments)))
            return
        sidecar = self._find(call.sidecar)
        if sidecar is None or sidecar.is_released:
            self._send(HubReply(call.id, error="its sidecar has exited"))
            return
        sidecar.unanswered.add(call.id)
        with suppress(ConnectionError):  # `_remove` will answer
            send_packet(sidecar.sock, msgspec.structs.asdict(call))

    def _do_route(self, sidecar: str, caller: str, port: int, link: str) -> None:
        """Give the connections of a route to the proxy `link`."""
        route = IncomingRoute(sidecar, caller, port)
        self._links[route] = link
        for pair in self._held.pop(route, ()):
            self._dispatch(route, pair)

    def _do_forget_routes(self) -> None:
        """Ask again for the link of each route, because addresses may have new owners."""
        self._links.clear()

    def _do_release(self, name: str) -> None:
        """Detach one sidecar."""
        if sidecar := self._find(name):
            self._release(sidecar)

    def _do_put_links(self, upstreams: dict[str, str]) -> None:
        """Create links with the toxics of their sets. An existing one gets the new upstream."""
        for name, upstream in upstreams.items():
            if name in self._server.proxies:
                self._server.proxies[name].set_upstream(upstream)
            else:
                self._server.create(ProxyBody(name=name, upstream=upstream, wire=AUTO))
        self._server.fill_sets()

    def _do_add_to_set(self, links: object, toxic: object) -> str:
        """Add a toxic to a `LinkSet`. Return why that is impossible, or an empty string."""
        try:
            body = msgspec.convert(toxic, ToxicBody)
            self._server.add_to_set(msgspec.convert(links, LinkSet), body)
        except (ValueError, msgspec.ValidationError, ApiError) as error:
            return str(error)
        return ""

    def _do_remove_from_set(self, links: object, name: str) -> None:
        """Remove a toxic from a `LinkSet`."""
        self._server.remove_from_set(msgspec.convert(links, LinkSet), name)

    def _do_end_tls(self, links: list[str], services: list[str], pem: bytes) -> str:
        """End TLS on these links, and on all links to these services; see `ProxyCertificate`.

        Return why that is impossible, or an empty string.
        """
        try:
            certificate = ProxyCertificate(pem)
        except ValueError as error:
            return str(error)
        self._server.tls.by_link.update(dict.fromkeys(links, certificate))
        self._server.tls.by_host.update(dict.fromkeys(services, certificate))
        return ""

    def _do_pass_tls(self, link: str, reason: str) -> None:
        """Stop ending TLS on a link."""
        proxy = self._server.proxy(link)
        assert isinstance(proxy, TcpProxy)
        proxy.pass_tls(reason)

    def _do_name_senders(self, owners: dict[str, str], others: str) -> None:
        """Set the service of each address, and the name for all other senders of datagrams."""
        self._datagrams.owners = owners
        self._datagrams.others = others

    def _do_needing_datagrams(self) -> list[str]:
        """Return the links whose datagrams must be diverted."""
        links = self._server.proxies.values()
        return [one.name for one in links if isinstance(one, AttachedLink) and one.needs_datagrams]

    def _do_seen_datagrams(self) -> object:
        """Return a list of `SeenDatagrams`. It is a copy, because another thread sends it."""
        return msgspec.to_builtins(self._datagrams.seen())

    def _do_recent_datagrams(self, after: float) -> list[tuple[float, str, int, bytes]]:
        """See `DatagramSwitch.recent`."""
        return [datagram for datagram in self._datagrams.recent if datagram[0] > after]

    def _do_take_overrun(self) -> list[str]:
        """See `DatagramSwitch.take_overrun`."""
        return self._datagrams.take_overrun()

    def _do_recognised(self) -> dict[str, list[str]]:
        """Return the wires of each link that has had a connection."""
        links = self._server.proxies.values()
        return {link.name: sorted(link.recognised) for link in links if link.number}

    def _do_count(self) -> dict[str, int]:
        """Return the number of open connections of each link."""
        proxies = self._server.proxies.values()
        return {one.name: len(one.connections) for one in proxies if isinstance(one, TcpProxy)}


def _close(pairs: list[SocketPair]) -> None:
    for client, service in pairs:
        client.close()
        service.close()


def _call_api(port: int, call: HubCall) -> HubReply:
    """Pass an HTTP request on to the proxy's API. The result is its status and body."""
    method, target, body = call.arguments
    try:
        with closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
            connection.request(method, target, body)
            response = connection.getresponse()
            return HubReply(call.id, (response.status, response.read()))
    except (OSError, http.client.HTTPException) as error:
        return HubReply(call.id, error=f"its API failed: {error}")


def main() -> None:
    """Serve until standard input is closed or SIGTERM arrives."""
    prepare_process()
    loop = Loop()
    server = LinkSetServer(loop)
    listener = socket.create_server(("127.0.0.1", 0))
    writer = ThreadPoolExecutor(1)
    api_calls = ThreadPoolExecutor(API_CALLS)

    def send(frame: Frame) -> None:
        writer.submit(write_frame, sys.stdout.buffer, frame)

    hub = Hub(server, send)

    def serve_http(call: HubCall) -> None:
        send(_call_api(listener.getsockname()[1], call))

    def read_calls() -> None:
        while isinstance(call := read_frame(sys.stdin.buffer), HubCall):
            if call.method == "http":
                api_calls.submit(serve_http, call)
            else:
                loop.submit(partial(hub.answer, call))
        loop.submit(hub.stop)

    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: loop.submit(hub.stop))
    gc.freeze()
    Api(server, listener).start()
    threading.Thread(target=read_calls, daemon=True).start()
    with loop.woken_by_signals():
        loop.run()
    os._exit(0)  # other threads may be blocked on a pipe that nobody reads


if __name__ == "__main__":
    main()
