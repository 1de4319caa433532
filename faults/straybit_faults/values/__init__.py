"""Values in messages, such as a price, and the bits whose flip leaves them plausible; pure.

Theory of operation.
A wire says which bytes of a message are data. Each such value is the root of a tree:
a *container*, such as JSON, has members, and a *layer*, such as gzip, hides other bytes.
`values_in` yields the leaves. A leaf has a path that is the same in every run,
its decoded text, and the steps that lead from the bytes on the wire to its own.

A flip is always one bit on the wire. Behind a layer, `flips` tries the bits that may hold the leaf,
decodes the result as the receiver would, and keeps those that leave a plausible value.
"""

from straybit_faults.values.flips import (
    ValueFlip,
    describe_flip,
    leaf_at,
    plausible_bits,
    ranked_flips,
)
from straybit_faults.values.leaf import LARGEST, Leaf
from straybit_faults.values.protocols import about_wire, known_schemes
from straybit_faults.values.text import is_text
from straybit_faults.values.tree import values_in

__all__ = [
    "LARGEST",
    "Leaf",
    "ValueFlip",
    "about_wire",
    "describe_flip",
    "is_text",
    "known_schemes",
    "leaf_at",
    "plausible_bits",
    "ranked_flips",
    "values_in",
]
