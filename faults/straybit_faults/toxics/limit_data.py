"""`limit_data`: passes `bytes` bytes, then closes the connection."""

from __future__ import annotations

from straybit_faults.toxics.base import Stage, Toxic


class _LimitDataStage(Stage["LimitData"]):
    passed = 0

    def take(self, data: bytes | bytearray | memoryview) -> None:
        rest = max(0, self.toxic.bytes - self.passed)
        if rest:
            self.passed += min(rest, len(data))
            self.next.push(data[:rest])
        if len(data) >= rest:
            self.finish()


class LimitData(Toxic, kw_only=True):
    """`bytes` is per connection, counted from when the toxic is added.

    A negative value counts as 0.
    """

    stage = _LimitDataStage
    bytes: int = 0
