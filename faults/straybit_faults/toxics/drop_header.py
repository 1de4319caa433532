"""`drop_header`: removes a header line from a message."""

from __future__ import annotations

import re

from straybit_faults.aim import check_aim
from straybit_faults.toxics.whole import Claim, Copies, Memory, Whole
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire


class DropHeader(Whole, kw_only=True, omit_defaults=True):
    """`name` is case-insensitive.

    If a message has several such headers, only the first is removed.
    """

    name: str = ""

    def check(self, direction: Direction) -> None:
        """Raise ValueError without a valid header name, or if headers cannot be removed."""
        super().check(direction)
        if not re.fullmatch(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+", self.name):
            raise ValueError(f"name must be a header name, such as Content-MD5, not {self.name!r}")
        if self.wire == "http2":
            raise ValueError(
                "the headers of http2 are not lines, and none can be removed: "
                "later ones refer to them"
            )
        check_aim(
            find_wire(self.wire or ""),
            direction,
            self.message or "",
            field=f"header.{self.name.lower()}",
        )

    @property
    def fault(self) -> str:
        """Return the fault's name in flip ids."""
        return f"drop_header:{self.name.lower()}"

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the message without the header's line."""
        copy = claim.copy
        field = copy.message.field(f"header.{self.name.lower()}")
        if field is None or copy.place(field.at) is None:
            raise ValueError(f"{copy.message.kind} has no header {self.name}")
        copy.remove(
            copy.original.rindex(b"\n", 0, field.at) + 1, copy.original.index(b"\n", field.at) + 1
        )
        return (copy,)
