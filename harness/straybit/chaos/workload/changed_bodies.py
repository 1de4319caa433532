"""Recognize the toxics of a faulty balancer among the flips of a trial."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from straybit_faults.flip import Flip, ToxicAim
from straybit_faults.wire import Direction

S3_UPLOAD = "PUT /*/*"
"""The pattern with which a flip selects the requests that upload an S3 object."""
S3_DOWNLOAD = "GET /*/*"
MIN_RATE = 0.0001
"""The lowest share of uploads that a faulty balancer may change.

Finding a key that it selects takes `1 / rate` hashes.
"""


class ChangedBodies(msgspec.Struct, frozen=True):
    """The links on which a simulated faulty balancer corrupts S3 bodies, and how often."""

    links: tuple[str, ...] = ()
    rate: float = 1.0


def find_changed_bodies(flips: Iterable[Flip], direction: Direction) -> ChangedBodies:
    """Return the links on which a trial's flips simulate a balancer that corrupts S3 bodies.

    A command that replays the trial lists only the flips, and does not name the balancer.
    """
    expected = {"message": "request", "identity": S3_UPLOAD, "field": "body"}
    if direction is Direction.DOWN:
        expected |= {"message": "reply", "identity": S3_DOWNLOAD}
    rates = {}
    for flip in flips:
        if not isinstance(flip.aim, ToxicAim) or flip.aim.toxic != "setbyte":
            continue
        attributes = dict(flip.aim.attributes)
        if attributes == {**expected, "every": "1"}:
            rates[str(flip.link)] = 1.0
        elif (rate := float(attributes.pop("rate", 0))) >= MIN_RATE and attributes == expected:
            rates[str(flip.link)] = rate
    return ChangedBodies(tuple(rates), min(rates.values(), default=1.0))
