"""Resources shared by all proxies of a server."""

from __future__ import annotations

import random
from abc import ABC, abstractmethod
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from straybit_faults.proxy.address import resolve
from straybit_faults.proxy.events import EventLog, Log, TrafficLog
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.pipes import PipePool
from straybit_faults.proxy.tls.policy import TlsPolicy
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Matcher

_RESOLVERS = 4  # threads that resolve host names


class Shared(ABC):
    """The loop, logs, pipes, random numbers and name resolution."""

    def __init__(self, loop: Loop, *, seed: int = 0) -> None:
        self.loop = loop
        self.seed = seed
        self.verbose = False
        """Whether to log events about connections."""
        self.random = random.Random(seed)  # used for jitter, not for secrets
        self.pipes = PipePool()
        self.events = EventLog()
        self.book: Log[Receipt] = Log()
        self.traffic = TrafficLog()
        self.tls = TlsPolicy()
        self._resolvers = ThreadPoolExecutor(_RESOLVERS, thread_name_prefix="resolver")

    def resolve(self, host: str, found: Callable[[Future[tuple[str, ...]]], None]) -> None:
        """Look up the addresses of a host name in another thread.

        `found` is called in the data thread.
        """
        answer = self._resolvers.submit(resolve, host)
        answer.add_done_callback(lambda _: self.loop.submit(lambda: found(answer)))

    @abstractmethod
    def start_outage(self, matcher: Matcher) -> None:
        """Start the outage that the toxic `matcher` describes, on all of its links."""

    def close(self) -> None:
        """Close all descriptors."""
        self.pipes.close()
        self._resolvers.shutdown(wait=False, cancel_futures=True)
