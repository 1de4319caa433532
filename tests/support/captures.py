"""Turns conversations in the form of `talks.heard` into captured messages."""

from straybit.engine.capture.messages import Capture, TrafficReader
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


def capture_of(*talk: bytes, link: str = "web:server", connection: int = 0) -> Capture:
    """Return what straybit makes of one connection, whose protocol it has to recognise."""
    events = [
        TrafficEvent(
            seq=number,
            t=number,
            proxy=link,
            connection=connection,
            event="data",
            direction=Direction.UP if piece.startswith(b">") else Direction.DOWN,
            data=piece[1:],
        )
        for number, piece in enumerate(talk)
    ]
    return TrafficReader().read(events)
