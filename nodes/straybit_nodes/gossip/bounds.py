"""`value-bounds`: detects generations and versions that no correct owner can have reached.

Theory of operation.
A generation is the time at which its owner first started, in seconds;
a version counts the owner's heartbeats.
So a generation cannot lie in the future,
and a version cannot exceed the number of heartbeats that fit between its generation and now.
Both bounds are absolute.
A bound on the increase since the last known value would be tighter, but wrong:
after a long partition, every correct entry has increased by a lot.
The same is true for a member that receives an old entry from another member
that was cut off as well.
Cassandra's check (CASSANDRA-8113) compared a generation with the previous one plus a year.
It refused healthy nodes that restarted after more than a year (CASSANDRA-10969),
and was fixed by comparing with the clock instead.

"Now" is the cluster's own calendar:
the member's generation, plus the time since the member first started.
If generations are taken from a clock, this is the actual time;
with the fixed generations of a reference cluster, it is a calendar that begins at that date.
The time since the first start is the largest value according to the wall clock,
the uptime and the member's heartbeats.
So a clock that is set back never makes a correct entry impossible,
and one that is set forward only loosens the bound.
An allowance of one day covers members that first started at different times
with the same fixed generation;
thirty days would accept some flipped bits of a generation that one day detects.

A member can still underestimate its age:
its disk may be new, or its clock was set back and it was down for days.
Then the correct entries of all members exceed its bound, whereas a flip affects only one entry.
So if a majority of all members claims to be older,
this member adopts the smallest age that a majority claims.
With a clock that was set back, the estimate is too low by the time that the member was down.
The cluster may therefore be up to twice as old as this member estimates.
This accepts one more flipped bit,
but no member refuses correct entries if it was down for less than half of the time.
A refused claim counts until its owner sends a possible value again.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypeVar

from straybit_nodes.gossip.messages import DigestRow, GossipEntry

ALLOWANCE_S = 86_400.0
"""A lower value refuses clusters whose members first started further apart.

A higher one accepts more flipped bits.
"""
OLDER = 2.0
"""Allowed ratio of the cluster's age to this member's estimate.

A lower value tolerates less downtime.
"""

V = TypeVar("V", GossipEntry, DigestRow)


class Bounds:
    """The bounds for one member of a cluster of size `members`.

    The member has this `generation`, and first started `age_s` seconds before `now`.
    """

    def __init__(
        self,
        generation: int,
        age_s: float,
        now: float,
        heartbeat_interval_s: float,
        *,
        members: int = 2,
    ) -> None:
        self._generation = generation
        self._began = now - max(age_s, 0.0)
        self._interval = heartbeat_interval_s
        self._members = members
        self._beyond: dict[str, float] = {}

    def sift(self, values: Iterable[V], now: float) -> Iterator[tuple[V, str]]:
        """Yield the impossible values of one message, each with a reason."""
        suspects = [value for value in values if self._is_impossible(value, now)]
        if suspects:
            self._adopt_majority_age(suspects, now)
        for value in suspects:
            if self._is_impossible(value, now):
                yield (
                    value,
                    (
                        f"generation {value.generation} cannot have reached version "
                        f"{value.version} yet"
                    ),
                )

    def _is_impossible(self, value: V, now: float) -> bool:
        latest = self._generation + OLDER * (now - self._began) + ALLOWANCE_S
        if value.generation + value.version * self._interval > latest:
            return True
        self._beyond.pop(value.owner, None)
        return False

    def _adopt_majority_age(self, suspects: Iterable[V], now: float) -> None:
        """Adopt the age that a majority claims, if it is higher."""
        for value in suspects:
            if value.owner in self._beyond or len(self._beyond) < self._members:
                self._beyond[value.owner] = value.generation + value.version * self._interval
        quorum = self._members // 2 + 1
        if len(self._beyond) >= quorum:
            claimed_s = sorted(self._beyond.values(), reverse=True)[quorum - 1] - self._generation
            self._began = min(self._began, now - claimed_s)
