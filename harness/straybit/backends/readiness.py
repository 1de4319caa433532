"""Poll a service until it is ready, it exits, or time runs out."""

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
    """A source of the exits and the output of services."""

    def ended(self, name: str) -> Exit | None:
        """Return the service's exit, or None if it is still running."""

    def last_output(self, name: str) -> str:
        """Return the last lines that the service wrote."""


def await_proxy(
    proxy: ProxyServer, name: str, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Wait until the proxy server responds. Raises BackendError."""
    await_call(proxy.version, name, watched, budget_s=budget_s, every_s=every_s, error=ProxyError)


def await_call(
    probe: Callable[[], object],
    name: str,
    watched: Watched,
    budget_s: float,
    every_s: float,
    error: type[Exception],
) -> None:
    """Call `probe` every `every_s` seconds until it no longer raises `error`.

    Raises BackendError if the service exits, or after `budget_s` seconds.
    """

    def should_stop(state: RetryCallState) -> bool:
        stop_on_timeout = stop_after_delay(budget_s)
        return stop_on_timeout(state) or watched.ended(name) is not None

    retrying = Retrying(
        retry=retry_if_exception_type(error),
        wait=wait_fixed(every_s),
        stop=should_stop,
        reraise=True,
    )
    try:
        retrying(probe)
    except error as last_error:
        if exit := watched.ended(name):
            problem = f"exited with status {exit.status} before it was ready"
        else:
            problem = f"was not ready within {budget_s:g} s ({last_error})"
        output = watched.last_output(name)
        failure = BackendError(f"{name} {problem}; its last output:\n{output}")
        failure.slow = exit is None
        raise failure from None
