"""Record all messages between the nodes, and find the wrong values that a node sends on."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.records import SentOn
from straybit.engine.capture.listener import Listener
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.wrong_values import wrong_value_of
from straybit.quoting import gate
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.network.node_names import ALL_LINKS
from straybit.targets.compose.network.traffic import TEST, link_nodes, sender_and_receiver
from straybit_faults.receipt import Receipt

MAX_MESSAGES = 20_000
MAX_BYTES = 64 * 2**20
"""The most bytes of recorded messages. Beyond that, the oldest messages are forgotten."""


class LinkTracer:
    """Records the messages on all links between nodes. Methods raise ProxyError."""

    def __init__(self, links: ComposeLinks) -> None:
        self._links = links
        self._listener = Listener(links.server, take_datagrams=links.take_datagrams, in_pieces=True)
        self._messages: deque[CapturedMessage] = deque()
        self._size = 0

    def start(self) -> None:
        """Start recording the traffic on all links. The first call makes all nodes reconnect."""
        links = self._links
        if ALL_LINKS in links.observed:
            return
        if links.link_set(ALL_LINKS) is None:
            raise UnsupportedError(
                "recording all links needs proxies that are attached to the containers, "
                "and straybit cannot attach on this engine. See `straybit doctor`."
            )
        links.observe(ALL_LINKS)
        self._listener.start_over(links.connected_between_nodes())

    def messages(self, since: float = 0.0) -> list[CapturedMessage]:
        """Return the recorded messages between nodes from the time `since` on, in order."""
        for message in self._listener.take():
            if TEST not in link_nodes(message.link):
                self._messages.append(message)
                self._size += len(message.data)
        while len(self._messages) > MAX_MESSAGES or self._size > MAX_BYTES:
            self._size -= len(self._messages.popleft().data)
        recent = [message for message in self._messages if message.at >= since]
        return sorted(recent, key=lambda message: message.at)

    def find_sent_on(self, receipts: Sequence[Receipt]) -> Iterator[SentOn]:
        """Yield evidence of each flip whose corrupted value was passed on to a third node."""
        messages = self.messages()
        return filter(None, (trace(receipt, messages) for receipt in receipts))


def trace(receipt: Receipt, messages: Sequence[CapturedMessage]) -> SentOn | None:
    """Return a recorded message's proof that a node passed on a value corrupted by a flip.

    The proof is a later message with that value to a third node. Return None if there is none.

    A message back to the sender proves nothing, because an error may quote what it rejects.
    """
    wrong = wrong_value_of(receipt)
    if wrong is None or wrong.may_come_by_itself or receipt.sent is None:
        return None
    source, node = sender_and_receiver(receipt.proxy, receipt.direction)
    first_index = None
    for index, message in enumerate(messages):
        sender, receiver = sender_and_receiver(message.link, message.direction)
        if sender != node or message.at <= receipt.sent or not wrong.is_in(message):
            continue
        first_index = index if first_index is None else first_index
        if receiver == source:
            continue
        if wrong.is_explained_by(messages[:first_index]):
            return None
        return SentOn(
            receipt=receipt.seq, sender=node, receiver=receiver, value=gate.mask(str(wrong))
        )
    return None
