"""Run trials on a worker: in this process, in a process of a pool, or on a Dask cluster."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from importlib.metadata import version
from multiprocessing import util
from typing import Protocol

from straybit.engine.experiment.model import Probe
from straybit.journal.records import Trial
from straybit.search.campaign.spec import TrialSpec

Records = tuple[Trial, ...]
"""The records of all attempts at one trial. The last one counts."""


class TrialPlayer(Protocol):
    """Runs trials on systems that keep running between trials."""

    def attempts(self, backend: str, spec: TrialSpec) -> Records:
        """Run a trial and return all attempts. The last one counts."""

    def close(self) -> None:
        """Stop all systems."""


NewPlayer = Callable[[], TrialPlayer]
"""A factory of players. It must be a module-level class or function that workers can import."""

_TRIAL_LOCK = threading.Lock()
"""A Dask worker may have several threads, but a system can run only one trial at a time."""


@dataclass(frozen=True)
class WorkerDriver:
    """Passes each trial to the player of the process in which the driver runs.

    The player decides which trials to repeat, because only the player knows its system's history.
    After a delayed effect, the player also corrects the records of earlier trials.
    """

    new_player: NewPlayer
    backend: str

    def run(self, probe: Probe[TrialSpec], /) -> Records:
        """Run one trial. Raises FlipIdError and BackendError."""
        with _TRIAL_LOCK:
            return _player(self.new_player).attempts(self.backend, probe.fault)


@cache
def _player(new_player: NewPlayer) -> TrialPlayer:
    """Return this process's player."""
    player = new_player()
    # Use Finalize, because pool processes exit without running atexit handlers.
    util.Finalize(player, player.close, exitpriority=100)
    return player


def close_player(new_player: NewPlayer) -> None:
    """Stop the systems that this process keeps running."""
    _player(new_player).close()


def installed_version() -> str:
    """Return the version of straybit on the machine that runs this function."""
    return version("straybit")
