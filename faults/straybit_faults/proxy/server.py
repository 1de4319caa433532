"""All proxies of one server and the commands of the API. Must only be used in the data thread."""

from __future__ import annotations

import time
import traceback
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import lru_cache
from ipaddress import ip_network
from pathlib import Path
from typing import Any, TypeVar

from straybit_faults.names import suggest_alternatives
from straybit_faults.proxy.address import format_address, parse_address
from straybit_faults.proxy.bodies import (
    DIRECTIONS,
    ProxyBody,
    ToxicBody,
    ToxicPatch,
    describe_proxy,
)
from straybit_faults.proxy.datagram import UdpProxy
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.events import Event
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.proxy import Proxy
from straybit_faults.proxy.recorder import await_data
from straybit_faults.proxy.shared import Shared
from straybit_faults.proxy.sweeper import sweep
from straybit_faults.proxy.tcp import TcpProxy
from straybit_faults.toxics import TOXICS, Armed, Content, Matcher, Toxic
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.toxics.content import HeldMessage
from straybit_faults.toxics.outage import Outage
from straybit_faults.toxics.sweep import Sweep
from straybit_faults.wire import BaseWire
from straybit_faults.wires import find_wire

T = TypeVar("T")

PROTOCOLS: dict[str, type[Proxy]] = {"tcp": TcpProxy, "udp": UdpProxy}


AUTO = "auto"
"""Value of a proxy's wire: the protocol is chosen by the first bytes of each connection."""


