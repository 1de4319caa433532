"""Hold requests at the proxy, so that the stores can be read between the steps of a test."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

from straybit.apps.disrupt.errors import DisruptError
from straybit_faults.client import ProxyServer
from straybit_faults.receipt import Receipt

MAX_HOLD_S = 60.0
"""How long a request is held at most."""


@dataclass(frozen=True)
class HoldAim:
    """The requests on a link of this kind whose identity matches the pattern, if there is one."""

    link: str
    wire: str
    kind: str
    identity_pattern: str


@contextmanager
def holding(
    server: ProxyServer,
    aims: Iterable[HoldAim],
    on_held: Callable[[Receipt], object],
    *,
    limit_s: float = MAX_HOLD_S,
) -> Iterator[None]:
    """Hold each matching request before its first byte, until `on_held` has returned.

    Another thread makes the calls, one at a time. A receipt's `sent` is the time at
    which the hold began. If `on_held` raises, all requests are released without further calls,
    and the error is raised on exit. So is DisruptError if a hold has outlasted `limit_s`.
    """
    aims_by_owner: dict[ProxyServer, list[HoldAim]] = {}
    for aim in dict.fromkeys(aims):
        aims_by_owner.setdefault(server.owner_of(aim.link), []).append(aim)
    lock = threading.Lock()

    def call_alone(receipt: Receipt) -> None:
        with lock:
            on_held(receipt)

    with ExitStack() as stack:
        for owner, own_aims in aims_by_owner.items():
            stack.enter_context(_holding_at(owner, own_aims, call_alone, limit_s))
        yield


@contextmanager
def _holding_at(
    server: ProxyServer,
    aims: Iterable[HoldAim],
    on_held: Callable[[Receipt], object],
    limit_s: float,
) -> Iterator[None]:
    is_over = threading.Event()
    with ThreadPoolExecutor(1, "straybit-holds") as pool, ExitStack() as toxics:
        for number, aim in enumerate(aims):
            attributes = {
                "wire": aim.wire,
                "message": aim.kind,
                "identity": aim.identity_pattern or None,
                "every": 1,
                "timeout": round(limit_s * 1000),
            }
            toxic = server.add_toxic(aim.link, "hold", attributes, name=f"hold-{number}")
            toxics.callback(server.remove_toxic, aim.link, toxic.name)
        toxics.callback(is_over.set)
        watcher = pool.submit(_watch, server, on_held, is_over, limit_s)
        yield
    watcher.result()


def _watch(
    server: ProxyServer,
    on_held: Callable[[Receipt], object],
    is_over: threading.Event,
    limit_s: float,
) -> None:
    try:
        for receipt in _held_requests(server, is_over):
            on_held(receipt)
            if time.monotonic() - (receipt.sent or 0.0) > limit_s:
                raise DisruptError(f"Reading the stores took more than {limit_s:g} s.")
            server.release(receipt)
    finally:
        for receipt in _held_requests(server, is_over):
            server.release(receipt)


def _held_requests(server: ProxyServer, is_over: threading.Event) -> Iterator[Receipt]:
    while not is_over.is_set():
        yield from server.holds()
