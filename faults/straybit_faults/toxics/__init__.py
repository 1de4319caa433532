"""Toxics: one per module. Each class's attributes are the toxic's attributes, and all classes are registered here."""

from importlib import import_module

from straybit_faults.toxics.base import Armed, LineClock, Next, Stage, Timer, Toxic, ToxicLine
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
    "ToxicLine",
    "Whole",
]

_CLASSES = {
    "bandwidth": "Bandwidth",
    "bitflip": "BitFlip",
    "delay": "Delay",
    "drop_header": "DropHeader",
    "duplicate": "Duplicate",
    "latency": "Latency",
    "limit_data": "LimitData",
    "loss": "Loss",
    "noop": "Noop",
    "observe": "Observe",
    "reorder": "Reorder",
    "reset_peer": "ResetPeer",
    "setbyte": "SetByte",
    "slicer": "Slicer",
    "slow_close": "SlowClose",
    "stale": "Stale",
    "swap": "Swap",
    "timeout": "Timeout",
    "truncate": "Truncate",
}
"""The class in each toxic's module; the module's name is the toxic's type in the API."""
TOXICS: dict[str, type[Toxic]] = {
    name: getattr(import_module(f"{__name__}.{name}"), toxic) for name, toxic in _CLASSES.items()
}
"""The class of each toxic by type."""
