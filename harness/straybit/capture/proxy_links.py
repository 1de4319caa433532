"""The proxy process behind a check: links through it, what they carried, and one flip at a time."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping
from typing import Any

from straybit.capture.candidates import PlannedFlip
from straybit.capture.link_names import is_gone, link_names
from straybit.capture.messages import Capture, TrafficReader
from straybit.target import Address
from straybit.trial.flips import toxic_in
from straybit_faults.client import STREAMS, ProxyError, ProxyServer
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction
from straybit_faults.wires.registry import added_wires

OBSERVE = [
    {
        "name": f"observe-{stream}",
        "type": "observe",
        "stream": stream,
        "attributes": {"brief": True},
    }
    for stream in STREAMS.values()
]
FLIP = "flip"
"""The name of the only toxic that changes data."""

DELIVERY_S = 0.25
"""How long to wait until the receiver's kernel acknowledges a flipped byte,
which it may delay by 40 ms.
"""
POLL_S = 0.002
"""Pause between two checks."""


class ProxyProcess:
    """A proxy on loopback that stops when this object is closed, or when this process dies.

    It knows the wires that were added to this process by then.
    """

    def __init__(self) -> None:
        owner, self._owned = os.pipe()
        wires = added_wires()
        options = ["--port", "0", "--owner-fd", str(owner), *(f"--wire={where}" for where in wires)]
        path = {"PYTHONPATH": os.pathsep.join(filter(None, sys.path))} if wires else {}
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", "straybit_faults.proxy", *options],
            pass_fds=[owner],
            env={
                **os.environ,
                **path,
                "SSL_CERT_FILE": os.devnull,
            },  # or aiohttp would load every certificate
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # so that Ctrl-C only reaches the tests
        )
        os.close(owner)
        assert self._process.stdout is not None
        says = self._process.stdout.readline().decode()  # a line that ends in http://HOST:PORT
        host, _, port = says.strip().rpartition("/")[2].rpartition(":")
        if not port:
            _, errors = self._process.communicate()
            raise ProxyError(f"the proxy did not start: {errors.decode(errors='replace').strip()}")
        self.address: Address = (host, int(port))

    def disown(self) -> None:
        """In a forked child, leave the proxy to the parent."""
        os.close(self._owned)

    def close(self) -> None:
        """Stop the proxy, and wait until it has ended."""
        os.close(self._owned)
        self._process.communicate()


class ProxyLinks:
    """The links through one proxy server; each is named after the server behind it, see `names`.

    For `brief`, see `TrafficReader`.
    """

    def __init__(self, api: Address, *, brief: bool = False) -> None:
        self.api = api
        self.server = ProxyServer(*api)
        self.wires: dict[str, str] = {}
        """The protocols of links, where they are not recognised by their first bytes."""
        self._reader = TrafficReader(self.wires, brief=brief)
        self._next = 0
        self._next_receipt = 0
        self._listens: dict[Address, Address] = {}
        self.armed: str | None = None
        """The link that has an armed flip."""
        self._receipt: Receipt | None = None

    def through(self, host: str, port: int) -> Address:
        """Return the address that leads to `host`:`port` through the proxy.

        The link is created on first use.
        """
        if (host, port) not in self._listens:
            listen = self._find(host, port)
            self._listens = {
                server: here for server, here in self._listens.items() if here != listen
            }
            self._listens[host, port] = listen
        return self._listens[host, port]

    def leads_here(self, host: str, port: int) -> bool:
        """Return whether that is the address of the proxy itself, or of one of its links."""
        return (host, port) == self.api or (host, port) in self._listens.values()

    def has(self, host: str, port: int) -> bool:
        """Return whether there is a link to that server."""
        return (host, port) in self._listens or next(
            link_names(host, port)
        ) in self.server.proxies()

    def names(self, servers: Iterable[Address]) -> frozenset[str]:
        """Return the names of the links to these servers.

        Raises ValueError if one of them has no link.
        """
        known = {proxy.upstream: name for name, proxy in self.server.proxies().items()}
        wanted = [format_address(*server) for server in servers]
        for missing in (text for text in wanted if text not in known):
            raise ValueError(f"no test connects to {missing}; tests use {', '.join(sorted(known))}")
        return frozenset(known[text] for text in wanted)

    def close(self, listens: Iterable[Address]) -> None:
        """Close the links that listen on these addresses, with all their connections."""
        gone = set(listens)
        for name, proxy in self.server.proxies().items():
            if proxy.address in gone:
                self.server.enable(name, False)

    def _find(self, host: str, port: int) -> Address:
        """Return the link to that server:
        an existing one, one whose server on a random port is gone, or a new one.
        """
        upstream = format_address(host, port)
        known = self.server.proxies()
        for name in link_names(host, port):
            if name not in known:
                return self.server.create(name, upstream, wire="auto", toxics=OBSERVE).address
            if known[name].upstream == upstream:
                return known[name].address
            if is_gone(host, int(known[name].upstream.rpartition(":")[2])):
                return self.server.lead(name, upstream).address
        raise AssertionError("a fixed port has one name")

    def exchange(self, since: float) -> Capture:
        """Return what the links carried since `since` (CLOCK_MONOTONIC seconds).

        Each call continues the previous one.
        An armed flip is removed, so later messages are not changed.
        """
        return self.read(self.passages(), since=since)

    def read(self, passages: Iterable[TrafficEvent], *, since: float = 0.0) -> Capture:
        """Return the messages in these passages, which must be all since the last call."""
        return self._reader.read(passages, since=since)

    def passages(self) -> list[TrafficEvent]:
        """Return what passed the links since the last call, and remove an armed flip."""
        armed, self.armed = self.armed, None
        traffic = self.server.traffic(
            self._next, self._next_receipt, remove=None if armed is None else (armed, FLIP)
        )
        if traffic.passages:
            self._next = traffic.passages[-1].seq + 1
        if traffic.receipts:
            self._next_receipt = traffic.receipts[-1].seq + 1
        self._receipt = next(iter(traffic.receipts), None)
        return traffic.passages

    def arm(self, shot: PlannedFlip) -> None:
        """Arm a flip in the next message that `shot` names."""
        toxic_in(shot.wire, shot.flip).arm(self.server, FLIP)
        self.armed = shot.link

    def arm_at(self, link: str, direction: Direction, aim: Mapping[str, Any]) -> None:
        """Add a flip with these attributes."""
        self.server.add_toxic(link, "bitflip", aim, stream=STREAMS[direction], name=FLIP)
        self.armed = link

    def receipt(self) -> Receipt | None:
        """The receipt of the flip that the last `exchange` removed,
        if the changed bytes reached their receiver.
        """
        deadline = time.monotonic() + DELIVERY_S
        while self._receipt is not None and self._receipt.delivered is None:
            if time.monotonic() > deadline:
                return None
            time.sleep(POLL_S)
            self._receipt = self.server.receipts(since=self._receipt.seq)[0]
        return self._receipt

    def cut(self) -> None:
        """Close every connection; new ones are accepted."""
        for name, proxy in self.server.proxies().items():
            if proxy.enabled:
                self.server.cut(name)
