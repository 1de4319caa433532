"""`timeout`: drops all data and closes the connection.

It closes after `timeout` milliseconds, or when the toxic is removed.
"""

from __future__ import annotations

from straybit_faults.toxics.base import Armed, Stage, Toxic, ToxicLine


class _TimeoutStage(Stage["Timeout"]):
    def __init__(self, armed: Armed[Timeout], line: ToxicLine) -> None:
        super().__init__(armed, line)
        self.update()  # the time starts now; data does not restart it

    def take(self, data: bytes | bytearray | memoryview) -> None:
        pass

    def end(self) -> None:
        self.finish()

    def update(self) -> None:
        self.drop()
        if self.toxic.timeout > 0:
            self.wait(self.toxic.timeout / 1000, self.finish)

    def release(self) -> None:
        self.drop()
        self.finish()


class Timeout(Toxic, kw_only=True):
    """The time starts with the connection, the toxic or its last update.

    0 or less waits until the toxic is removed.
    """

    stage = _TimeoutStage
    timeout: int = 0
