"""`reset_peer`: drops all data and resets the connection.

The reset comes `timeout` milliseconds after the first data or the end of the stream.
"""

from __future__ import annotations

from straybit_faults.toxics.base import Stage, Toxic


class _ResetPeerStage(Stage["ResetPeer"]):
    def take(self, data: bytes | bytearray | memoryview) -> None:
        self.end()

    def end(self) -> None:
        if self.timer is None:
            self.wait(self.toxic.timeout / 1000, self.line.reset)

    def update(self) -> None:
        if self.timer is not None:
            self.drop()
            self.end()

    def release(self) -> None:
        if self.timer is not None:  # data was dropped, so the connection cannot continue
            self.line.reset()


class ResetPeer(Toxic, kw_only=True):
    """`timeout` is in milliseconds; 0 or less resets the connection at once."""

    stage = _ResetPeerStage
    timeout: int = 0
