"""The proxy process behind a check: its links, their traffic, and one flip at a time."""

from __future__ import annotations

import os
import secrets
import subprocess
import sys
import time
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from threading import RLock
from typing import Any

from straybit.chaos.faults.flips import toxic_for_wire
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.capture.link_names import is_gone, link_names
from straybit.engine.capture.messages import Capture, TrafficReader
from straybit.target import Address
from straybit_faults.client import STREAMS, ProxyError, ProxyServer
from straybit_faults.proxy.address import format_address
from straybit_faults.proxy.events import MAX_TRAFFIC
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
"""The toxics that record both directions of a link."""

OBSERVE_SAMPLE = [{**toxic, "attributes": {"brief": True, "sample": True}} for toxic in OBSERVE]
"""The same, with only a sample of the rows of a long result."""

FLIP = "flip"
"""The name of the only toxic that changes data."""

DELIVERY_TIMEOUT_S = 0.25
"""How long to wait for the acknowledgement of a flipped byte. A kernel may delay it by 40 ms."""

POLL_INTERVAL_S = 0.002
"""Pause between two requests for a receipt."""

_MONOTONIC_CLOCK = getattr(time, "CLOCK_UPTIME_RAW", time.CLOCK_MONOTONIC)
"""The clock behind `time.monotonic`. Only macOS has the first one."""


def proxy_time() -> float:
    """Return the time on the proxy's clock.

    This equals `time.monotonic()`, unless a test has replaced that function, as freezegun does.
    """
    return time.clock_gettime(_MONOTONIC_CLOCK)


class ProxyProcess:
    """A proxy on loopback that stops when this object is closed, or when this process dies.

    The proxy supports the wires that were registered before it started.
    With `tls_pem`, it ends TLS to servers on loopback; see `ProxyCertificate`.
    Its API then needs `token`.
    """

    def __init__(self, *, tls_pem: bytes | None = None) -> None:
        self.token = "" if tls_pem is None else secrets.token_hex()
        # The proxy exits when the write end of this pipe is closed.
        read_end, self._owner_fd = os.pipe()
        command = [sys.executable, "-P", "-m", "straybit_faults.proxy"]
        command += ["--port", "0", "--owner-fd", str(read_end)]
        if tls_pem is not None:
            command.append("--end-tls")
        # Without SSL_CERT_FILE, aiohttp would load every certificate.
        environment = {**os.environ, "SSL_CERT_FILE": os.devnull}
        if wires := added_wires():
            command += [f"--wire={wire}" for wire in wires]
            environment["PYTHONPATH"] = os.pathsep.join(filter(None, sys.path))
        self._process = subprocess.Popen(
            command,
            pass_fds=[read_end],
            env=environment,
            stdin=subprocess.DEVNULL if tls_pem is None else subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # so that Ctrl-C only reaches the tests
        )
        os.close(read_end)
        if tls_pem is not None:
            self._send_secrets(tls_pem)
        self.address = self._read_address()

    def _send_secrets(self, pem: bytes) -> None:
        pipe, self._process.stdin = self._process.stdin, None  # `communicate` would flush it
        assert pipe is not None
        with suppress(BrokenPipeError), pipe:  # `_read_address` reports an early exit
            pipe.write(f"{self.token}\n".encode() + pem)

    def _read_address(self) -> Address:
        """Wait for the proxy's first line, which ends in http://HOST:PORT."""
        assert self._process.stdout is not None
        first_line = self._process.stdout.readline().decode().strip()
        host, _, port = first_line.rpartition("/")[2].rpartition(":")
        if not port:
            _, errors = self._process.communicate()
            raise ProxyError(f"the proxy did not start: {errors.decode(errors='replace').strip()}")
        return host, int(port)

    def disown(self) -> None:
        """In a forked child, leave the proxy to the parent."""
        os.close(self._owner_fd)

    def close(self) -> None:
        """Stop the proxy, and wait until it has exited."""
        os.close(self._owner_fd)
        self._process.communicate()


