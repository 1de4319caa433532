"""Wait for services to start:
poll at short intervals, within a time limit, and give up if a service dies.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from tenacity import RetryCallState, Retrying, retry_if_exception_type, stop_after_delay, wait_fixed

from straybit.backends import BackendError
from straybit.target import Exit
from straybit_faults.client import ProxyError, ProxyServer

POLL_S = 0.01
"""Polling interval; a shorter one takes processor time from the processes that are starting."""


class Watched(Protocol):
    """Knows whether a service is still running."""

    def ended(self, name: str) -> Exit | None:
        """Return the service's exit, or None if it is still running."""

    def last_words(self, name: str) -> str:
        """Return the last lines that the service wrote."""


def await_proxy(
    proxy: ProxyServer, name: str, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Return when the proxy server answers. Raises BackendError."""
    await_call(proxy.version, name, watched, budget_s, every_s, ProxyError)


def await_call(
    look: Callable[[], object],
    name: str,
    watched: Watched,
    budget_s: float,
    every_s: float,
    error: type[Exception],
) -> None:
    """Return when `look` no longer raises `error`.

    Raises BackendError if the service dies or `budget_s` pass.
    """

    def gives_up(state: RetryCallState) -> bool:
        return stop_after_delay(budget_s)(state) or watched.ended(name) is not None

    try:
        Retrying(
            retry=retry_if_exception_type(error),
            wait=wait_fixed(every_s),
            stop=gives_up,
            reraise=True,
        )(look)
    except error as reason:
        exit = watched.ended(name)
        late = f"was not ready within {budget_s:g} s ({reason})"
        why = f"ended with {exit.status} before it was ready" if exit else late
        raise BackendError(f"{name} {why}; its last words:\n{watched.last_words(name)}") from None
