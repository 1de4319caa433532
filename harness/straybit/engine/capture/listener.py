"""Record the messages on some links of a running system, to choose flips from them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager

from straybit.engine.capture.messages import CapturedMessage, TrafficReader
from straybit_faults.client import ProxyServer


class Listener:
    """Turns what a proxy records into messages. Methods raise ProxyError.

    The links need the toxic `observe`. `take_datagrams` returns the new messages over UDP.
    With `only`, the connections of all other links are ignored.
    For `wires` and `in_pieces`, see `TrafficReader`.
    """

    def __init__(
        self,
        proxy: ProxyServer,
        wires: Mapping[str, str] = {},
        *,
        take_datagrams: Callable[[], Iterable[CapturedMessage]] = tuple,
        in_pieces: bool = False,
        only: Collection[str] | None = None,
    ) -> None:
        self._only = only
        self._proxy = proxy
        self._reader = TrafficReader(wires, in_pieces=in_pieces)
        self._take_datagrams = take_datagrams
        self._next_event = 0

    def start_over(self, links: Iterable[str]) -> None:
        """Close the connections of these links, so that the next ones are read from their start."""
        for link in links:
            self._proxy.cut(link)
        self.take()

    def take(self, since: float = 0.0) -> list[CapturedMessage]:
        """Return the messages since the last call, in order; none that began before `since`."""
        events = self._proxy.traffic(self._next_event).passages
        if events:
            self._next_event = events[-1].seq + 1
        if self._only is not None:
            events = [event for event in events if event.proxy in self._only]
        messages = list(self._reader.read(events, since=since).messages)
        messages += [message for message in self._take_datagrams() if message.at >= since]
        return sorted(messages, key=lambda message: message.at)


@contextmanager
def listen(proxy: ProxyServer, wires: Mapping[str, str]) -> Iterator[Listener]:
    """Record the links in `wires` during the block, on new connections. Raises ProxyError."""
    with ExitStack() as stack:
        for link in wires:
            stack.enter_context(proxy.observe(link))
            proxy.cut(link)
        yield Listener(proxy, wires, only=wires)
