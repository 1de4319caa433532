"""Keep straybit's own parallel reads from starving each other in a busy application.

A server with few threads may keep serving the connections that it has, while the others wait until
they time out. That would look as if the application had not recovered.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from straybit.backends.clock import LIVE

MAX_QUEUE_S = 2.0
"""How long a read may wait for the others, in an application that serves one at a time."""


class ReadQueue:
    """Holds new reads back while an earlier one has waited for `MAX_QUEUE_S`. Thread-safe."""

    def __init__(self) -> None:
        self._began: list[float] = []
        self._changed = threading.Condition()

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Wait until no read is overdue, and count the `with` block as a read."""
        with self._changed:
            self._changed.wait_for(lambda: not self._is_overdue())
            began = LIVE.now()
            self._began.append(began)
        try:
            yield
        finally:
            with self._changed:
                self._began.remove(began)
                self._changed.notify_all()

    def _is_overdue(self) -> bool:
        return bool(self._began) and LIVE.now() - self._began[0] > MAX_QUEUE_S
