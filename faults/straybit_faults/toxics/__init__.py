"""Toxics: one per module.

Each class's attributes are the toxic's attributes, and all classes are registered here.
Choose the base class by what the toxic acts on:

- On timing, or on the connection:
  `Toxic`, whose `stage` is a `Stage` that sees bytes as they pass (`limit_data.py`).
  If it passes them on later, use a `HoldingStage`,
  which keeps the queue and the timer (`bandwidth.py`).
- Once, on all open connections: `Sweep`, which the proxy's `sweeper` carries out.
- On bytes of a field, without changing the length: `Content`. Implement `changes` (`setbyte.py`),
  and `aimed` if the place is not random,
  so that one outside the field is refused when the toxic is added.
- On a whole message, to drop, repeat, or replace it: `Whole`. Implement `replace` (`duplicate.py`).
- On the connection, at one message: `Interruption`, which the proxy's `Interrupter` carries out.

The last three inherit the attributes that aim at a message, and the proxy writes their receipts.
If up to eight bits have changed, the flip id in a receipt names these bits instead of the toxic.
Begin the module's docstring with "`NAME`: what it does", which `straybit list faults` prints.
"""

from importlib import import_module

from straybit_faults.toxics.base import Armed, LineClock, Next, Stage, Timer, Toxic
from straybit_faults.toxics.content import Content, Matcher
from straybit_faults.toxics.whole import Whole

__all__ = [
    "TOXICS",
    "Armed",
    "Content",
    "LineClock",
    "Matcher",
    "Next",
    "Stage",
    "Timer",
    "Toxic",
    "Whole",
]

_CLASSES = {
    "bandwidth": "Bandwidth",
    "bitflip": "BitFlip",
    "close_idle": "CloseIdle",
    "delay": "Delay",
    "disconnect": "Disconnect",
    "drop_header": "DropHeader",
    "duplicate": "Duplicate",
    "error_reply": "ErrorReply",
    "hold": "Hold",
    "latency": "Latency",
    "limit_data": "LimitData",
    "loss": "Loss",
    "noop": "Noop",
    "observe": "Observe",
    "outage": "Outage",
    "reorder": "Reorder",
    "reset_peer": "ResetPeer",
    "server_error": "ServerError",
    "setbyte": "SetByte",
    "silence": "Silence",
    "slicer": "Slicer",
    "slow_close": "SlowClose",
    "stale": "Stale",
    "stall": "Stall",
    "swap": "Swap",
    "timeout": "Timeout",
    "truncate": "Truncate",
}
"""The class in each toxic's module; the module's name is the toxic's type in the API."""
TOXICS: dict[str, type[Toxic]] = {
    name: getattr(import_module(f"{__name__}.{name}"), toxic) for name, toxic in _CLASSES.items()
}
"""The class of each toxic by type."""
