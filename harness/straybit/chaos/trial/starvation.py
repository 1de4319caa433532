"""Tell a failed test from a failure of straybit's proxy, its clients or the engine.

A trial judges its own validity. This is for errors that the rest of a test raises.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Self

from straybit.backends import StillRunningError
from straybit.backends.exit_tracker import ENGINE
from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed
from straybit.chaos.trial.deadline import load_of
from straybit.chaos.workload.s3_clients import UNPROCESSED_CODES, Reply
from straybit.target import Backend
from straybit_faults.client import ProxySilentError


class StarvationWatch:
    """Decides whether an exception in a test is the fault of the test environment.

    That may be a busy machine, or straybit's proxy, its clients or the container engine.
    This class measures the machine's load during the whole test.
    `last_reply` returns the latest reply that one of straybit's S3 clients got.
    `timeouts` are the exceptions that straybit's other clients raise if a service does not answer.
    """

    def __init__(
        self,
        backend: Backend,
        last_reply: Callable[[], Reply | None],
        timeouts: tuple[type[Exception], ...] = (),
    ) -> None:
        self._backend = backend
        self._host = backend.watch_host()
        self._last_reply = last_reply
        self._earlier_reply = last_reply()
        self._earlier_exits = len(backend.exits())
        self._timeouts = timeouts

    def __enter__(self) -> Self:
        self._host.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self._host.__exit__(None, None, None)

    def explain(self, error: Exception) -> InvalidTrial | None:
        """Return why a test that raised `error` has no verdict, or None for a real failure."""
        if isinstance(error, InvalidTrial):
            return error
        first_line = str(error).partition("\n")[0] or type(error).__name__
        if isinstance(error, ProxySilentError):
            return InvalidTrial(f"straybit's own proxy failed: {first_line}", retry=Retry.AGAIN)
        if isinstance(error, StillRunningError):
            return InvalidTrial(first_line, retry=Retry.AGAIN)
        engine_failure = find_engine_failure(self._backend, self._earlier_exits)
        if cause := engine_failure or self._starved_client(error):
            return InvalidTrial(f"{cause}; {first_line}", retry=Retry.SLOWER)
        return None

    def _starved_client(self, error: Exception) -> str:
        is_unserved = isinstance(error, self._timeouts) or self._is_last_request_lost()
        if isinstance(error, TrialFailed) or not is_unserved:
            return ""
        measured = load_of(self._host)
        load = measured.excuse or measured.overload or measured.crowding
        return f"{load}, and the last request was not served" if load else ""

    def _is_last_request_lost(self) -> bool:
        reply = self._last_reply()
        if reply is None or reply is self._earlier_reply:
            return False
        return reply.is_lost or (reply.status >= 500 and reply.code in UNPROCESSED_CODES)


def find_engine_failure(backend: Backend, earlier_exits: int) -> str:
    """Return why straybit lost its connection to the container engine, or "" if it did not.

    The backend records that like a service's exit.
    Its first `earlier_exits` exits are ignored.
    """
    for exit in backend.exits()[earlier_exits:]:
        if exit.service == ENGINE:
            return exit.host
    return ""


def hides_failure(error: BaseException) -> bool:
    """Return whether `error` was raised while cleaning up after a failed expectation."""
    earlier = error.__context__
    while earlier is not None:
        if not isinstance(earlier, Exception) or isinstance(earlier, AssertionError):
            return True  # `pytest.fail` raises a BaseException
        earlier = earlier.__context__
    return False