class Server(Shared):
    """Proxies by name, and the resources that they share."""

    def __init__(self, loop: Loop, *, seed: int = 0) -> None:
        super().__init__(loop, seed=seed)
        self.proxies: dict[str, Proxy] = {}
        self.protocols = dict(PROTOCOLS)
        """The class of the proxies of each protocol."""
        loop.failed = self._log_error

    # -- proxies -----------------------------------------------------------------------------------

    def proxy(self, name: str) -> Proxy:
        """Return the proxy called `name`. Raises ApiError 404."""
        if name not in self.proxies:
            raise ApiError(404, "proxy not found")
        return self.proxies[name]

    def create(self, body: ProxyBody) -> Proxy:
        """Create a proxy; its toxics apply from the first connection on. Raises ApiError."""
        _require(body)
        if body.name in self.proxies:
            raise ApiError(409, "proxy already exists")
        toxics = [_read_toxic(toxic, body.name, 0) for toxic in body.toxics]
        _check_addresses(body)
        kind = self.protocols.get(body.protocol or "tcp")
        if kind is None:
            raise ApiError.bad_body(
                f"protocol must be one of {', '.join(PROTOCOLS)}, not {body.protocol!r}"
            )
        proxy = kind(self, body.name, body.listen or "127.0.0.1:0", body.upstream)
        proxy.wire, proxy.recognises = _read_wire(body.wire), body.wire == AUTO
        for armed in toxics:
            self._add(proxy, armed)
        if body.enabled is not False:
            proxy.start()
        proxy.lease_s = body.lease_s
        self._renew(proxy)
        self.proxies[body.name] = proxy
        return proxy

    def populate(self, bodies: list[ProxyBody]) -> list[Proxy]:
        """Create the proxies that are new or differ from existing ones. Raises ApiError."""
        for number, body in enumerate(bodies, 1):
            _require(body, f" at proxy {number}")
        proxies: list[Proxy] = []
        try:
            for body in bodies:
                proxies.append(self._keep_or_create(body))
        except ApiError as error:
            error.proxies = [describe_proxy(proxy) for proxy in proxies]
            raise
        return proxies

    def _keep_or_create(self, body: ProxyBody) -> Proxy:
        old = self.proxies.get(body.name)
        if old is not None:
            same = old.protocol == (body.protocol or old.protocol) and old.upstream == body.upstream
            if same and _read_wire(body.wire) in (None, old.wire) and _listens(old, body.listen):
                return old
            self.delete(body.name)
        return self.create(body)

    def update(self, name: str, body: ProxyBody) -> Proxy:
        """Change listen, upstream, wire or enabled. Raises ApiError."""
        proxy = self.proxy(name)
        _check_addresses(body)
        enabled = proxy.enabled if body.enabled is None else body.enabled
        if not _listens(proxy, body.listen):
            proxy.stop()
            proxy.listen = body.listen
        if body.upstream not in ("", proxy.upstream):
            proxy.stop()
            proxy.set_upstream(body.upstream)
        wire = _read_wire(body.wire)
        if wire is not None and wire is not proxy.wire:
            proxy.wire = wire
            proxy.rearm()
        proxy.start() if enabled else proxy.stop()
        self._renew(proxy)
        return proxy

    def delete(self, name: str) -> None:
        """Remove a proxy and its connections. Raises ApiError."""
        self.proxy(name).stop()
        del self.proxies[name]

    def reset(self) -> None:
        """Enable every proxy and remove every toxic; connections stay open. Raises ApiError."""
        for proxy in self.proxies.values():
            for name in tuple(proxy.armed):
                del proxy.armed[name]
                proxy.rearm()
            proxy.start()

    # -- toxics ------------------------------------------------------------------------------------

    def toxic(self, proxy: str, name: str) -> tuple[Proxy, Armed[Any]]:
        """Return a proxy and its toxic called `name`. Raises ApiError 404."""
        there = self.proxy(proxy)
        if name not in there.armed:
            raise ApiError(404, "toxic not found")
        return there, there.armed[name]

    def add_toxic(self, name: str, body: ToxicBody) -> tuple[Proxy, Armed[Any]]:
        """Add a toxic to a proxy; return both. Raises ApiError."""
        proxy = self.proxy(name)
        armed = _read_toxic(body, name, proxy.number)
        self._check_links(armed.attributes)
        self._add(proxy, armed)
        self.events.add(Event(event="added", proxy=name, toxic=armed.name))
        return proxy, armed

    def update_toxic(self, name: str, toxic: str, body: ToxicPatch) -> tuple[Proxy, Armed[Any]]:
        """Change a toxic's toxicity and the given attributes; return its proxy, too.

        Raises ApiError.
        """
        proxy, armed = self.toxic(name, toxic)
        values = {**armed.attributes.to_dict(), **body.attributes}
        attributes = _read_or_refuse(read_attributes, armed.kind, values, armed.direction)
        if attributes != armed.attributes:
            self._check_links(attributes)
            armed = replace(armed, attributes=attributes)
            self._arm(proxy, armed)
        if body.toxicity is not None:
            armed.toxicity = body.toxicity
        self._renew(armed)
        proxy.rearm()
        self.events.add(Event(event="updated", proxy=name, toxic=toxic))
        return proxy, armed

    def remove_toxic(self, name: str, toxic: str, *, event: str = "removed") -> None:
        """Remove a toxic from a proxy, release the data it held back, and log `event`.

        Raises ApiError.
        """
        proxy, _ = self.toxic(name, toxic)
        del proxy.armed[toxic]
        proxy.rearm()
        self.events.add(Event(event=event, proxy=name, toxic=toxic))

    def _add(self, proxy: Proxy, armed: Armed[Any]) -> None:
        if armed.name in proxy.armed:
            raise ApiError(409, "toxic already exists")
        self._arm(proxy, armed)
        self._renew(armed)

    def _arm(self, proxy: Proxy, armed: Armed[Any]) -> None:
        """Add a toxic, or replace the one of its name, also on live connections.

        Raises ApiError.
        """
        proxy.check(armed.kind, armed.attributes)
        proxy.armed[armed.name] = armed
        if isinstance(armed.attributes, Sweep) and isinstance(proxy, TcpProxy):
            sweep(proxy, armed)
        elif not isinstance(armed, Matcher):
            await_data(armed, self.book)
        elif armed.attributes.group is not None or armed.attributes.process is not None:
            armed.caller_of = lru_cache(proxy.find_caller)
            _join_group(armed, {proxy, *self.proxies.values()})
        proxy.rearm()

    # -- holds -------------------------------------------------------------------------------------

    def holds(self) -> dict[int, HeldMessage]:
        """Return the messages that wait for their release, by the number of their receipt."""
        holds: dict[int, HeldMessage] = {}
        for proxy in self.proxies.values():
            for armed in proxy.armed.values():
                if isinstance(armed, Matcher):
                    holds |= armed.holds
        return holds

    def release(self, number: str) -> None:
        """Pass on the message with this receipt, if it is still held. Raises ApiError."""
        held = self.holds().get(_read_or_refuse(int, number))
        if held is not None:
            held.release()

    # -- outages -----------------------------------------------------------------------------------

    def start_outage(self, matcher: Matcher) -> None:
        """Start the outage that the toxic `matcher` describes, on all of its links."""
        toxic: Outage = matcher.attributes
        until = time.monotonic() + toxic.duration / 1000

        def lasts() -> bool:
            origin = self.proxies.get(matcher.proxy)
            is_armed = origin is not None and origin.armed.get(matcher.name) is matcher
            return is_armed and time.monotonic() < until

        for name in dict.fromkeys((matcher.proxy, *toxic.links)):
            proxy = self.proxies.get(name)
            if isinstance(proxy, TcpProxy):
                proxy.start_outage(lasts)

    def _check_links(self, toxic: Toxic) -> None:
        """Raise ApiError if an outage names anything but existing TCP proxies."""
        if not isinstance(toxic, Outage):
            return
        names = [name for name, proxy in self.proxies.items() if isinstance(proxy, TcpProxy)]
        for link in toxic.links:
            if link not in names:
                raise ApiError.bad_body(
                    f"links: there is no tcp proxy {link!r}; "
                    f"{suggest_alternatives(link, names, 'there are')}"
                )

    # -- leases ------------------------------------------------------------------------------------

    def _renew(self, leased: Proxy | Armed[Any]) -> None:
        """Restart the time after which a proxy or toxic is removed, if it has a lease."""
        if leased.lease_s is not None:
            leased.expires = time.monotonic() + leased.lease_s
            self.loop.at(leased.expires, self._expire)

    def _expire(self) -> None:
        """Remove the proxies and toxics that were not renewed in time."""
        now = time.monotonic()
        for proxy in tuple(self.proxies.values()):
            for armed in tuple(proxy.armed.values()):
                if armed.expires <= now:
                    self.remove_toxic(proxy.name, armed.name, event="expired")
            if proxy.expires <= now:
                self.delete(proxy.name)
                proxy.event("expired")

    def _log_error(self, error: Exception) -> None:
        """Log an unexpected error with its location; the proxy keeps running."""
        last = traceback.extract_tb(error.__traceback__)[-1]
        where = f"{last.name}, line {last.lineno} of {Path(last.filename).name}"
        self.events.add(Event(event="error", reason=f"{error!r} in {where}"))

    def close(self) -> None:
        """Stop every proxy and close all descriptors."""
        for proxy in self.proxies.values():
            proxy.stop()
        super().close()


