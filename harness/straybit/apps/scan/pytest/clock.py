"""Keep a project's frozen clock away from the check, which shares pytest's process with it."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from straybit.engine.capture.proxy_links import proxy_time


@contextmanager
def running_clock() -> Iterator[None]:
    """Make `time.monotonic` tell the real time during the block.

    A conftest.py may freeze the clock and never release it. The check's time limits, including
    those in the standard library, would then never expire.
    """
    replaced = time.monotonic
    time.monotonic = proxy_time
    try:
        yield
    finally:
        time.monotonic = replaced
