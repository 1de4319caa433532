"""Which new container takes the place of which old one. This module does no I/O.

Compose 2 creates the new container first, then stops and removes the old one, and starts the new.
`docker compose rm` and `up` do the same in another order.
Either way, the new container has the project, the service and the number of the old one.
"""

from __future__ import annotations

import signal
from collections.abc import Mapping
from typing import NamedTuple

from straybit.backends.containers.containers import NUMBER, ONE_OFF, SERVICE
from straybit.targets.compose.containers.application import PROJECT

SUBSTITUTES = "straybit.substitutes"
"""The label of a container that straybit runs instead of another, with the name of that one."""


class _Place(NamedTuple):
    project: str
    service: str
    number: str


class Succession:
    """Tracks the new containers that compose has created to replace those of nodes.

    `labels` has the Docker labels of each node's present container.
    """

    def __init__(self, labels: Mapping[str, Mapping[str, str]]) -> None:
        self._names = {place: name for name in labels if (place := _place_of(labels[name]))}
        self.waiting: dict[str, str] = {}
        """For each name, the id of the container that was created to replace its current one."""
        self.removed: set[str] = set()
        """The names whose current container no longer exists."""

    def name_for(self, labels: Mapping[str, str]) -> str:
        """Return the node whose container a new one with these labels would replace, or ""."""
        place = _place_of(labels)
        return "" if place is None else self._names.get(place, "")

    def take_successor(self, name: str) -> str:
        """Return the id of the container that replaces a node's removed one, or an empty string.

        Each replacement is returned only once.
        """
        if name not in self.removed or name not in self.waiting:
            return ""
        self.removed.remove(name)
        return self.waiting.pop(name)


def _place_of(labels: Mapping[str, str]) -> _Place | None:
    if labels.get(ONE_OFF) != "False" or SUBSTITUTES in labels:
        return None
    return _Place(labels.get(PROJECT, ""), labels.get(SERVICE, ""), labels.get(NUMBER, ""))


def is_stop_signal(sent: str, stop_signal: str) -> bool:
    """Return whether a signal stops a container, rather than making it reload, for example.

    Both are names or numbers. `stop_signal` is the container's own, and is empty for the default.
    """
    return signal_number(sent) in (signal.SIGKILL, signal_number(stop_signal or "SIGTERM"))


def signal_number(text: str) -> int | None:
    """Return a signal's number on Linux; None for a real-time one, which only stops systemd."""
    if text.isdigit():
        return int(text) if int(text) < _FIRST_REAL_TIME_SIGNAL else None
    return _LINUX_SIGNALS.get(text.upper().removeprefix("SIG"))


_FIRST_REAL_TIME_SIGNAL = 32
_LINUX_SIGNALS = {
    "HUP": 1,
    "INT": 2,
    "QUIT": 3,
    "KILL": 9,
    "USR1": 10,
    "USR2": 12,
    "TERM": 15,
    "WINCH": 28,
    "PWR": 30,
}
"""The signals that images use for stopping. This machine may number them differently."""
