"""A flip or a toxic as the fault of a trial."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

import msgspec
from typing_extensions import override

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.flips import AttachedLinks, check_flip, toxic_of
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.slow_motion import slow_down_toxic
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip, ToxicAim
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import TOXICS
from straybit_faults.toxics.content import Content
from straybit_faults.wire import Direction


def selects_messages(kind: str, attributes: Mapping[str, object]) -> bool:
    """Return whether a fault in the proxy hits single messages, and not a whole connection."""
    return "message" in attributes or issubclass(TOXICS.get(kind, object), Content)


class LinkFault(Fault):
    """A fault that the proxy of one link applies to its traffic, such as a flip or a delay.

    Methods raise ProxyError.
    """

    is_disruptive = False
    needs_trial = True

    def __init__(self, flip: Flip) -> None:
        self.flip = self._flip = flip
        self.name = str(flip)
        self.services = (flip.receiver,)
        self.links = (str(flip.link),)
        self.is_control = flip.control

    @override
    def join(self, system: InstrumentedSystem, label: str) -> None:
        """Check that the flip fits the system's links, and prepare the proxy's rule for it.

        Raises FlipIdError for an impossible flip.
        """
        check_flip(self._flip, system.backend.links)
        toxic = toxic_of(self._flip, system.backend.links)
        attributes = slow_down_toxic(toxic.kind, toxic.attributes, system.slow_motion)
        self.only_delays = toxic.kind in ("stall", "hold")
        self.selects_messages = self.only_delays or selects_messages(toxic.kind, attributes)
        self._system = system
        self._proxy = system.backend.proxy
        self._toxic = msgspec.structs.replace(toxic, attributes=attributes)
        self._toxic_name = label  # so that a receipt belongs to one fault
        self._has_matched = False
        self._read_errors = ""

    @override
    def apply(self) -> None:
        try:
            self._toxic.arm(self._proxy, self._toxic_name)
        except BaseException:
            with suppress(ProxyError):  # the proxy may add a toxic even if the request times out
                self.revert()
            raise

    @override
    def receipts(self) -> list[Receipt]:
        on_link = self._proxy.receipts(self._toxic.link)
        receipts = [receipt for receipt in on_link if receipt.toxic == self._toxic_name]
        self._has_matched = bool(receipts)
        if receipts and not isinstance(self._flip.aim, ToxicAim):  # a flip hits only once
            self.selects_messages = False
        return list(map(self._without_ack_of_front_proxy, receipts))

    @override
    def revert(self) -> None:
        if not self._has_matched:
            # Ask now, because the proxy forgets a toxic when it is removed.
            self._read_errors = self._fetch_read_errors()
        self._proxy.remove_toxic(self._toxic.link, self._toxic_name)

    @override
    def explain_miss(self) -> str:
        lines = [self._why_missed()]
        links = self._system.backend.links
        if isinstance(links, AttachedLinks):
            with suppress(ProxyError):
                lines.append(links.suggest_flip(self._flip))
        return "\n".join(filter(None, lines))

    def _why_missed(self) -> str:
        with suppress(ProxyError):  # not every proxy can tell
            if reason := self._proxy.missed(self._toxic_name) or self._read_errors:
                return reason
        reason = f"no message matched {self.name}"
        if messages_seen := self._system.came(self._toxic.link):
            reason += f"; messages seen on that link: {messages_seen}"
        return reason

    def _without_ack_of_front_proxy(self, receipt: Receipt) -> Receipt:
        """Remove the delivery time from a flipped reply's receipt if it passes a second proxy.

        The acknowledgement then came from that proxy, and does not prove that the reply arrived.
        """
        if not self._system.backend.fronted or receipt.direction == Direction.UP:
            return receipt
        return msgspec.structs.replace(receipt, delivered=None)

    def _fetch_read_errors(self) -> str:
        """Return why the proxy could not parse the traffic that this fault was to hit, or ""."""
        try:
            proxies = self._proxy.proxies()
        except ProxyError:  # not every proxy can tell
            return ""
        reasons: dict[str, int] = {}
        for proxy in proxies.values():
            for toxic in proxy.toxics:
                if toxic.name == self._toxic_name:
                    reasons |= toxic.unread
        return "; ".join(reasons)
