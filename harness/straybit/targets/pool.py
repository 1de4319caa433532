"""Keep systems running between trials."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable
from contextlib import AbstractContextManager, ExitStack
from typing import Any, Protocol, TypeVar

from straybit.waiting import waiting_for


class Reusable(Protocol):
    """A running system that can be reused while it is clean."""

    def prove_clean(self) -> bool:
        """Return whether the system is equivalent to a newly started one."""


class Closable(Protocol):
    """Something that the systems of a pool share."""

    def close(self) -> None:
        """Release it."""


class Renewable(ABC):
    """A system that the pool tries to reset before it starts a replacement."""

    @abstractmethod
    def renew(self) -> bool:
        """Try to reset the system to its initial state, and return whether that succeeded."""


R = TypeVar("R", bound=Reusable)
C = TypeVar("C", bound=Closable)


class Pool:
    """Keeps up to `size` systems running.

    Each system is started by entering a context manager, and stopped by exiting it.
    """

    def __init__(self, size: int = 1) -> None:
        self._size = size
        self._running: dict[Hashable, tuple[Any, ExitStack]] = {}
        self._possibly_damaged: set[Hashable] = set()
        self._shared: dict[type, Any] = {}

    def shared(self, kind: type[C], *arguments: object) -> C:
        """Return the one instance of a class, which is closed after the last system.

        The first call makes it with its `arguments`.
        """
        if kind not in self._shared:
            self._shared[kind] = kind(*arguments)
        instance: C = self._shared[kind]
        return instance

    def get(
        self,
        key: Hashable,
        start: Callable[[], AbstractContextManager[R]],
        *,
        fits: Callable[[R], bool] = lambda _: True,
    ) -> R:
        """Return the running system for `key` if it `fits`, and is clean.

        Otherwise, stop it and start a new one.
        If there is no room for a new system, stop the oldest one first.
        """
        is_trusted = key not in self._possibly_damaged
        self._possibly_damaged.discard(key)
        if key in self._running and not fits(self._running[key][0]):
            self._stop(key)
        if key in self._running:
            running: R = self._running[key][0]
            with waiting_for("a clean state after the last test"):
                if is_trusted and running.prove_clean():
                    return running
                if isinstance(running, Renewable) and running.renew():
                    return running
            self._stop(key)

        while len(self._running) >= self._size:
            oldest_key = next(iter(self._running))
            self._stop(oldest_key)
        with ExitStack() as stack:
            with waiting_for("the services to start"):
                system = stack.enter_context(start())
            self._running[key] = system, stack.pop_all()
        return system

    def forget(self, key: Hashable) -> None:
        """Mark the system for `key` as possibly damaged, so that `get` renews or replaces it."""
        self._possibly_damaged.add(key)

    def stop_systems(self) -> None:
        """Stop the running systems, and keep what they share."""
        for key in list(self._running):
            self._stop(key)

    def close(self) -> None:
        """Stop every system, oldest first.

        If one cannot be stopped, stop the others before raising its error.
        """
        with ExitStack() as stack:
            while self._shared:
                stack.callback(self._shared.popitem()[1].close)
            for key in reversed(self._running):
                stack.callback(self._stop, key)

    def _stop(self, key: Hashable) -> None:
        _, stack = self._running.pop(key)
        with waiting_for("the services to be cleaned up"):
            stack.close()
