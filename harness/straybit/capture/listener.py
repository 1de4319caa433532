"""Record the messages on some links of a running system, to choose flips from them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from straybit.capture.messages import CapturedMessage, TrafficReader
from straybit_faults.client import ProxyServer


class Listener:
    """Turns what a proxy records into messages. Methods raise ProxyError.

    The links need the toxic `observe`. `take_datagrams` returns the new messages over UDP.
    For `wires` and `in_pieces`, see `TrafficReader`.
    """

    def __init__(
        self,
        proxy: ProxyServer,
        wires: Mapping[str, str] = {},
        *,
        take_datagrams: Callable[[], Iterable[CapturedMessage]] = tuple,
        in_pieces: bool = False,
    ) -> None:
        self._proxy = proxy
        self._reader = TrafficReader(wires, in_pieces=in_pieces)
        self._take_datagrams = take_datagrams
        self._next_event = 0

    def start_over(self, links: Iterable[str]) -> None:
        """Close the connections of these links, so that the next ones are read from their start."""
        for link in links:
            self._proxy.cut(link)
        self.take()

    def take(self) -> list[CapturedMessage]:
        """Return the messages since the last call, in order."""
        events = self._proxy.traffic(self._next_event).passages
        if events:
            self._next_event = events[-1].seq + 1
        messages = [*self._reader.read(events).messages, *self._take_datagrams()]
        return sorted(messages, key=lambda message: message.at)
