"""The parameters and mechanisms of the gossip model.

Each description says what a higher or lower value does.
"""

from __future__ import annotations

import msgspec


class Rules(msgspec.Struct, frozen=True):
    """The parameters and switches that cause the collapse of July 2008. The defaults reproduce it.

    In parentheses are the ranges in which a simulation of 8 to 1,000 servers collapsed
    for 20 of 20 seeds.
    Each switch removes one mechanism; a test removes each of them in turn and finds no collapse.
    """

    gossip_interval_s: float = 0.15
    """Time between exchanges that a member starts by itself;
    lower spreads news sooner and costs CPU (0.1-0.2).
    """
    heartbeat_interval_s: float = 0.5
    """Time between increases of a member's own version; lower reopens cases more often (0.25-2)."""
    slots: int | None = 6
    """Number of slots for outbound work; with None, there is no limit and no collapse (4-16)."""
    queue: int = 256
    """Maximum number of outbound jobs waiting for a slot.

    32 is too few for a collapse (from 128).
    """
    connect_timeout_s: float = 0.5
    """Time lost on an address where nobody answers; at most half the client's deadline (0.25-1)."""
    tell_count: int = 2
    """Number of random peers that are told about a failure; 0 means no rumours (1-6).

    With 3 and two retries, removing the limit on slots
    or refusing unknown addresses at once causes about 2,000
    connections per second. Two cores cannot handle these:
    the cluster would fail for lack of CPU, which proves nothing.
    The defaults cause fewer than 500.
    """
    deadline_s: float = 1.0
    """A client's deadline for one request;
    deadlines within the cluster are smaller shares of it (0.5-2).
    """
    verify_retries: int = 1
    """Number of retries after a failed exchange.

    0, together with `tell_count` 0, stops the storm (1-2).
    """
    verify_after_s: float = 0.2
    """Time between a failure and the next verification."""
    silent_after: int = 10
    """Own heartbeats without news of a member until it is contacted directly;
    must exceed slow spells (5-40).
    """
    gossip_before_request: bool = True
    """Exchange state before each request between storage nodes, which also needs a place.

    False decouples the two.
    """
    slow_failure: bool = True
    """Treat an address outside the dial table as a black hole until the timeout.

    False refuses it at once.
    """
    reopen_on_news: bool = True
    """Remove the mark of a peer and verify it if a newer entry for it arrives."""
    reopen_on_contact: bool = True
    """Remove the mark of a peer and verify it if it sends a message."""
    owner_refutes: bool = False
    """If True, an owner corrects wrong entries about its address
    and status instead of accepting them.
    """

    def patient(self, factor: float) -> Rules:
        """Return these rules with timeouts and deadlines multiplied by `factor`.

        This suits a host that may stall.
        """
        return msgspec.structs.replace(
            self,
            connect_timeout_s=self.connect_timeout_s * factor,
            deadline_s=self.deadline_s * factor,
        )

    def slowed(self, factor: float) -> Rules:
        """Return these rules in slow motion: all intervals and timeouts multiplied by `factor`."""
        return msgspec.structs.replace(
            self.patient(factor),
            gossip_interval_s=self.gossip_interval_s * factor,
            heartbeat_interval_s=self.heartbeat_interval_s * factor,
            verify_after_s=self.verify_after_s * factor,
        )
