"""Latency, jitter and loss of a simulated network, drawn from its seed."""

from __future__ import annotations

import msgspec


class Noise(msgspec.Struct, frozen=True, kw_only=True):
    """The latency, jitter and loss of one network.

    Within one direction of one connection messages keep their order, as TCP keeps it;
    between connections `jitter_s` lets later ones overtake.
    After a message is lost, nothing more arrives on its connection; only timeouts detect that.
    """

    latency_s: float = 0.001
    """One way; 1 ms is what a proxy on one machine costs."""
    jitter_s: float = 0.0
    """Largest extra delay, drawn for each message; a higher value reorders more messages."""
    loss: float = 0.0
    """Share of the messages that are lost."""

    def __post_init__(self) -> None:
        """Raises ValueError for a negative time, or a loss that is not between 0 and 1."""
        if self.latency_s < 0 or self.jitter_s < 0 or not 0 <= self.loss <= 1:
            raise ValueError(f"{self} is invalid: times must be 0 or more, and the loss between 0 and 1")


FAIR = Noise(jitter_s=0.002)
"""The noise of loopback on one machine.

Without jitter, two nodes that ask a third at the same moment stay in step for ever, and never have news for each other.
"""
