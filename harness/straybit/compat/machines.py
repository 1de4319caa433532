"""The `machines` that programs for versions 0.5 to 0.7 pass to `Cluster`."""

from __future__ import annotations

from typing import Any


class OneByOneMachines:
    """Adapts machines whose methods take one name to `Machines`.

    The members of a group are killed or paused one after another, as in those versions.
    """

    def __init__(self, machines: Any) -> None:
        self._machines = machines

    def __getattr__(self, name: str) -> Any:
        """Pass on the other methods, which a user's own faults call through `site.machines`."""
        return getattr(self._machines, name)

    def kill(self, *names: str) -> None:
        """See Machines."""
        for name in names:
            self._machines.kill(name)

    def pause(self, *names: str) -> None:
        """See Machines."""
        for name in names:
            self._machines.pause(name)

    def terminate(self, name: str) -> None:
        """See Machines. Until 0.6, this was called `stop`."""
        terminate = getattr(self._machines, "terminate", None) or self._machines.stop
        terminate(name)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Machines. Until 0.6, `wait` had no default."""
        self._machines.start(name, wait=wait)