class ProxyLinks:
    """The links through one proxy server; each is named after the server behind it, see `names`.

    For `brief` and `sample`, see `TrafficReader`. For `token`, see `ProxyProcess`.
    """

    def __init__(
        self, api: Address, *, brief: bool = False, sample: bool = False, token: str = ""
    ) -> None:
        self.api = api
        self.server = ProxyServer(*api, token=token)
        self.wires: dict[str, str] = {}
        """The protocols of links, where they are not recognised by their first bytes."""
        self._reader = TrafficReader(self.wires, brief=brief, sample=sample)
        self._observe = OBSERVE_SAMPLE if sample else OBSERVE
        self._brief = brief
        self._sample = sample
        self._credential_reader: TrafficReader | None = None
        self._next_event = 0
        self._next_receipt = 0
        self._listen_addresses: dict[Address, Address] = {}
        self._creating = RLock()  # a plain lock would deadlock the greenlets of one thread
        self.armed: str | None = None
        """The link that has an armed flip."""
        self._receipt: Receipt | None = None
        self._focus = "*"  # the results whose rows are needed in the next capture

    def read_as_unknown(self, wires: Collection[str]) -> None:
        """Read these protocols like unknown ones. Call this before the first `exchange`.

        Their own wires still find the credentials that reports have to mask.
        """
        self._credential_reader = self._reader
        self._reader = TrafficReader(
            self.wires, brief=self._brief, sample=self._sample, unknown=wires
        )

    def through(self, host: str, port: int) -> Address:
        """Return the address that leads to `host`:`port` through the proxy.

        The link is created on first use. Several threads may call this at once.
        """
        with self._creating:
            if (host, port) in self._listen_addresses:
                return self._listen_addresses[host, port]
            try:
                listen_address = self._find_or_create(host, port)
            except ProxyError:  # another greenlet or process may have just created the link
                listen_address = self._find_or_create(host, port)
            # The link may have led to another server, which has exited since.
            others = {
                server: address
                for server, address in self._listen_addresses.items()
                if address != listen_address
            }
            # Replace the dictionary in one step: `leads_here` reads it without the lock.
            self._listen_addresses = {**others, (host, port): listen_address}
            return listen_address

    def leads_here(self, host: str, port: int) -> bool:
        """Return whether `host`:`port` is the address of the proxy or of one of its links."""
        return (host, port) == self.api or (host, port) in self._listen_addresses.values()

    def has(self, host: str, port: int) -> bool:
        """Return whether there is a link to that server."""
        if (host, port) in self._listen_addresses:
            return True
        first_name = next(link_names(host, port))
        return first_name in self.server.proxies()

    def names(self, servers: Iterable[Address]) -> frozenset[str]:
        """Return the names of the links to these servers.

        Raises ValueError if one of them has no link.
        """
        names = {proxy.upstream: name for name, proxy in self.server.proxies().items()}
        upstreams = [format_address(*server) for server in servers]
        for upstream in upstreams:
            if upstream not in names:
                in_use = ", ".join(sorted(names))
                raise ValueError(f"no test connects to {upstream}; tests use {in_use}")
        return frozenset(names[upstream] for upstream in upstreams)

    def close(self, listen_addresses: Iterable[Address]) -> None:
        """Close the links that listen on these addresses, with all their connections."""
        to_close = set(listen_addresses)
        for name, proxy in self.server.proxies().items():
            if proxy.address in to_close:
                self.server.enable(name, False)

    def _find_or_create(self, host: str, port: int) -> Address:
        """Return the address of the link to that server.

        A link whose server had a random port and has exited is reused, so that it keeps its name.
        """
        upstream = format_address(host, port)
        proxies = self.server.proxies()
        for name in link_names(host, port):
            if name not in proxies:
                return self.server.create(name, upstream, wire="auto", toxics=self._observe).address
            if proxies[name].upstream == upstream:
                return proxies[name].address
            previous_port = int(proxies[name].upstream.rpartition(":")[2])
            if is_gone(host, previous_port):
                return self.server.lead(name, upstream).address
        raise AssertionError("a fixed port has one name")

    def exchange(self, since: float) -> Capture:
        """Return the captured traffic since `since`, a `proxy_time`.

        Each call continues the previous one.
        An armed flip is removed, so later messages are not changed.
        With `brief`, raises ValueError if the proxy had no room for all of this traffic.
        """
        first_unread = self._next_event
        events = self.passages()
        has_lost_events = bool(events) and events[0].seq > first_unread and events[0].t >= since
        if has_lost_events and self._brief:
            raise ValueError(
                f"one run has more than {MAX_TRAFFIC >> 20} MiB of messages, not counting the rows "
                "of long results and the ends of long messages; check it with less data"
            )
        focus, self._focus = self._focus, "*"
        if self._credential_reader is not None:
            self._credential_reader.read(events, since=since, focus=focus)
        return self._reader.read(events, since=since, focus=focus)

    def read(self, events: Iterable[TrafficEvent], *, since: float = 0.0) -> Capture:
        """Return the messages in these events, which must be all events since the last call."""
        return self._reader.read(events, since=since)

    def passages(self) -> list[TrafficEvent]:
        """Return the traffic events since the last call, and remove an armed flip."""
        armed_toxic = None if self.armed is None else (self.armed, FLIP)
        self.armed = None
        traffic = self.server.traffic(self._next_event, self._next_receipt, remove=armed_toxic)
        if traffic.passages:
            self._next_event = traffic.passages[-1].seq + 1
        if traffic.receipts:
            self._next_receipt = traffic.receipts[-1].seq + 1
        self._receipt = next(iter(traffic.receipts), None)
        return traffic.passages

    def arm(self, planned: PlannedFlip) -> None:
        """Arm a flip in the next message that `planned` names."""
        toxic_for_wire(planned.wire, planned.flip).arm(self.server, FLIP)
        self.armed = planned.link
        if planned.by_path is None:  # a value that varies is looked for in other messages too
            self._focus = planned.kind

    def arm_at(self, link: str, direction: Direction, aim: Mapping[str, Any]) -> None:
        """Add a flip with these attributes."""
        self.server.add_toxic(link, "bitflip", aim, stream=STREAMS[direction], name=FLIP)
        self.armed = link

    def has_fired(self) -> bool:
        """Return whether the armed flip has hit its message."""
        return bool(self.server.receipts(toxic=FLIP, since=self._next_receipt))

    def receipt(self) -> Receipt | None:
        """Return the receipt of the flip that the last `exchange` removed.

        Return None unless the changed bytes reached their receiver.
        """
        deadline = proxy_time() + DELIVERY_TIMEOUT_S
        while self._receipt is not None and self._receipt.delivered is None:
            if proxy_time() > deadline:
                return None
            time.sleep(POLL_INTERVAL_S)
            self._receipt = self.server.receipts(since=self._receipt.seq)[0]
        return self._receipt

    def cut(self) -> None:
        """Close every connection; new ones are accepted."""
        for name, proxy in self.server.proxies().items():
            if proxy.enabled:
                self.server.cut(name)
