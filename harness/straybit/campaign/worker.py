"""Play trials on a worker: in this process, in a process of a pool, or on a Dask cluster."""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import cache
from importlib.metadata import version
from multiprocessing import util
from typing import Protocol

from straybit.campaign.spec import TrialSpec
from straybit.journal.records import Trial

Attempts = tuple[Trial, ...]
"""All attempts at one trial, of which the last one counts."""


class TrialPlayer(Protocol):
    """Plays trials on systems that keep running between trials."""

    def attempts(self, backend: str, spec: TrialSpec) -> Attempts:
        """Play a trial and return all attempts. The last one counts."""

    def close(self) -> None:
        """Stop all systems."""


NewPlayer = Callable[[], TrialPlayer]
"""Creates a player: a class or function of a module that workers can import."""
_TURN = threading.Lock()
"""Held during a trial: a Dask worker may have several threads,
but a system can play only one trial at a time.
"""


@cache
def _player(new_player: NewPlayer) -> TrialPlayer:
    """Return this process's player."""
    player = new_player()
    util.Finalize(
        player, player.close, exitpriority=100
    )  # processes of a pool exit without running atexit handlers
    return player


def play(new_player: NewPlayer, backend: str, spec: TrialSpec) -> Attempts:
    """Play one trial in this process, on a system that keeps running for the next one.

    Raises FlipIdError and BackendError.
    """
    with _TURN:
        return _player(new_player).attempts(backend, spec)


def close_player(new_player: NewPlayer) -> None:
    """Stop the systems that this process keeps running."""
    _player(new_player).close()


def this_version() -> str:
    """Return the version of straybit on the machine that runs this function."""
    return version("straybit")