def _read_toxic(body: ToxicBody, proxy: str, since: int) -> Armed[Any]:
    """Return the toxic that a request describes. Raises ApiError."""
    direction = DIRECTIONS.get(body.stream.casefold())
    if direction is None:
        raise ApiError(400, "stream was invalid, can be either upstream or downstream")
    if body.type not in TOXICS:
        raise ApiError(400, "invalid toxic type")
    attributes = _read_or_refuse(read_attributes, body.type, body.attributes, direction)
    make = Matcher if isinstance(attributes, Content) else Armed
    name = body.name or f"{body.type}_{body.stream}"  # as Toxiproxy names it
    armed = make(proxy, name, body.type, direction, attributes, body.toxicity, since)
    armed.stream, armed.lease_s, armed.flip = body.stream, body.lease_s, body.flip
    if body.source is not None:
        armed.source = _read_or_refuse(ip_network, body.source)
    if body.connections == []:
        raise ApiError.bad_body("connections is empty: leave it out to select all connections")
    if body.connections is not None:
        armed.connections = frozenset(body.connections)
    return armed


def _join_group(new: Matcher, proxies: Iterable[Proxy]) -> None:
    """Make a toxic share its group's counts, since another member may have acted already."""
    if new.attributes.group is None:
        return
    others = (
        one
        for proxy in proxies
        for one in proxy.armed.values()
        if isinstance(one, Matcher) and one is not new
    )
    fellows = [*(one for one in others if one.attributes.group == new.attributes.group), new]
    new.matched, new.taken = fellows[0].matched, fellows[0].taken
    for one in fellows:
        one.fellows = fellows


def _read_or_refuse(read: Callable[..., T], *values: object) -> T:
    """Return the result of `read(*values)`; if it raises ValueError, raise ApiError 400."""
    try:
        return read(*values)
    except ValueError as error:
        raise ApiError.bad_body(error) from error


def _check_addresses(body: ProxyBody) -> None:
    """Raise ApiError for an address that has no valid port, with the words that Toxiproxy uses."""
    for name, text in (("listen", body.listen), ("upstream", body.upstream)):
        try:
            parse_address(text or ":0")
        except ValueError as error:
            raise ApiError(400, f"{name} tcp: {error}") from error


def _listens(proxy: Proxy, listen: str) -> bool:
    """Return whether a proxy listens on that address, or will when it is enabled."""
    return listen in ("", proxy.listen) or (
        proxy.enabled and format_address(*parse_address(listen)) == proxy.listen
    )


def _read_wire(name: str | None) -> BaseWire | None:
    return None if name in (None, AUTO) else _read_or_refuse(find_wire, name)


def _require(body: ProxyBody, where: str = "") -> None:
    for field in ("name", "upstream"):
        if not getattr(body, field):
            raise ApiError(400, f"missing required field: {field}{where}")
